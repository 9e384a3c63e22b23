package producer

import (
	"errors"
	"fmt"

	"tidemark/internal/record"
)

// ErrMayOvertake means that an earlier batch of the producer is missing. The client retries.
var ErrMayOvertake = errors.New("the previous batch arrived before this broker led the partition; retry in order")

// CheckSuccessor validates a batch whose predecessor was rejected. If it became the producer's first batch, the predecessor
// would be out of order for ever (KAFKA-15591). The error wraps ErrMayOvertake.
func (t *Table) CheckSuccessor(b record.Batch) error {
	if t.entries[b.ProducerID()] != nil { // Check has validated the sequence
		return nil
	}
	return fmt.Errorf("producer %d starts at sequence %d: %w", b.ProducerID(), b.BaseSequence(), ErrMayOvertake)
}
