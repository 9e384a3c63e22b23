package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/journal"
	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/recovery"
)

// recovery.Repair decides what happens to a replica that lacks records. This file gives it the facts and performs its steps.

// repairs runs the state machines, on one goroutine.
type repairs struct {
	b         *Broker
	kick      chan struct{}
	truncated chan struct{}                        // wakes watchSetAside
	gaps      atomic.Pointer[[]recovery.ListedGap] // see StartGaps
	checks    atomic.Pointer[recovery.FileChecks]  // see FileChecks
	listing   sync.Mutex                           // keeps an older list from overwriting gaps
}

// replicaRepair is one replica's state machine. Fetchers update it too, so apply cannot guard it.
type replicaRepair struct {
	sync.Mutex
	machine *recovery.Repair // nil until the replica has had a defect
	// writing keeps the replica from fetching while repairs.restore appends. Unlike machine, it is guarded by apply.
	writing bool
}

// update runs change under the lock.
func (r *replicaRepair) update(change func(*recovery.Repair)) {
	r.Lock()
	defer r.Unlock()
	if r.machine == nil {
		r.machine = new(recovery.Repair)
	}
	change(r.machine)
}

// is evaluates a predicate that is false for a complete replica.
func (r *replicaRepair) is(predicate func(*recovery.Repair) bool) bool {
	r.Lock()
	defer r.Unlock()
	return r.machine != nil && predicate(r.machine)
}

func (r *replicaRepair) progress() recovery.Progress {
	r.Lock()
	defer r.Unlock()
	if r.machine == nil {
		return recovery.Progress{}
	}
	return r.machine.Progress()
}

// RepairProgress describes a replica's current or last repair. It never waits for a disk.
func (b *Broker) RepairProgress(tp model.TopicPartition) recovery.Progress {
	if h := b.set.Load().find(tp); h != nil {
		return h.repair.progress()
	}
	return recovery.Progress{}
}

func newRepairs(b *Broker) *repairs {
	return &repairs{b: b, kick: make(chan struct{}, 1), truncated: make(chan struct{}, 1)}
}

func (r *repairs) wake() {
	select {
	case r.kick <- struct{}{}:
	default:
	}
}

// look wakes the goroutine if newer metadata concerns a repair, or begins or ends a check of files.
func (r *repairs) look(changes []change) {
	concerns := func(c change) bool {
		return recovery.NeedsFileChecks(c.new) || c.old != nil && recovery.NeedsFileChecks(c.old) ||
			c.h != nil && (c.h.repair.is((*recovery.Repair).Active) || c.old == nil && c.h.needsRepair())
	}
	if slices.ContainsFunc(changes, concerns) {
		r.wake()
	}
}

func (r *repairs) run() {
	var tick <-chan time.Time
	for {
		select {
		case <-r.b.ctx.Done():
			return
		case <-r.kick:
		case <-tick:
		}
		again := r.checkFiles()
		r.listGaps()
		for _, h := range r.b.set.Load().sorted {
			if h.needsRepair() {
				r.b.reconcile(h)
				again = true
			}
		}
		if tick = nil; again || len(r.b.StartGaps()) > 0 {
			tick = time.After(recovery.Tick)
		}
	}
}

func (h *hosted) needsRepair() bool {
	_, found := h.Defects().NextToRepair()
	return (found || h.repair.is((*recovery.Repair).Active) || h.P.Log().HasPreRepair()) && h.P.Failure() == nil
}

// reconcile performs the next step of a replica's repair. It holds apply, so that the replica keeps its role meanwhile.
func (b *Broker) reconcile(h *hosted) {
	next, found := h.Defects().NextToRepair()
	fits := found && next.Peers == recovery.PeerHas && h.HasSpaceFor(next) // may wait for the disk
	b.apply.Lock()
	defer b.apply.Unlock()
	mp, ok := b.appliedState(h)
	if _, epoch := h.P.Leads(); !ok || h.Dir().Err() != nil || epoch != mp.LeaderEpoch && mp.Leader != b.cfg.Self {
		return
	}
	facts, before := b.repairFacts(h, mp, fits), h.repair.progress().State
	var want recovery.Want
	b.updateRepair(h, func(r *recovery.Repair) {
		if want = r.Next(facts, time.Now()); want.Step == recovery.Withdraw {
			b.dirq.forget(idOf(h.P))
			b.dirq.put(idOf(h.P), model.DamagedDir)
		}
	})
	switch state := h.repair.progress().State; state {
	case before:
	case "":
		h.ReportCorruption() // retention or a diverged log may have removed it
	default:
		b.journalRepair(h, mp, state, state.Describe())
	}
	switch want.Step {
	case recovery.CheckSource:
		b.checkSource(h, mp, want)
	case recovery.Truncate:
		b.truncateForRepair(h, mp, want.From)
	case recovery.Restore:
		b.repairs.wakeSetAside()
	case recovery.Finish:
		b.recovered(h, "caught-up")
		b.updateLogReport(h, mp)
		b.announceLogReports()
	case recovery.Concede:
		h.P.ConcedeStartGap()
		perform(h.P)
	}
}

