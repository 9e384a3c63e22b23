package controller

import (
	"cmp"
	"slices"

	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/recovery"
)

// decideAssignDirs records where replicas live (KIP-858).
//
// A replica that lost its data, but is the one that a partition still waits for,
// keeps its old directory: with a new one it would look sound and be elected
// (invariant 3). Its assignment is refused until an unclean election.
//
// A damaged replica has all that was committed, and only wants to hand over. It
// stays where it is if nobody could take over: a leader that refuses a few records
// is better than none, or than one that lacks more. Up to 0.6, it truncates its log once the
// assignment is accepted, so the leader must have those records.
func (c *Core) decideAssignDirs(t *step, r *AssignReplicasToDirs) *AssignReplicasToDirsResponse {
	b := t.img.Brokers[r.Broker]
	if res := checkEpoch(b, r.Broker, r.Epoch); res.Failed() {
		return &AssignReplicasToDirsResponse{Result: res}
	}
	resp := &AssignReplicasToDirsResponse{}
	seen := map[model.TopicIDPartition]bool{}
	for _, a := range r.Assignments {
		if seen[a.Partition] {
			t.refresh()
		}
		seen[a.Partition] = true
		resp.Assignments = append(resp.Assignments, DirAssigned{DirAssignment: a, Code: c.assignDir(t, b, a)})
	}
	return resp
}

func (c *Core) assignDir(t *step, b *metadata.Broker, a DirAssignment) Code {
	where, code := find(t.img, a.Partition)
	if code != OK {
		return code
	}
	p := where.part()
	i := slices.Index(p.Replicas, b.ID)
	if i < 0 {
		return UnknownTopic
	}
	ch := c.newChange(t.img, where)
	if a.Dir == model.DamagedDir && !t.admitRepair(ch, c.eligibility(t.img), b.ID) {
		return InvalidRequest
	}
	if dirOf(p, b.ID) == a.Dir {
		return OK
	}
	lost := !hasDir(b, a.Dir)
	// The old directory is gone, and with it the data that the partition waits for: the
	// broker came back with another disk, on which it has made an empty replica.
	if !lost && !hasDir(b, dirOf(p, b.ID)) && awaited(p, b.ID) {
		return InvalidRequest
	}
	ch.next.Dirs[i] = a.Dir
	why := DirectoryAssigned
	if lost {
		ch.shrinkLost(b.ID)
		why = DirectoryLost
	}
	t.emitChange(ch, c.eligibility(t.img), ch.ballot(), why, b.ID)
	return OK
}

// admitRepair reports whether id may leave the ISR for a repair that truncates, as in releases 0.5 and 0.6. Any other leader
// stays in the ISR, and only hands over to a replica that can serve more.
func (t *step) admitRepair(ch *change, el eligibility, id model.BrokerID) bool {
	if !ch.ensureRepairSource(el, id) {
		return false
	}
	after := ch.afterWithdrawal(el, id)
	truncates := t.img.Brokers[id].Features[recovery.RepairFeature].Max == 0
	if truncates && after.enoughInSync() && !recovery.OtherRepairing(t.img, ch.from, id) {
		return true
	}
	if successor := after.next.Leader; ch.from.Leader == id && ch.gap(successor).To < ch.gap(id).To {
		ch.next.Leader, ch.yields = successor, true
		t.emitChange(ch, el, ballotOnline, LeaderIncomplete, id)
	}
	return false
}

// afterWithdrawal returns the finished change in which id has left the ISR.
func (ch *change) afterWithdrawal(el eligibility, id model.BrokerID) *change {
	trial := *ch
	trial.next.Dirs = slices.Clone(ch.next.Dirs)
	trial.setDir(id, model.DamagedDir)
	trial.shrinkLost(id)
	trial.finish(el, trial.ballot())
	return &trial
}

// ensureRepairSource reports whether the leader that the partition has without id lists no missing record among those
// that id's repair would truncate. If all successors of id are incomplete, it nominates the one that is complete the earliest.
func (ch *change) ensureRepairSource(el eligibility, id model.BrokerID) bool {
	switch ch.from.Leader {
	case model.NoBroker:
		return false
	case id:
		others := without(ch.next.ISR, id)
		if !el.anyAcceptable(ch.from, others) || ch.yieldsInVain(el, id) {
			return false
		}
		best := slices.MinFunc(others, func(a, b model.BrokerID) int { return cmp.Compare(ch.gap(a).To, ch.gap(b).To) })
		if ch.hasStartGap(best) {
			ch.next.Leader = best
		}
	}
	source := ch.afterWithdrawal(el, id).next.Leader
	own, other := ch.gap(id), ch.gap(source)
	// A follower with a start gap refetches from below its start, so it would stall at any hole. A leader only yields for now.
	fetchesAll := ch.from.Leader != id && !own.NotInherited && own.RefetchFrom <= own.First
	if fetchesAll && (other.NotInherited || other.First < other.To) {
		return false
	}
	return ch.core.knowsGaps([]model.BrokerID{source}) && other.To <= own.RefetchFrom
}

// awaited reports whether the partition can only go on, without loss, with id's
// data.
func awaited(p *metadata.Partition, id model.BrokerID) bool {
	if slices.Contains(p.ISR, id) {
		return true
	}
	return len(p.ISR) == 0 && (slices.Contains(p.ELR, id) || slices.Contains(p.LastKnownELR, id))
}
