package broker

import (
	"errors"
	"slices"
	"time"

	"tidemark/internal/fetcher"
	"tidemark/internal/model"
	"tidemark/internal/partition"
)

// withSources runs patch with connections to the partition's other replicas. Calls for one replica take turns.
func (b *Broker) withSources(h *hosted, patch func(partition.RepairOptions) error) error {
	select {
	case h.patching <- struct{}{}:
		defer func() { <-h.patching }()
	case <-b.ctx.Done():
		return b.ctx.Err()
	}
	img := b.Image()
	_, mp, ok := img.PartitionByID(idOf(h.P))
	if !ok {
		return partition.ErrUnknownPartition
	}
	o := partition.RepairOptions{Replacing: h.KeepReplaced}
	for _, id := range slices.Concat(mp.ISR, mp.Replicas) {
		if id == b.cfg.Self || slices.ContainsFunc(o.Sources, func(s partition.Source) bool { return s.Broker == id }) {
			continue
		}
		s := &repairSource{b: b, p: h.P, epoch: mp.LeaderEpoch, err: errors.New("it is offline")}
		if addr := b.addressesIn(img).of(id); addr != "" && !img.Brokers[id].Fenced {
			s.reader, s.err = b.cfg.Fetchers.RangeReader(addr, h.P.TP().Topic), nil
			defer s.reader.Close()
		}
		o.Sources = append(o.Sources, partition.Source{Broker: id, InSync: slices.Contains(mp.ISR, id), Read: s.read})
	}
	h.ReviewDamage()
	err := patch(o)
	perform(h.P)
	h.ReviewDamage()
	return err
}

// repairSource reads from another replica within one leader epoch, and within the replication throttles.
type repairSource struct {
	b      *Broker
	p      *partition.Partition
	epoch  model.LeaderEpoch
	reader fetcher.RangeReader
	err    error // set if the broker is offline or unresponsive, so that it costs only one timeout
}

// slowFailure is how long a read may take to fail before its source counts as unresponsive.
const slowFailure = 5 * time.Second

func (s *repairSource) read(r model.OffsetRange) (model.RangeData, error) {
	for s.err == nil {
		throttled := s.p.Settings().ThrottleFollower
		if wait := s.b.followerQuota.Wait(); throttled && wait > 0 {
			s.pause(min(wait, time.Second)) // the rate may be raised
			continue
		}
		began := time.Now()
		data, err := s.reader.Read(s.b.ctx,
			model.RangeRead{TopicID: s.p.TopicID(), Partition: s.p.TP().Partition, Epoch: s.epoch, OffsetRange: r})
		if time.Since(began) >= slowFailure {
			s.err = err
		}
		if throttled {
			s.b.followerQuota.Record(len(data.Records))
		}
		if err != nil || data.Throttle <= 0 {
			return data, err
		}
		s.pause(data.Throttle)
	}
	return model.RangeData{}, s.err
}

func (s *repairSource) pause(d time.Duration) {
	select {
	case <-time.After(d):
		if hosted, _ := s.b.Partition(s.p.TP()); hosted != s.p {
			s.err = partition.ErrNotHosted
		}
	case <-s.b.ctx.Done():
		s.err = s.b.ctx.Err()
	}
}
