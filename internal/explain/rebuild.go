package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/diagnosis/replicastate"
	"tidemark/internal/model"
)

const (
	// A copy can fill a healthy link from this backlog, and from this many bytes per second.
	rebuildBytesMin, rebuildRateMin = 1 << 20, 64 << 10
	// For startGrace, what leaders have measured of a follower may date from its downtime or its previous incarnation.
	startGrace = 30 * time.Second
)

func (q *inquiry) hasJustStarted(id model.BrokerID) bool {
	n := q.Nodes[id]
	return n != nil && q.At.Sub(n.Started.Add(-n.Clock)) < startGrace
}

// followsRestart matches what a healthy follower shows until it has fetched each partition a few times.
func (q *inquiry) followsRestart(s *symptom) bool {
	return s.hasCause(replicastate.CauseNeverFetched, replicastate.CauseEpochMismatch, replicastate.CauseFetchStopped,
		replicastate.CauseNotAdvancing, replicastate.CauseSlowerThanLeader, replicastate.CauseISRUpdatePending) &&
		q.hasJustStarted(s.replica) && q.isRebuilding(s) && followerCause(s.reported).Kind == ""
}

// isRebuilding reports whether a follower lags because it lost its log or was offline, rather than because it is slow.
func (q *inquiry) isRebuilding(s *symptom) bool {
	if s.reported == nil || s.reported.InSync {
		return false
	}
	n, since := q.Nodes[s.replica], q.Lacking[s.p.TP]
	// The follower itself has seen the partition lack it from its first metadata on.
	restarted := n != nil && !since.IsZero() && (n.Started.Add(-n.Clock).After(since) || n.ID == q.Asker && !since.After(q.Watched))
	return restarted || slices.Contains(s.reported.Causes, replicastate.CauseLogLost)
}

// takeRebuilds charges a full link to the broker that copies its replicas over it, and returns the other findings. A
// copy uses all the bandwidth that it gets, so it queues and drops packets on a healthy link.
func (q *inquiry) takeRebuilds(findings []int) (rest []int) {
	var brokers []model.BrokerID
	for _, s := range q.symptoms {
		if q.isRebuilding(s) {
			brokers = addOnce(brokers, s.replica)
		}
	}
	for _, id := range brokers {
		p := q.progressOf(func(_, to model.BrokerID) bool { return to == id })
		var taken []int
		for i := range q.findings {
			f := &q.findings[i]
			onLink := f.Cause == Cause{Resource: OnLink} || f.Code == CodeNetwork && f.stillFlows && f.Cause == Cause{}
			if onLink && f.Severity != Note && slices.Contains(f.waitedFor(), id) {
				taken = append(taken, i)
			}
		}
		crawls := !q.hasJustStarted(id) && q.copiesSlowerThan(id, rebuildRateMin, trendMin)
		if len(taken) > 0 && !p.never && !crawls && p.bytes >= rebuildBytesMin {
			q.addRebuild(id, p, taken)
		}
	}
	return slices.DeleteFunc(findings, func(i int) bool { return q.findings[i].SymptomOf != "" })
}

func (q *inquiry) addRebuild(id model.BrokerID, p progress, symptoms []int) {
	of := slices.DeleteFunc(slices.Clone(q.symptoms), func(s *symptom) bool { return s.replica != id || s.reported == nil })
	largest := slices.MaxFunc(of, func(a, b *symptom) int { return cmp.Compare(a.reported.LagBytes, b.reported.LagBytes) })
	f := draft{Code: CodeCatchingUp, Culprit: brokerCulprit(id), Since: q.since(of), Evidence: map[string]any{},
		Cause:    Cause{Kind: MoreDemand, Resource: OnLink, Contributor: &Contributor{ByMove, largest.p.TP.Topic}},
		Sentence: fmt.Sprintf("Broker %s is catching up, and copies its replicas as fast as the network allows", q.brokerLabel(id)),
		Advice: waitAdvice + " If the copy delays clients, set replication throttles. Check the network only if the rate is " +
			"far below its bandwidth."}
	p.fill(&f)
	for i := range q.findings {
		other := &q.findings[i]
		if other.Culprit.is(f.Culprit) && !slices.Contains(symptoms, i) && (other.Code == CodeCatchingUp || q.isUnexplainedLag(other)) {
			symptoms = append(symptoms, i)
		}
	}
	q.addCommonCause(f, symptoms)
	cause := &q.findings[len(q.findings)-1]
	cause.harm.absorb(&harm{impact: impactOf(of)})
	cause.About.Partitions = cause.harm.partitions
	for _, i := range symptoms {
		if s := &q.findings[i]; s.Code == CodeNetwork || s.Code == CodeFallsBehind { // neither is true
			s.merged = true
		}
	}
}

// outrunsReplication reports whether the copies of a topic only carry what its producers write. A follower outside the
// ISR cannot distinguish that from a backlog, and counts all that it receives as copied.
func (q *inquiry) outrunsReplication(topic string) bool {
	links := map[[2]model.BrokerID]bool{}
	for _, s := range q.symptoms {
		if s.p.TP.Topic != topic {
			continue
		}
		if slices.Contains(s.p.Adding, s.replica) {
			return false
		}
		links[[2]model.BrokerID{s.p.Leader, s.replica}] = true
	}
	p := q.progressOf(func(leader, to model.BrokerID) bool { return links[[2]model.BrokerID{leader, to}] })
	return p.never || p.rate > 0 && 2*p.ingest > p.rate
}
