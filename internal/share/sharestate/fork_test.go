package sharestate

import (
	"errors"
	"slices"
	"testing"

	"tidemark/internal/coreio"
	"tidemark/internal/model"
)

func TestStateIsLimitedToTheFork(t *testing.T) {
	for start, want := range map[model.Offset][]Batch{1: {{3, 4, Acknowledged, 1}}, 7: nil} {
		for _, byRead := range []bool{false, true} {
			h, fork := newHost(t, 500), Fork{UnknownFrom: 11}
			forkOf := func(Key) Fork { return fork }
			h.core.LimitBy(forkOf)
			h.initialize(1, start)
			h.read(10)
			h.write(1, 10, start, 0, Batch{start + 2, 20, Acknowledged, 1})
			if err := h.read(100).Err; !errors.Is(err, coreio.ErrNotAvailable) {
				t.Errorf("before the fork is known: %v", err)
			}
			fork = Fork{Epoch: 100, Offset: 5}
			if byRead {
				h.read(100)
			} else {
				h.perform(h.core.MirrorsChanged(h.now))
				h.commitNext()
			}
			h.failover() // and the mirror is deleted
			if got := h.read(100); got.Start != min(start, 5) || !slices.Equal(got.Batches, want) {
				t.Errorf("from %d: %+v", start, got)
			}
			h.core.LimitBy(forkOf)
			h.initialize(2, 30)
			if got := h.read(100); got.Start != 30 {
				t.Errorf("a reset after the promotion: %+v", got)
			}
		}
	}
}
