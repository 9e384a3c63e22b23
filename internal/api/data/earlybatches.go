package data

import (
	"hash/crc32"
	"math"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/partition"
	"tidemark/internal/record"
)

const (
	earlyBatchesMax = 1024
	earlyBatchAge   = 10 * time.Second
	earlySuccessors = 4 // an idempotent producer has at most five batches in flight
)

// earlyBatches tracks a connection's idempotent batches that arrived before this broker led their partition, to recognize the
// batches that were pipelined behind them (KAFKA-15591). A first sequence above 0 is no evidence by itself, because producers
// continue after their state has expired or their topic was recreated.
type earlyBatches struct {
	byKey map[earlyBatchKey]earlyBatch
}

type earlyBatchKey struct {
	producer  model.ProducerID
	epoch     model.ProducerEpoch
	topicID   model.TopicID
	topicName uint32 // a checksum, because the client chooses the length
	partition int32
}

type earlyBatch struct {
	at         time.Time
	next       int32 // the successor's sequence
	successors int32
}

// observe records a batch, and reports whether it continues an early one. p is nil if the partition is unavailable.
func (e *earlyBatches) observe(in partIn, p *partition.Partition, now time.Time) bool {
	b := record.Batch(in.records)
	if in.denied != nil || len(b) < record.HeaderSize || b.ProducerID() < 0 {
		return false
	}
	leads := false
	if p != nil {
		leads, _ = p.Leads()
	}
	if leads && len(e.byKey) == 0 {
		return false
	}
	key := earlyBatchKey{b.ProducerID(), b.ProducerEpoch(), in.topic.ID, crc32.ChecksumIEEE(in.topic.Name), in.index}
	last, found := e.byKey[key]
	follows := found && b.BaseSequence() == last.next && last.successors < earlySuccessors && now.Sub(last.at) < earlyBatchAge
	next := (b.LastSequence() + 1) & math.MaxInt32
	switch {
	case !leads:
		if e.byKey == nil || len(e.byKey) >= earlyBatchesMax {
			e.byKey = map[earlyBatchKey]earlyBatch{}
		}
		e.byKey[key] = earlyBatch{at: now, next: next}
	case follows:
		e.byKey[key] = earlyBatch{at: last.at, next: next, successors: last.successors + 1}
	default:
		delete(e.byKey, key)
	}
	return follows
}
