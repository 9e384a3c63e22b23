package logdir

import (
	"testing"
	"time"
)

func TestCleanersThatWakeTogetherEachGetALog(t *testing.T) {
	ds := &Dirs{}
	ds.cfg.Now, ds.cleaners = time.Now, newCleaners(ds)
	a, b, c := new(Replica), new(Replica), new(Replica)
	for i, want := range []*Replica{b, c, a, nil} {
		if got := ds.cleaners.claim([]dirtyLog{{a, 0.6}, {b, 0.9}, {c, 0.7}}); got != want {
			t.Fatalf("cleaner %d got %p, want %p", i, got, want)
		}
		if waiting := !ds.CleanersBusySince().IsZero(); waiting != (i < 2) {
			t.Errorf("after cleaner %d, logs are waiting: %t", i, waiting)
		}
	}
}
