package session

import (
	"testing"
	"time"
)

func TestTenTimesAsManyConsumersAsSlots(t *testing.T) {
	const slots = 500
	c := NewCache(slots)
	add := func(n int, at time.Time) (admitted []*Session) {
		for range n {
			s := New(-1, false, at)
			if c.Add(s, at); s.ID != 0 {
				admitted = append(admitted, s)
			}
		}
		return admitted
	}
	if n := len(add(10*slots, t0)); n != slots || c.Evictions() != 0 {
		t.Fatalf("%d sessions after %d evictions", n, c.Evictions())
	}
	// The consumers are replaced. A scan would find an idle session at each attempt, and a sample finds most.
	later := t0.Add(2 * evictAfter)
	first := len(add(slots, later))
	if all := first + len(add(9*slots, later)); first == slots || first < slots/2 || all != slots {
		t.Errorf("%d sessions after one attempt for each slot, and %d after ten", first, all)
	}
	for range slots {
		follower := New(2, false, later)
		if c.Add(follower, later); follower.ID == 0 {
			t.Fatal("a follower got no slot while a consumer has one")
		}
	}
}
