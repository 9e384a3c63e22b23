package recovery

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/model"
)

// A replica with a defect leaves the ISR, sets its segments aside from the defect on, and fetches them again.
//
//	complete     until a defect appears
//	waiting      until the ISR can spare the replica, it is its turn, and the leader has served the range
//	withdrawing  until the controller permits the truncation in this leader epoch; any obstacle leads back to waiting
//	refetching   until the log reaches its former high watermark; if it stalls, the segments set aside continue it
type phase uint8

const (
	complete phase = iota
	waiting
	withdrawing
	refetching
)

const (
	// Tick is how often Next must be called while the replica is Active or has segments set aside.
	Tick = time.Second
	// yieldFor is how long a former leader stays out of the ISR while its successor has the same defect, and could hand back.
	yieldFor = 15 * time.Second
	// turnLength staggers the followers if the controller does not, so that each sees the previous one leave the ISR.
	turnLength = 3 * time.Second
	// concedeAfter is how long a leader with a full ISR has to yield, before its followers accept its log start offset.
	concedeAfter = time.Minute
	// stalledAfter is how long a refetch may make no progress before that is reported, and the pause between futile restores.
	stalledAfter = 30 * time.Second
	// The pause between attempts doubles from backoffMin to backoffMax.
	backoffMin, backoffMax = 30 * time.Second, time.Hour
	// A check of the source is valid for at least this long, and for checkShare times its own duration.
	passedCheckFor, failedCheckFor = time.Minute, 5 * time.Second
	checkShare                     = 20
)

// Step is an action of the broker.
type Step uint8

// The steps.
const (
	NoStep      Step = iota
	CheckSource      // read [From, To) from the leader, and call SourceChecked
	Withdraw         // request model.DamagedDir, even if the controller has accepted it before
	Truncate         // checkpoint the high watermark as a LostTail, and then set the log aside at From
	Restore          // append batches that were set aside, and call Restored
	Finish           // end the LostTail, and call Recovered
	Concede          // give up an inherited defect's records if no replica can have them
)

// Want is the result of Repair.Next.
type Want struct {
	Step     Step
	From, To model.Offset
}

// Progress describes a replica's current or last repair.
type Progress struct {
	State    State
	Defect   Defect    // what was truncated; zero if nothing was
	Finished time.Time // zero unless the log has reached its former high watermark
	Restored bool      // some records came from the replica's own segments
}

// Repair is the state machine of one replica. The zero value is a complete replica.
type Repair struct {
	phase    phase
	progress Progress
	lost     bool // see Disqualify

	formerEnd model.Offset // of the log before the truncation; 0 after a restart, which invalidates the leader's view of it

	situation situation
	since     time.Time // of situation

	check   sourceCheck
	request struct {
		epoch    model.LeaderEpoch
		at       time.Time
		rejected bool
	}
	stall struct {
		end              model.Offset
		since, restoreAt time.Time
		restoring        bool
	}
	attempts    int
	lastAttempt time.Time
}

// situation is what must stay the same while a delay runs.
type situation struct {
	epoch           model.LeaderEpoch
	ready, conceded bool
}

type sourceCheck struct {
	epoch          model.LeaderEpoch
	defect         Defect
	verdict        Verdict
	began, expires time.Time
}

// Active reports whether a repair is waiting or running.
func (r *Repair) Active() bool { return r.phase != complete }

// Truncated reports whether the log is being refetched. Its leader may still take it for caught up, so only Recovered ends that.
func (r *Repair) Truncated() bool { return r.phase == refetching }

// Restoring reports whether a Restore step is in progress.
func (r *Repair) Restoring() bool { return r.stall.restoring }

// Progress is for the journal and explain.
func (r *Repair) Progress() Progress { return r.progress }

// Dir returns the directory that the controller should have on record for a replica in own.
func (r *Repair) Dir(own model.DirectoryID) model.DirectoryID {
	switch {
	case r.lost:
		return model.LostDir
	case r.phase >= withdrawing:
		return model.DamagedDir
	}
	return own
}

// Disqualify keeps a replica with a LostTail out of elections until Recovered. See Incomplete.
func (r *Repair) Disqualify() { r.lost = true }

// Resume continues a refetch that a restart has interrupted.
func (r *Repair) Resume(tail Defect) { r.beginRefetch(tail) }

// Recovered ends a LostTail. whole is false if the loss was accepted instead, or the truncation failed.
func (r *Repair) Recovered(whole bool, now time.Time) {
	r.lost = false
	if r.phase != refetching {
		return
	}
	r.enter(complete, "")
	r.countAttempt(now)
	if r.progress.Restored {
		r.countAttempt(now)
	}
	if whole {
		r.progress.Finished = now
	}
}

