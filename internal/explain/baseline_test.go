package explain

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/diagnosis/replicastate"
	"tidemark/internal/diagnosis/report"
	"tidemark/internal/model"
)

// copiesTo takes a follower out of the ISR of t-0. It copies, and producers write, at these rates in kB/s.
func (e *Evidence) copiesTo(id model.BrokerID, copied, written int64, causes ...replicastate.Cause) {
	p := part(e, "t", 0)
	p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), func(r model.BrokerID) bool { return r == id })
	e.Lacking[model.TopicPartition{Topic: "t"}] = e.At.Add(-time.Minute)
	e.lags("t", 0, report.Follower{Broker: id, Causes: causes, Lag: 50, LagBytes: 1 << 30})
	e.Nodes[p.Leader].Copies = append(e.Nodes[p.Leader].Copies, report.Copy{To: id, Partitions: 1, Bytes: 1 << 30, Seconds: 60,
		Gained: 60 * (copied - written) << 10, Written: float64(written << 10)})
}

func (e *Evidence) holdsOverload(baselines ...Baseline) {
	e.Held = []HeldCause{{Code: CodeOverload, Baselines: baselines}}
}

func rootCauses(a Answer) string {
	var causes []string
	for _, f := range a.Findings {
		if f.SymptomOf == "" && f.Severity != Note {
			causes = append(causes, causeText(f))
		}
	}
	return strings.Join(causes, "; ")
}

// A producer outruns replication. Ten minutes later, the broker's own history shows a steady load.
func TestOverloadStaysTheCause(t *testing.T) {
	carries := func(e *Evidence, before, now int64, kind report.FlowKind, roseAgo int) {
		e.carries(1, before, now, flow(kind, "t", now, roseAgo), clientFlow(report.Produced, "import", 200, roseAgo),
			clientFlow(report.Produced, "shop", 100, 3000))
	}
	first := observedCluster()
	first.slowLinkOfLeader()
	carries(first, 300, 900, report.Produced, 22)
	baselines := Explain(first, Scope{}).Findings[0].Baselines

	const producer = "OVERLOAD client import: demand link client import"
	stopped := func(e *Evidence) { e.copiesTo(3, 300, 400, replicastate.CauseFetchStopped) }
	for name, c := range map[string]struct {
		later func(*Evidence)
		want  string
	}{
		"the same delays":           {(*Evidence).slowLinkOfLeader, producer},
		"a follower seems to stop":  {stopped, producer},
		"the network seems slow":    {func(e *Evidence) { e.copiesTo(3, 300, 400, replicastate.CauseNetwork) }, producer},
		"the load counts as a copy": {func(e *Evidence) { stopped(e); carries(e, 900, 900, report.Copied, 622) }, producer},
		"consumers miss heartbeats": {func(e *Evidence) {
			stopped(e)
			e.Nodes[1].Blocked = []report.BlockedRebalance{{Group: "g", Client: "c", Seconds: 40, SilentSeconds: 40, SessionSeconds: 45}}
		}, producer},
		"the backlog shrinks for a moment": {func(e *Evidence) {
			e.copiesTo(3, 900, 200, replicastate.CauseNetwork)
			carries(e, 900, 900, report.Copied, 22)
			e.Nodes[1].Traffic = []report.TopicTraffic{{Topic: "t", BytesPerSecond: 200 << 10}}
		}, producer},
		"the producer has stopped": {func(e *Evidence) {
			e.copiesTo(3, 900, 10, replicastate.CauseNetwork)
			carries(e, 900, 900, report.Copied, 22)
		}, "OVERLOAD topic t: demand link move t"},
		"the load has fallen": {func(e *Evidence) { stopped(e); carries(e, 300, 300, report.Produced, 622) }, "REPLICAS_BEHIND broker 3"},
		"another broker's disk": {func(e *Evidence) { e.copiesTo(3, 300, 400, replicastate.CauseSlowDiskFollower) },
			"FOLLOWER_DISK_SLOW broker 3: capacity disk"},
		"only its controller is slow": {func(e *Evidence) {
			e.Nodes[1].ControllerLatency = &report.ControllerLatency{Requests: 40, CommitMs: 900}
		}, producer},
		"the incident has ended": {func(e *Evidence) { stopped(e); e.Held[0].Ended = true }, "REPLICAS_BEHIND broker 3"},
		"the cluster copes":      {func(*Evidence) {}, ""},
	} {
		e := observedCluster()
		e.At = e.At.Add(10 * time.Minute)
		e.holdsOverload(baselines...)
		carries(e, 900, 900, report.Produced, 622)
		c.later(e)
		a := Explain(e, Scope{})
		if got := rootCauses(a); got != c.want || c.want == producer && !slices.Equal(a.Findings[0].Baselines, baselines) {
			t.Errorf("%s: %s, want %s\n%s", name, got, c.want, lines(a.Findings))
		}
	}
}

func TestRebuildIsNoNetworkFault(t *testing.T) {
	const rebuild, network = "CATCHING_UP broker 3: demand link move t", "NETWORK network 1-3: capacity link"
	restarted := func(e *Evidence) { e.Nodes[3].Started = e.At.Add(-30 * time.Second) }
	for name, c := range map[string]struct {
		copied int64
		state  func(*Evidence)
		want   string
	}{
		"after a restart":     {9000, restarted, rebuild},
		"the full link drops": {9000, func(e *Evidence) { restarted(e); e.link(3, anyNode, "", lossy) }, rebuild},
		"its downtime is no baseline": {9000, func(e *Evidence) {
			restarted(e)
			e.link(3, anyNode, "", lossy)
			e.carries(3, 0, 900, flow(report.Produced, "t", 900, 22))
		}, rebuild},
		"it falls behind":           {50, restarted, network},
		"it left without a restart": {9000, func(*Evidence) {}, network},
	} {
		e := observedCluster()
		e.copiesTo(3, c.copied, 100, replicastate.CauseNetwork, replicastate.CauseBacklog)
		c.state(e)
		if a := Explain(e, Scope{}); rootCauses(a) != c.want || len(a.Findings) != 1 {
			t.Errorf("%s: %s", name, lines(a.Findings))
		}
	}
}

func TestOverloadWithoutAHistoryIsHeldToo(t *testing.T) {
	first, later := observedCluster(), observedCluster()
	first.slowLinkOfLeader()
	later.copiesTo(3, 420, 380, replicastate.CauseNetwork)
	for _, e := range []*Evidence{first, later} {
		e.carries(1, 900, 900, flow(report.Produced, "t", 900, 60))
		e.Nodes[1].Load.DelayedAgo = 60
	}
	later.holdsOverload(Explain(first, Scope{}).Findings[0].Baselines...)
	if a := Explain(later, Scope{}); !strings.Contains(a.Sentence, "against 307 kB/s on the next busiest broker; topic t") {
		t.Error(a.Sentence)
	}
}