func (b *Broker) repairFacts(h *hosted, mp *metadata.Partition, fits bool) recovery.Facts {
	log := h.P.Log()
	f := recovery.Facts{Self: b.cfg.Self, Image: b.Image(), Topic: h.P.TopicID(), Partition: mp,
		MinISR:  b.resolve(b.Image(), h.P.TP()).minISR,
		Defects: h.Defects(), Fits: fits, LogEnd: h.P.LogEnd(), Compaction: log.Compaction(), CaughtUp: h.P.CaughtUp(),
		SetAside: log.HasPreRepair()}
	switch {
	case b.cfg.RepairsArbitrated != nil && b.cfg.RepairsArbitrated():
		f.Controller = recovery.Arbitrates
	case b.incomplete(h).LogsCompared:
		f.Controller = recovery.ChecksSource
	}
	switch accepted, pending := b.dirq.outcome(idOf(h.P)); {
	case pending:
		f.Withdrawal = recovery.Pending
	case accepted == model.DamagedDir:
		f.Withdrawal = recovery.Accepted
	}
	return f
}

// updateRepair changes a replica's state machine, and reports the directory that results. Both happen under one lock, so
// that the controller receives the directories in order.
func (b *Broker) updateRepair(h *hosted, change func(*recovery.Repair)) {
	id, own := idOf(h.P), h.Dir().ID
	h.repair.update(func(r *recovery.Repair) {
		wasExcluded := h.lacksRecords() || r.Dir(own) != own
		change(r)
		_, mp, exists := b.Image().PartitionByID(id)
		switch dir := r.Dir(own); {
		case !exists:
		case dir == model.LostDir, h.failed.Load():
			b.dirq.put(id, model.LostDir)
		case dir == own && wasExcluded && !h.lacksRecords():
			b.dirq.restore(id, own, mp.Dir(b.cfg.Self))
		}
	})
}

// isReportedLost reports whether the controller must not be given the replica's real directory.
func (h *hosted) isReportedLost() bool {
	own := h.Dir().ID
	return h.lacksRecords() || h.failed.Load() || h.repair.is(func(r *recovery.Repair) bool { return r.Dir(own) != own })
}

func (b *Broker) journalRepair(h *hosted, mp *metadata.Partition, state recovery.State, detail string) {
	e := b.event(journal.ReplicaQuarantined, h.P.TP(), string(state), detail)
	e.Leader, e.LeaderEpoch, e.PartitionEpoch, e.OldISR = mp.Leader, mp.LeaderEpoch, mp.PartitionEpoch, mp.ISR
	e.LogEnd, e.HighWatermark, e.Dir = h.P.LogEnd(), h.P.HighWatermark(), h.Dir().Path
	b.cfg.Events.Emit(e)
}

func (b *Broker) checkSource(h *hosted, mp *metadata.Partition, want recovery.Want) {
	a, reachable := b.assignment(h, mp, b.addressesIn(b.Image()))
	b.tasks.Go(func() {
		err := fmt.Errorf("the replica is not fetching from broker %d", mp.Leader)
		if reachable {
			err = b.cfg.Fetchers.CheckSource(b.ctx, a, max(want.From, h.P.LogStart()), want.To)
		}
		if err != nil && b.ctx.Err() == nil && h.repair.progress().State != recovery.NoSource {
			b.cfg.Log.Warn("the leader cannot serve the records for a repair", "partition", h.P.TP().String(), "leader", mp.Leader,
				"error", err)
		}
		h.repair.update(func(r *recovery.Repair) { r.SourceChecked(err == nil, time.Now()) })
		b.repairs.wake()
	})
}

// truncateForRepair is for a replica that no election can choose. The caller holds apply.
func (b *Broker) truncateForRepair(h *hosted, mp *metadata.Partition, from model.Offset) {
	tp := h.P.TP()
	h.ReportCorruption()
	b.cfg.Fetchers.Remove([]model.TopicPartition{tp}) // invariant 3
	h.SetMissing(h.P.HighWatermark())                 // invariant 5
	err := h.P.Refetch(mp.LeaderEpoch, from)
	perform(h.P)
	if err != nil {
		b.cfg.Events.Emit(b.event(journal.ReplicaFailed, tp, "refetch", err.Error()))
		b.updateRepair(h, func(r *recovery.Repair) { r.Recovered(false, time.Now()) })
	}
	h.ReportCorruption() // so that new corruption at the same offsets is reported again
	b.startFetchers(b.Image(), h)
	b.repairs.wake() // to list the replica's defects again
	b.repairs.wakeSetAside()
}
