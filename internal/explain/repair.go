package explain

import (
	"fmt"
	"slices"

	"tidemark/internal/diagnosis/report"
	"tidemark/internal/model"
	"tidemark/internal/recovery"
)

// repairSteps has the next step for each state in which a repair waits.
var repairSteps = map[recovery.State]string{
	recovery.NoLeader:    "Start the partition's other brokers.",
	recovery.LastInISR:   "Start the partition's other brokers.",
	recovery.OnlyReplica: "Start the partition's other brokers, if it has any.",
	recovery.OldMetadata: "Upgrade metadata.version, or reassign this replica while another one leads.",
	recovery.OtherRepair: "It begins when that repair has finished.",
	recovery.NeededInISR: "Bring the other replicas into the ISR. If they are all in sync, lower the topic's min.insync.replicas, " +
		"and min.insync.racks if it is set, until the repair has finished. If this replica does not lead, you can instead add a replica.",
	recovery.TooFewCopies: "Bring two other replicas into the ISR, or reassign this one.",
	recovery.NoSpace:      "Free up space on that disk, or reassign this replica.",
	recovery.BackingOff:   "It is retried within an hour, or after a restart of the broker.",
	recovery.NoSource:     "Start the partition's other brokers, or make a replica that has the records the leader.",
}

func repairOf(r *report.Repair) model.TopicPartition {
	return model.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// adviseOnRepair adds what the repair of a finding's example waits for.
func adviseOnRepair(f *draft, n *report.Node, tp model.TopicPartition) {
	i := slices.IndexFunc(n.Repairs, func(r report.Repair) bool { return repairOf(&r) == tp })
	if i < 0 || repairSteps[n.Repairs[i].State] == "" {
		return
	}
	state := n.Repairs[i].State
	f.Advice = fmt.Sprintf("The repair of %s is waiting, because %s. %s %s", tp, state.Describe(), repairSteps[state], f.Advice)
}

// checkRepairs reports the repairs that have truncated a log, which no longer has the defect then.
func (q *inquiry) checkRepairs(n *report.Node) {
	var stalled, finished []report.Repair
	for _, r := range n.Repairs {
		switch {
		case q.scope.excludes(n.ID) || !q.has(repairOf(&r)):
		case r.State == recovery.Stalled:
			stalled = append(stalled, r)
		case r.State == "":
			finished = append(finished, r)
		}
	}
	if len(stalled) > 0 {
		r := stalled[0]
		q.add(draft{Code: CodeRepairStalled, Severity: Warning, Culprit: brokerCulprit(n.ID), Never: true,
			Sentence: fmt.Sprintf("The repair of %s on broker %s makes no progress (%s: at offset %d)",
				count(len(stalled), "replica", "replicas"), q.brokerLabel(n.ID), repairOf(&r), r.LogEnd),
			Advice: "Check that the leader is reachable, that no throttle applies and that this disk has space. " +
				"If the leader is corrupt at that offset, make another replica the leader, or restore the leader's file. " +
				"Keep this replica's before-* directories."},
			q.claim(func(s *symptom) bool {
				return s.replica == n.ID && slices.ContainsFunc(stalled, func(r report.Repair) bool { return repairOf(&r) == s.p.TP })
			}))
	}
	if len(finished) > 0 {
		r := slices.MaxFunc(finished, func(a, b report.Repair) int { return a.Finished.Compare(b.Finished) })
		source := "the leader"
		if r.Restored {
			source = "its own former segments where the leader did not supply them"
		}
		q.add(draft{Code: CodeReplicaRepaired, Severity: Note, Culprit: brokerCulprit(n.ID), Since: &r.Finished,
			Sentence: fmt.Sprintf("Broker %s has repaired %s (%s: offsets %d to %d, with records from %s)", q.brokerLabel(n.ID),
				count(len(finished), "replica", "replicas"), repairOf(&r), r.From, r.To-1, source),
			Advice: "The broker's log has the cause. Check its disk, and that no other program removes its files."}, nil)
	}
}
