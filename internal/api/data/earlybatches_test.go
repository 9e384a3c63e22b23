package data

import (
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// KAFKA-15591.
func TestFirstBatchInANewPartition(t *testing.T) {
	for name, c := range map[string]struct{ early, elsewhere, sent, rejected []int32 }{
		"the first batch came too early": {early: []int32{0}, sent: []int32{1, 2, 0, 1, 2}, rejected: []int32{1, 2}},
		"it came too early twice":        {early: []int32{0, 1, 0}, sent: []int32{1, 0, 1}, rejected: []int32{1}},
		"the topic was recreated":        {sent: []int32{7, 8}},
		"the state has expired since":    {early: []int32{7}, sent: []int32{500}},
		"a retry on another connection":  {early: []int32{0}, elsewhere: []int32{0}, sent: []int32{1, 2}},
		"the client drops the first":     {early: []int32{0}, sent: []int32{1, 1, 2}, rejected: []int32{1}},
		"the client drops every batch":   {early: []int32{0}, sent: []int32{1, 2, 3, 4, 5, 6}, rejected: []int32{1, 2, 3, 4}},
		"the sequence wraps":             {early: []int32{math.MaxInt32}, sent: []int32{0, math.MaxInt32, 0}, rejected: []int32{0}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newDataNode(t, 1)
			conn := n.dial()
			batch := func(sequence int32) []byte {
				b := oneBatch("a")
				idempotent(b, 77, 0, sequence)
				return b
			}
			for _, sequence := range c.early {
				// Invalid acks fail the lookup of the partition, as a missing partition does.
				if p := produce(t, conn, 2, 0, batch(sequence)); p.ErrorCode == 0 {
					t.Fatal(p)
				}
			}
			for _, sequence := range c.elsewhere {
				produce(t, n.dial(), 1, 0, batch(sequence))
			}
			var rejected []int32
			for _, sequence := range c.sent {
				if code := produce(t, conn, 1, 0, batch(sequence)).ErrorCode; code == kerr.NotEnoughReplicas.Code {
					rejected = append(rejected, sequence)
				} else if code != 0 {
					t.Fatalf("sequence %d: error %d", sequence, code)
				}
			}
			if !slices.Equal(rejected, c.rejected) {
				t.Errorf("rejected %v, want %v", rejected, c.rejected)
			}
		})
	}
}
