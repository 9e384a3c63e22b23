package broker

import (
	"fmt"
	"slices"
	"time"

	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/partition"
)

// A replica with a partition.StartGap is repaired like a corrupt one: it leaves the ISR and refetches its log. But its
// newer records are intact, and a cleanup job usually runs on several brokers. So it refetches only if its leader has the
// missing records, the ISR can spare it, and they fit on its disk. A leader always yields to a more complete follower.

const (
	// yieldFor is how long a former leader stays out of the ISR while its successor has the same gap, and could hand back.
	yieldFor = 15 * time.Second
	// gapTurn staggers the followers of a partition, so that each sees the previous one leave the ISR.
	gapTurn = 3 * time.Second
	// sharedGapFor is how long a leader with a full ISR has to yield, before its followers accept its log start offset.
	sharedGapFor = time.Minute
)

// gapStep is what a replica with a gap needs next.
type gapStep uint8

const (
	gapWait    gapStep = iota // for evidence
	gapYield                  // leadership
	gapRefetch                // after leaving the ISR
	gapKeep                   // the log, because a refetch would cost more than the gap
	gapAccept                 // the leader's log start offset
)

// gapRepair belongs to the goroutine of repairs.
type gapRepair struct {
	step      gapStep
	epoch     model.LeaderEpoch
	since     time.Time // of step and epoch
	withdrawn bool      // the controller was asked to remove the replica from the ISR
}

// repairGaps takes the next step for each replica with a gap, and reports whether any needs another.
func (r *repairs) repairGaps() (pending bool) {
	for _, h := range r.b.set.Load().sorted {
		if gap, found := h.P.StartGap(); found || h.gap.withdrawn {
			pending = true
			r.repairGap(h, gap.Repairable && h.HasSpaceFor(gap))
		}
	}
	return pending
}

func (r *repairs) repairGap(h *hosted, fits bool) {
	b := r.b
	b.apply.Lock()
	defer b.apply.Unlock()
	img := b.Image()
	_, mp, ok := img.PartitionByID(idOf(h.P))
	if !ok || b.apply.closed || b.apply.hosted[h.P.TP()] != h || h.Dir().Err() != nil || h.P.Failure() != nil {
		return
	}
	if _, epoch := h.P.Leads(); epoch != mp.LeaderEpoch || len(h.P.Log().Damages()) > 0 { // corruption is repaired first
		return
	}
	gap, found := h.P.StartGap()
	step := b.nextGapStep(h, gap, mp, img, fits)
	if step != h.gap.step || mp.LeaderEpoch != h.gap.epoch {
		h.gap.step, h.gap.epoch, h.gap.since = step, mp.LeaderEpoch, time.Now()
	}
	lasted := time.Since(h.gap.since)
	itsTurn := lasted >= gapTurn*time.Duration(1+slices.Index(mp.Replicas, b.cfg.Self))
	// Without the directory, a proposal to add the replica to the ISR could still succeed.
	excluded := h.gap.withdrawn && mp.Dir(b.cfg.Self) == model.DamagedDir && !b.electable(mp)
	awaitsSuccessor := found && step == gapWait && mp.Leader >= 0 && !gap.Leads && lasted < yieldFor
	switch {
	case step == gapRefetch && excluded:
		h.gap = gapRepair{}
		r.refetch(h, mp, img)
	case step == gapYield, step == gapRefetch && (itsTurn || h.gap.withdrawn):
		r.tell(h, mp, "leaving-isr", fmt.Sprintf("the log starts at offset %d, but only %d is permitted", gap.To, gap.From))
		h.gap.withdrawn = true
		h.reportedDamaged.Store(true)
		b.dirq.put(idOf(h.P), model.DamagedDir)
	case h.gap.withdrawn && !awaitsSuccessor:
		h.gap.withdrawn, h.told = false, ""
		r.unreport(h, mp)
	case gap.Leads, step == gapAccept && lasted >= sharedGapFor:
		h.P.ConcedeStartGap()
		perform(h.P)
	}
}

func (b *Broker) nextGapStep(h *hosted, gap partition.StartGap, mp *metadata.Partition, img *metadata.Image, fits bool) gapStep {
	others := slices.DeleteFunc(slices.Clone(mp.ISR), func(id model.BrokerID) bool { return id == b.cfg.Self })
	minRacks := mp.MinRacks(img.RackRule(h.P.TopicID()).InForce())
	enoughRacks := minRacks <= 1 || img.RackSpan(others) >= minRacks
	switch {
	case gap.Shared && len(mp.ISR) == len(mp.Replicas):
		return gapAccept
	case !gap.Repairable || len(others) == 0 || img.MetadataVersion() < levelDirs:
		return gapWait
	case gap.Leads:
		return gapYield
	case fits && enoughRacks && len(others) >= max(2, h.P.Settings().MinISR):
		return gapRefetch
	}
	return gapKeep
}
