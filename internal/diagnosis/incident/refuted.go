package incident

import (
	"slices"
	"time"
)

// A node that is cut off finds all others offline. So does the survivor of a real outage, and only another node's
// evaluation of the whole cluster at the same time distinguishes the two.

// takeoverMargin exceeds the time between two nodes' evaluations of the same state.
const takeoverMargin = 5 * time.Second

// credible yields the incidents without their refuted causes, and omits those that have no other.
func (h *History) credible(yield func(Record) bool) {
	for _, r := range h.Records {
		refuted := r.Partial && h.observedAround(r.Noticed, r.LastSeen) // 0.5 marks only whole incidents
		if !refuted && h.dropRefuted(&r) && !yield(r) {
			return
		}
	}
}

// dropRefuted reports false, and changes nothing, if no cause would remain.
func (h *History) dropRefuted(r *Record) bool {
	if !slices.ContainsFunc(r.Causes, h.refutes) {
		return true
	}
	rest := slices.DeleteFunc(slices.Clone(r.Causes), h.refutes)
	if len(rest) > 0 {
		r.Causes = rest
	}
	return len(rest) > 0
}

// refutes does not require the whole time to be observed, because the majority may first have to replace the observer.
func (h *History) refutes(c Cause) bool {
	if c.PartialSince.IsZero() {
		return false
	}
	middle := c.PartialSince.Add(c.Last.Sub(c.PartialSince) / 2)
	return h.observedAround(middle, middle) || h.observedAround(c.Last.Add(-takeoverMargin), c.Last)
}

func (h *History) observedAround(from, to time.Time) bool {
	return slices.ContainsFunc(h.Observed, func(p Period) bool { return p.From.Before(from) && p.To.After(to) })
}
