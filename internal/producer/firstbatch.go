package producer

import (
	"errors"
	"fmt"

	"tidemark/internal/model"
	"tidemark/internal/record"
)

// ErrMayOvertake means that an earlier batch of the producer may be missing. The client retries.
var ErrMayOvertake = errors.New("an earlier batch may have arrived before the partition existed; retry in order")

// firstBatchesMax bounds FirstBatches. Further producers may start at any sequence.
const firstBatchesMax = 64

// FirstBatches keeps a pipelined batch from becoming its producer's first in a new partition. The batch before it may have
// arrived too early, and would then be out of order for ever (KAFKA-15591).
//
// Requiring sequence 0 would stop a librdkafka producer that continues in a recreated topic. Instead, any other sequence
// must arrive twice with no lower one in between, because a client retries from its oldest unacknowledged batch.
// The zero value is ready to use.
type FirstBatches struct {
	lowest map[model.ProducerID]int32 // the lowest rejected sequence
}

// Admit validates a client's batch that has passed t.Check, for a log that ends at logEnd. The error wraps ErrMayOvertake.
func (f *FirstBatches) Admit(t *Table, b record.Batch, logEnd model.Offset) error {
	id, sequence := b.ProducerID(), b.BaseSequence()
	lowest, rejected := f.lowest[id]
	switch {
	case rejected && (sequence == 0 || sequence == lowest || t.entries[id] != nil): // another leader may have admitted it
		delete(f.lowest, id)
		return nil
	case rejected:
		f.lowest[id] = min(lowest, sequence)
	case logEnd > 0 || id < 0 || sequence <= 0 || len(f.lowest) >= firstBatchesMax:
		return nil
	case f.lowest == nil:
		f.lowest = map[model.ProducerID]int32{id: sequence}
	default:
		f.lowest[id] = sequence
	}
	return fmt.Errorf("producer %d starts at sequence %d: %w", id, sequence, ErrMayOvertake)
}
