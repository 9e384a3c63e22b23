package logdir

import (
	"slices"
	"time"

	"tidemark/internal/partition"
)

// Verification is the result of a replica's background checks. A time is zero if that check has not finished since startup.
type Verification struct {
	Audited   time.Time     // the log start offset, and the presence of the segment files
	Scrubbed  time.Time     // the checksums of all local batches
	ScrubPass time.Duration // the estimate for its log directory; 0 without a scrub
}

// Verification never waits for the disk.
func (r *Replica) Verification() Verification {
	var v Verification
	v.ScrubPass = time.Duration(r.Dir().scrubPass.Load())
	if ms := r.auditedMs.Load(); ms != 0 {
		v.Audited = time.UnixMilli(ms)
	}
	if ms := r.scrubbedMs.Load(); ms != 0 {
		v.Scrubbed = time.UnixMilli(ms)
	}
	return v
}

// shortfalls is a leader's last comparison with its followers. A fetch in flight can outdate one, so it takes two to confirm.
type shortfalls struct{ seen, confirmed []partition.Shortfall }

func (r *Replica) checkFollowers() {
	seen := r.P.AuditFollowers()
	if len(seen) == 0 {
		r.shortfalls.Store(nil)
		return
	}
	next, last := &shortfalls{seen: seen}, r.shortfalls.Load()
	for _, s := range seen {
		if last != nil && slices.Contains(last.seen, s) {
			next.confirmed = append(next.confirmed, s)
		}
	}
	r.shortfalls.Store(next)
}

// Shortfalls returns what the in-sync followers lacked at this replica's last two audits as their leader. It never waits for the disk.
func (r *Replica) Shortfalls() []partition.Shortfall {
	if s := r.shortfalls.Load(); s != nil {
		return s.confirmed
	}
	return nil
}
