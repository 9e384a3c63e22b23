package explain

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/diagnosis/replicastate"
	"tidemark/internal/health"
	"tidemark/internal/model"
)

// Baseline is what a broker carried around the onset of its overload. The incident keeps it, because the broker's own
// history loses the onset when the delays turn into lag, and at a restart.
type Baseline struct {
	Broker   model.BrokerID `json:"broker"`
	Resource Resource       `json:"resource"`
	Since    time.Time      `json:"since"`
	// Before and After are bytes per second.
	Before int64 `json:"before"`
	After  int64 `json:"after"`
	// OfPeers means that Before is the load of the next busiest broker, because no load without delays was known.
	OfPeers bool `json:"ofPeers,omitempty"`
}

// heldBaselines returns the latest baseline of each overloaded broker.
func (q *inquiry) heldBaselines() (out []Baseline) {
	for _, h := range q.Held {
		for _, b := range h.Baselines {
			if !h.Ended && b.After > 0 && !slices.ContainsFunc(out, func(known Baseline) bool { return known.Broker == b.Broker }) {
				out = append(out, b)
			}
		}
	}
	return out
}

// heldOverloads returns the overloads of open incidents that account for a finding, unless the evidence contradicts them.
func (q *inquiry) heldOverloads(f *draft) (out []overload) {
	for _, b := range q.heldBaselines() {
		if !q.canFollowOverload(f, b) {
			continue
		}
		steps := q.loadSteps(b.Broker)
		t := health.Throughput{Now: max(presentRate(steps), meanRate(steps)), Before: float64(b.Before), BeforeKnown: true}
		if t.Now >= max(health.MoreFactor*t.Before, float64(b.After)/2) && !q.isSlowerThanPeers(b.Broker, b.Resource) {
			if b.OfPeers {
				t = health.Throughput{Now: t.Now, Peers: t.Before}
			}
			out = append(out, overload{b.Broker, b.Resource, t, max(1, int(q.At.Sub(b.Since).Seconds())), b})
		}
	}
	return out
}

// canFollowOverload reports whether a finding is about the overloaded resource, or about replication through it.
func (q *inquiry) canFollowOverload(f *draft, b Baseline) bool {
	own := slices.Contains(f.waitedFor(), b.Broker)
	// Slow requests after any rise in load, as in a failover, make such a baseline. It is too weak to override another resource.
	if b.Resource == OnProcess && f.Cause.Resource != OnProcess && !q.isUnexplainedLag(f) {
		return false
	}
	// A broker that copes with its new load must not take the blame for the next fault.
	if (f.Code == CodeControllerSlow || f.Cause.Resource != b.Resource) && !q.isUnexplainedLag(f) && !q.isStrained(b) {
		return false
	}
	switch f.Cause.Resource {
	case OnDisk, OnProcess:
		return own && (f.Cause.Resource == b.Resource || !q.isLocated(f))
	case OnLink:
		if q.isLocated(f) {
			return own && b.Resource == OnLink
		}
	}
	return own || slices.Contains(f.harm.leaders, b.Broker)
}

// isStrained reports whether the overloaded resource still shows delays of its own.
func (q *inquiry) isStrained(b Baseline) bool {
	broker := []model.BrokerID{b.Broker}
	slow := q.measuredSlow(broker)
	return slices.Contains(slow, b.Resource) || b.Resource == OnLink && q.onsetOf(broker) > 0 && !slices.Contains(slow, OnDisk)
}

// isUnexplainedLag reports whether leaders see a running follower lag, pause or flap, and know no reason. A follower
// that waits for a large response on a full link looks like that.
func (q *inquiry) isUnexplainedLag(f *draft) bool {
	lags := slices.Contains([]Code{CodeReplicasBehind, CodeBrokerPaused, CodeFlapping}, f.Code) ||
		f.Code == CodeCatchingUp && f.ETASeconds == nil
	return lags && f.harm.followersReported && f.Failure.File.Kind == "" && q.running(f.Culprit.Nodes[0]) && !q.isStuck(f.Culprit.Nodes[0])
}

// isStuck reports whether a follower has stopped fetching or copying for longer than a full link can explain.
func (q *inquiry) isStuck(id model.BrokerID) bool {
	silent := func(s *symptom) bool {
		return s.replica == id && s.hasCause(replicastate.CauseFetchStopped) && s.reported.FetchAgeMs >= 1000*stuckSeconds
	}
	return q.copiesSlowerThan(id, stuckRate, stuckSeconds) || !q.hasJustStarted(id) && slices.ContainsFunc(q.symptoms, silent)
}

// A follower that copies less than stuckRate bytes per second for stuckSeconds is stuck. Even a full link delivers more,
// and a fetch without a response is repeated after half that time, the default replica.socket.timeout.ms.
const stuckRate, stuckSeconds = 1 << 10, 60

// newOverload starts a baseline.
func (q *inquiry) newOverload(id model.BrokerID, resource Resource, t health.Throughput, onset int) overload {
	b := Baseline{Broker: id, Resource: resource, Since: cmp.Or(q.secondsAgo(onset), q.At), Before: int64(usualRate(t)),
		After: int64(t.Now)}
	if !t.Proven() && t.Peers > 0 {
		b.Before, b.OfPeers = int64(t.Peers), true
	}
	return overload{id, resource, t, onset, b}
}

func usualRate(t health.Throughput) float64 { return min(t.Before, cmp.Or(t.Earlier, t.Before)) }