// SourceChecked ends a CheckSource step.
func (r *Repair) SourceChecked(serves bool, now time.Time) {
	verdict, valid := Rejected, failedCheckFor
	if serves {
		verdict, valid = Accepted, passedCheckFor
	}
	r.check.verdict, r.check.expires = verdict, now.Add(max(valid, checkShare*now.Sub(r.check.began)))
}

// Restored takes the result of one append for a Restore step. The step ends when nothing was appended.
func (r *Repair) Restored(appended bool, now time.Time) {
	if appended {
		r.progress.Restored = true
		return
	}
	r.stall.restoring, r.stall.restoreAt = false, now.Add(stalledAfter)
}

// Next advances the repair. The replica must have the role that f.Partition gives it. Dir may change with each call.
func (r *Repair) Next(f Facts, now time.Time) Want {
	s := &r.stall
	if f.LogEnd != s.end || s.since.IsZero() {
		s.end, s.since, s.restoreAt = f.LogEnd, now, now.Add(Tick)
	}
	switch d, found := f.Defects.NextToRepair(); {
	case s.restoring:
	case f.SetAside && !f.leads() && !now.Before(s.restoreAt): // the leader may be corrupt there, unreachable or gone
		s.restoring = true
		return Want{Step: Restore}
	case r.phase == refetching:
		return r.refetch(&f, now)
	case found && !r.lost:
		return r.prepare(&f, d, now)
	default:
		r.enter(complete, "")
	}
	return Want{}
}

func (r *Repair) enter(p phase, s State) {
	r.phase, r.progress.State, r.request.rejected = p, s, false
	if p == complete {
		r.since = time.Time{}
	}
}

// lasted returns for how long the situation has been s.
func (r *Repair) lasted(s situation, now time.Time) time.Duration {
	if s != r.situation || r.since.IsZero() {
		r.situation, r.since = s, now
	}
	return now.Sub(r.since)
}

// prepare covers the phases in which the log is still untouched.
func (r *Repair) prepare(f *Facts, d Defect, now time.Time) Want {
	if why := f.impossible(d); why != "" {
		return r.awaitSource(f, d, why, now)
	}
	why := cmp.Or(f.unaffordable(d), r.backoff(now))
	if f.leads() {
		// Other controllers take a yielding leader out of the ISR. Only consumers that would skip records justify that at any cost.
		switch {
		case f.Controller == Arbitrates, d.Kind.Inherited, f.spared() && r.backoff(now) == "":
			return r.withdraw(f, d, why, now)
		case !f.spared(): // another repair may be waiting for these records
			why = NeededInISR
		}
	}
	if why != "" {
		return r.wait(f, d, why, now)
	}
	if want, passed := r.checkSource(f, d, now); !passed {
		return want
	}
	turn := turnLength * time.Duration(1+slices.Index(f.Partition.Replicas, f.Self))
	early := r.lasted(situation{epoch: f.Partition.LeaderEpoch, ready: true}, now) < turn
	if early && f.Controller != Arbitrates && r.phase != withdrawing {
		r.enter(waiting, LeavingISR)
		return Want{}
	}
	return r.withdraw(f, d, "", now)
}

func (r *Repair) wait(f *Facts, d Defect, why State, now time.Time) Want {
	// Two corrupt replicas would otherwise pass the leadership back and forth.
	if r.phase == withdrawing && f.Controller != Arbitrates && !d.Kind.Inherited {
		r.countAttempt(now)
	}
	r.enter(waiting, why)
	r.since = time.Time{}
	return Want{}
}

// awaitSource waits for a replica that has the records. Those of an inherited defect are given up if there is none.
func (r *Repair) awaitSource(f *Facts, d Defect, why State, now time.Time) Want {
	p := f.Partition
	if !d.Kind.Inherited || p.Leader == model.NoBroker {
		return r.wait(f, d, why, now)
	}
	conceded := d.Peers == LeaderConceded && len(p.ISR) == len(p.Replicas)
	lasted := r.lasted(situation{epoch: p.LeaderEpoch, conceded: conceded}, now)
	yielded := r.phase == withdrawing && f.shownWithdrawn() && !f.leads()
	if yielded && lasted < yieldFor && (f.spared() || f.Controller != Arbitrates) {
		return Want{}
	}
	if d.Shared() {
		why = ""
	}
	r.enter(waiting, why)
	if f.leads() || conceded && lasted >= concedeAfter {
		return Want{Step: Concede}
	}
	return Want{}
}

