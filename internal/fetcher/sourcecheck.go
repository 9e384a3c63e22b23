package fetcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/peer"
	"tidemark/internal/record"
)

// CheckSource reads the committed offsets in [from, to) from a's leader, and verifies their checksums. It fetches as a
// consumer, because a follower's fetch offset is an acknowledgement. A leader that denies the read passes,
// since that says nothing about its log.
func (f *Fetchers) CheckSource(ctx context.Context, a Assignment, from, to model.Offset) error {
	select {
	case f.checkSlots <- struct{}{}:
		defer func() { <-f.checkSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	dialing, cancel := context.WithTimeout(ctx, f.cfg.Timeout)
	defer cancel()
	conn, err := f.cfg.Dial(dialing, a.Addr, fmt.Sprintf("broker-%d-repair", f.cfg.Self))
	if err != nil {
		return err
	}
	defer conn.Close()
	var res peer.ReplicaFetchResult
	for retries := 0; from < to; {
		records, err := f.consume(ctx, conn, a, from, &res)
		if throttled := err == nil && len(records) == 0 && res.Throttle > 0; throttled || isEarly(err) {
			if retries++; retries > checkRetries {
				return cmp.Or(err, errors.New("a consumer quota withholds the records"))
			}
			select {
			case <-time.After(min(max(res.Throttle, f.cfg.Backoff), f.cfg.Timeout)):
				continue
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		retries = 0
		if err != nil {
			return fmt.Errorf("fetch at offset %d: %w", from, err)
		}
		if len(records) == 0 {
			return nil
		}
		if from, err = verifyBatches(records, from, to); err != nil {
			return fmt.Errorf("batch at offset %d: %w", from, err)
		}
	}
	return nil
}

// checksMax bounds the concurrent calls of CheckSource. Each has a connection to a leader.
const checksMax = 4

// checkRetries bounds the consecutive fetches of a check that are throttled or early.
const checkRetries = 5

// isEarly reports whether the leader may not have applied its election yet.
func isEarly(err error) bool {
	e, ok := errors.AsType[*peer.CodeError](err)
	return ok && (e.Code == peer.CodeNotLeader || e.Code == peer.CodeUnknownLeaderEpoch)
}

func (f *Fetchers) consume(ctx context.Context, conn Leader, a Assignment, at model.Offset, res *peer.ReplicaFetchResult) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, f.cfg.Timeout)
	defer cancel()
	err := conn.ReplicaFetch(ctx, peer.ReplicaFetch{
		Replica: model.NoBroker, Epoch: model.NoBrokerEpoch, SessionEpoch: -1, MaxVersion: f.cfg.Version(),
		MaxWait: f.cfg.MaxWait, MinBytes: 1, MaxBytes: f.cfg.PartitionMaxBytes,
		Partitions: []peer.ReplicaFetchPartition{{
			Topic: a.TP.Topic, Of: model.TopicIDPartition{TopicID: a.TopicID, Partition: a.TP.Partition}, CurrentEpoch: a.Epoch,
			Offset: at, LastEpoch: model.NoLeaderEpoch, LogStart: model.NoOffset, MaxBytes: f.cfg.PartitionMaxBytes,
		}},
	}, res)
	switch {
	case err != nil:
		return nil, err
	case res.Code != peer.CodeNone:
		return nil, &peer.CodeError{API: "Fetch", Code: res.Code}
	case len(res.Partitions) == 0, res.Partitions[0].Code == peer.CodeTopicAuthorization:
		return nil, nil
	case res.Partitions[0].Code != peer.CodeNone:
		return nil, &peer.CodeError{API: "Fetch", Code: res.Partitions[0].Code}
	}
	return res.Partitions[0].Records, nil
}

// verifyBatches returns the offset after the intact batches of a response. Without an error, it is above from.
func verifyBatches(records []byte, from, to model.Offset) (next model.Offset, err error) {
	for next = from; len(records) > 0 && next < to; {
		b, rest, err := record.Next(records)
		if errors.Is(err, record.ErrShort) && next > from { // the response has reached its size
			break
		}
		if err == nil {
			err = b.CheckCRC()
		}
		if err != nil {
			return next, err
		}
		if b.NextOffset() <= next {
			return next, fmt.Errorf("its last offset is %d: %w", b.LastOffset(), record.ErrCorrupt)
		}
		next, records = b.NextOffset(), rest
	}
	return next, nil
}
