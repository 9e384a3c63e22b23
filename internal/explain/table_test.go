package explain

import (
	"slices"
	"testing"

	"tidemark/internal/diagnosis/breakdown"
	"tidemark/internal/diagnosis/replicastate"
	"tidemark/internal/diagnosis/report"
	"tidemark/internal/model"
)

// checkAgainstTable checks invariant 10. It reads only the answer, as a user does.
func checkAgainstTable(t *testing.T, a Answer) {
	t.Helper()
	if why := contradiction(a); why != "" {
		t.Errorf("%s: %s\n%+v", why, a.Sentence, a.Breakdown.Resources)
	}
}

func contradiction(a Answer) string {
	i := slices.IndexFunc(a.Findings, func(f Finding) bool { return f.Sentence == a.Sentence })
	if a.Breakdown == nil || i < 0 || a.Findings[i].Cause == nil {
		return ""
	}
	f, table := a.Findings[i], a.Breakdown.Resources
	var brokers []model.BrokerID
	for _, b := range a.Breakdown.Brokers {
		brokers = append(brokers, b.ID)
	}
	slow := table.Slow(breakdown.Resource(f.Cause.Resource), brokers...)
	if f.Code == CodeOverload {
		for _, b := range f.Baselines {
			if !slices.Contains(table.Slow(breakdown.Resource(b.Resource), brokers...), b.Broker) || b.After <= b.Before {
				return "an overloaded broker has no slow resource, or no more load"
			}
		}
		return ""
	}
	named := f.About.Nodes
	switch {
	case f.Code == CodeNetwork && f.Cause.Resource == OnLink && len(named) == 1 && len(slow) == 0 && !table.HasLongPath(named[0]) &&
		!a.Breakdown.ShowsOnlyTransit(brokers, brokers):
		return "a broker's network is blamed, but no link is slow"
	case f.Cause.Kind == BySetting && f.Culprit.Kind == OfSetting && len(slow) > 0:
		return "a setting is blamed for a resource that is slow"
	case f.Cause.Kind != LessCapacity || len(named) == 0:
		return ""
	case len(named) == 1 && len(slow) > 1 && 2*len(slow) > len(brokers):
		return "one broker is blamed for a resource that is slow on most"
	case len(slow) > 0 && !containsAny(slow, named):
		return "the resource is slow, but on another broker"
	}
	return ""
}

func TestContradictionsAreDetected(t *testing.T) {
	disk := &Cause{Kind: LessCapacity, Resource: OnDisk}
	two := &Subject{Nodes: []model.BrokerID{2}}
	for name, c := range map[string]struct {
		headline Finding
		slow     []model.BrokerID
	}{
		"all disks are slow":   {Finding{Cause: disk, About: two}, []model.BrokerID{1, 2, 3}},
		"another disk is slow": {Finding{Cause: disk, About: two}, []model.BrokerID{1}},
		"a setting": {Finding{Cause: &Cause{Kind: BySetting, Resource: OnDisk}, Culprit: Culprit{Kind: OfSetting}, About: two},
			[]model.BrokerID{2}},
		"no link is slow": {Finding{Code: CodeNetwork, Cause: &Cause{Kind: UnknownCause, Resource: OnLink}, About: two}, nil},
		"nothing is slow": {Finding{Code: CodeOverload, Cause: disk, Baselines: []Baseline{{Broker: 2, Resource: OnDisk, After: 9}}}, nil},
	} {
		e := observedCluster()
		e.carries(1, 300, 300)
		e.syncsTake(900, 30, c.slow...)
		if contradiction(Answer{Findings: []Finding{c.headline}, Breakdown: Explain(e, Scope{}).Breakdown}) == "" {
			t.Errorf("%s: no contradiction", name)
		}
	}
}

// Broker 2 happens to acknowledge last.
func TestDisksThatAreEquallySlow(t *testing.T) {
	for name, c := range map[string]struct {
		slow []model.BrokerID
		want string
	}{
		"one": {[]model.BrokerID{2}, "FOLLOWER_DISK_SLOW broker 2: capacity disk"},
		"two": {[]model.BrokerID{2, 3}, "FOLLOWER_DISK_SLOW cluster unknown: capacity disk"},
		"all": {[]model.BrokerID{1, 2, 3}, "WRITES_WAIT cluster unknown: capacity disk"},
	} {
		t.Run(name, func(t *testing.T) {
			e := observedCluster()
			e.waits(1, 2, "append")
			e.carries(2, 300, 300)
			for _, id := range c.slow {
				e.Nodes[id].Disks[0].WriteMs = 300
			}
			if a := explained(t, e, Scope{}); rootCauses(a) != c.want {
				t.Error(lines(a.Findings))
			}
		})
	}
}

func TestGrowthIsNoOverloadWithoutASlowResource(t *testing.T) {
	causeCases{
		"nothing is slow":  {func(e *Evidence) { e.roundTrips(0.3, 0.3, 0.3) }, "WRITES_WAIT cluster unknown: unknown "},
		"its link is slow": {func(e *Evidence) { e.roundTrips(300, 0.3, 300) }, "OVERLOAD client shop: demand link client shop"},
	}.check(t, func(e *Evidence) {
		e.waits(1, 2, "return")
		e.carries(2, 300, 900, clientFlow(report.Produced, "shop", 150, 450))
	})
}

func TestHotPartitionIsOmittedBesideASlowResource(t *testing.T) {
	for writeMs, reported := range map[float64]bool{0.1: true, 300: false} {
		e := observedCluster()
		e.waits(1, 2, "append")
		e.Nodes[2].Disks[0].WriteMs = writeMs
		e.Nodes[1].Traffic = []report.TopicTraffic{{Topic: "t", BytesPerSecond: 9e6, OfBusiest: 9e6}}
		list := Explain(e, Scope{}).Findings
		if slices.ContainsFunc(list, func(f Finding) bool { return f.Code == CodeHotPartition }) != reported {
			t.Errorf("writes of %v ms: %s", writeMs, lines(list))
		}
	}
}

// A producer has just started, and then broker 3 stops fetching.
func TestStalledFollowerIsNoSymptomOfLoad(t *testing.T) {
	const stalled = "REPLICAS_BEHIND broker 3: capacity timer"
	causeCases{
		"on an idle machine": {func(*Evidence) {}, stalled},
		"on a busy machine": {func(e *Evidence) {
			for _, n := range e.Nodes {
				n.CPUWait, n.Pauses = 0.9, report.Pauses{Share: 0.05, Count: 2, LongestMs: 300}
			}
		}, stalled},
		"during an earlier overload": {func(e *Evidence) { e.Held = []HeldCause{{Code: CodeOverload}} }, stalled},
		"its disk is slow":           {func(e *Evidence) { e.syncsTake(2500, 2, 3) }, "REPLICAS_BEHIND broker 3"},
	}.check(t, func(e *Evidence) {
		e.roundTrips(0.3, 0.3, 0.3)
		e.lags("t", 0, report.Follower{Broker: 3, InSync: true, Lag: 50, FetchAgeMs: 12_000,
			Causes: []replicastate.Cause{replicastate.CauseFetchStopped, replicastate.CauseProcessPaused}})
		e.Nodes[1].Unanswered = []report.Unanswered{{Request: "Produce", Count: 1, Seconds: 12}}
		e.carries(1, 0, 460, clientFlow(report.Produced, "shop", 0, 230))
	})
}
