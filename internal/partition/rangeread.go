package partition

import (
	"errors"
	"fmt"
	"math"
	"time"

	"tidemark/internal/commitlog"
	"tidemark/internal/model"
	"tidemark/internal/record"
)

const (
	rangeReadBytes = 1 << 20
	// rangeThrottle is how soon a reader retries while the replication quota is used up.
	rangeThrottle = 250 * time.Millisecond
)

// ReadRange serves another replica's repair, in any role. It includes uncommitted records, which the reader validates
// by their leader epochs.
func (p *Partition) ReadRange(epoch model.LeaderEpoch, r model.OffsetRange) (data model.RangeData, err error) {
	p.mu.Lock()
	err = p.fenceLocked(epoch)
	p.mu.Unlock()
	if err != nil {
		return data, err
	}
	if p.quota != nil && p.settings.Load().ThrottleLeader && p.quota.Exceeded() {
		return model.RangeData{Throttle: rangeThrottle}, nil
	}
	data.HighWatermark, data.Compaction = p.HighWatermark(), new(p.log.Compaction())
	data.Damaged = p.log.Damages() != nil
	data.Records, err = p.readIntact(r)
	data.Compaction.Purged = p.log.Compaction().Purged
	switch {
	case len(data.Records) > 0:
		p.Sent(p.self, len(data.Records))
		return data, nil
	case p.log.IsRemote(r.From):
		return data, fmt.Errorf("it has offset %d only in tiered storage", r.From)
	case r.From < p.log.Start():
		data.Resume = p.log.Start()
		return data, nil
	case err == nil, errors.Is(err, commitlog.ErrOffsetOutOfRange):
		data.Resume = math.MaxInt64
		return data, nil
	case errors.Is(err, commitlog.ErrDamaged):
		for _, d := range p.log.Damages() {
			if d.Next > r.From {
				data.Resume = d.Next
				return data, nil
			}
		}
	case errors.Is(err, commitlog.ErrCorrupt):
		at, _ := p.log.OverGap(r.From) // r.From itself if the header is unreadable
		p.suspect(at, SuspectRead)
	}
	return data, err
}

// readIntact returns the first batches of a range, or else the next batch. An error is about what follows them.
func (p *Partition) readIntact(r model.OffsetRange) ([]byte, error) {
	slice, err := p.log.Read(r.From, r.To, rangeReadBytes, true)
	if err == nil && slice.Len() == 0 {
		slice, err = p.log.Read(r.From, math.MaxInt64, 0, true)
	}
	if err != nil {
		return nil, err
	}
	defer slice.Release()
	records := make([]byte, slice.Len())
	if _, err := slice.ReadInto(records); err != nil {
		return nil, err
	}
	return intactPrefix(records)
}

// intactPrefix returns the batches before the first one that is corrupt or incomplete, and the error of that one.
func intactPrefix(records []byte) ([]byte, error) {
	for n := 0; n < len(records); {
		b, _, err := record.Next(records[n:])
		if err == nil {
			err = b.CheckCRC()
		}
		if err != nil {
			return records[:n], fmt.Errorf("%w: %w", commitlog.ErrCorrupt, err)
		}
		n += len(b)
	}
	return records, nil
}