// checkSource has the leader serve what a Restore could not supply: the defect, and the compacted part of the log.
// For an inherited defect, Peers is that evidence.
func (r *Repair) checkSource(f *Facts, d Defect, now time.Time) (want Want, passed bool) {
	c := &r.check
	current := c.epoch == f.Partition.LeaderEpoch && c.defect == d && now.Before(c.expires)
	switch {
	case d.Kind.Inherited, current && c.verdict == Accepted:
		return Want{}, true
	case current:
		return r.wait(f, d, NoSource, now), false
	case c.verdict != Pending:
		*c = sourceCheck{epoch: f.Partition.LeaderEpoch, defect: d, verdict: Pending, began: now}
		want = Want{CheckSource, d.From, d.To}
		if d.RefetchFrom < f.Compaction.Cleaned {
			want.From, want.To = d.RefetchFrom, max(d.To, f.Compaction.Cleaned)
			if f.Compaction.Purged > 0 { // the truncated log may miss tombstones, and is then rebuilt from its start
				want.From = 0
			}
		}
	}
	if r.phase != withdrawing && r.progress.State != NoSource {
		r.enter(waiting, CheckingSource)
	}
	return want, false
}

// withdraw obtains the permission to truncate. A replica outside the ISR needs it too: its leader may lack the same or later
// records, or be about to add it to the ISR. obstacle is set for a leader that can only yield.
func (r *Repair) withdraw(f *Facts, d Defect, obstacle State, now time.Time) Want {
	p, req := f.Partition, &r.request
	requested := r.phase == withdrawing && req.epoch == p.LeaderEpoch
	// Apache Kafka permits everything, and would let the replica rejoin during another request.
	permitted := requested && f.Withdrawal == Accepted || r.phase == withdrawing && f.Controller == ChecksNothing
	_, recovering := f.Defects.Of(LostTail) // its end must not be taken for the end of this refetch
	rejoined := f.shownWithdrawn() && slices.Contains(p.ISR, f.Self)
	switch {
	case permitted && f.shownWithdrawn() && !Electable(p, f.Self) && !recovering:
		r.beginRefetch(d)
		r.formerEnd = f.LogEnd
		return Want{Step: Truncate, From: d.RefetchFrom}
	case requested && f.Withdrawal == Rejected:
		r.enter(waiting, cmp.Or(obstacle, NoSource))
		req.rejected = true
	case f.Withdrawal == Pending, requested && !rejoined, req.epoch == p.LeaderEpoch && now.Sub(req.at) < Tick:
		r.phase = max(r.phase, waiting)
	default:
		if !req.rejected { // a retry is no news
			r.progress.State = cmp.Or(obstacle, LeavingISR)
		}
		r.phase, req.epoch, req.at = withdrawing, p.LeaderEpoch, now
		return Want{Step: Withdraw}
	}
	return Want{}
}

func (r *Repair) beginRefetch(d Defect) {
	r.progress = Progress{Defect: d}
	r.enter(refetching, Refetching)
	r.stall.since, r.check.expires = time.Time{}, time.Time{}
}

func (r *Repair) refetch(f *Facts, now time.Time) Want {
	tail, _ := f.Defects.Of(LostTail)
	stalled := now.Sub(r.stall.since) >= stalledAfter
	// A fetch normally ends the refetch, and shows the leader that the log was truncated. After a Restore there may be none.
	// The leader would then readmit the replica by its former position, so the log must have reached that.
	overrated := f.LogEnd < r.formerEnd && f.Partition.LeaderEpoch == r.request.epoch
	restored := f.LogEnd >= tail.To && (stalled && !overrated || f.Partition.Leader == model.NoBroker)
	// After an unclean election, the leader's log may never reach the former high watermark.
	shorter := stalled && f.CaughtUp && Incomplete{Self: f.Self}.Replaced(f.Partition)
	if restored || shorter {
		return Want{Step: Finish}
	}
	r.progress.State = Refetching
	if stalled {
		r.progress.State = Stalled
	}
	return Want{}
}

func (r *Repair) countAttempt(now time.Time) {
	if now.Sub(r.lastAttempt) > 24*time.Hour {
		r.attempts = 0
	}
	r.attempts, r.lastAttempt = r.attempts+1, now
}

// backoff bounds the cost of a false alarm that every refetch raises again. The second attempt does not wait.
func (r *Repair) backoff(now time.Time) State {
	if r.attempts >= 2 && now.Sub(r.lastAttempt) < min(backoffMin<<min(r.attempts-2, 10), backoffMax) {
		return BackingOff
	}
	return ""
}
