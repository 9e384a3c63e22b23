package logdir

import (
	"time"

	"tidemark/internal/model"
)

// Verification is the result of a replica's background checks. A time is zero if that check has not finished since startup.
type Verification struct {
	Audited     time.Time    // the log start offset, and the presence of the segment files
	Scrubbed    time.Time    // the checksums of all local batches
	RemovedUpTo model.Offset // the end of the newest missing segment file, or 0
	Corrupt     bool
}

// Verification never waits for the disk.
func (r *Replica) Verification() Verification {
	v := Verification{RemovedUpTo: model.Offset(r.removedUpTo.Load()), Corrupt: r.DamagedFrom() != model.NoOffset}
	if ms := r.auditedMs.Load(); ms != 0 {
		v.Audited = time.UnixMilli(ms)
	}
	if ms := r.scrubbedMs.Load(); ms != 0 {
		v.Scrubbed = time.UnixMilli(ms)
	}
	return v
}
