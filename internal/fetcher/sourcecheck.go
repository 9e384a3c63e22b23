package fetcher

import (
	"context"
	"errors"
	"fmt"

	"tidemark/internal/model"
	"tidemark/internal/peer"
	"tidemark/internal/record"
)

// CheckSource reads the committed offsets in [from, to) from a's leader, and verifies their checksums. It fetches as a
// consumer, because a follower's fetch offset is an acknowledgement. A leader that denies or withholds the records passes,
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
	for from < to {
		records, err := f.consume(ctx, conn, a, from, &res)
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
