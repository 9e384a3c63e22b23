package explain

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/base/model"
	"tidemark/internal/kraft/placement"
	"tidemark/internal/telemetry/replicastate"
	"tidemark/internal/telemetry/report"
)

// alerts reports whether an answer has a finding that fires an alert or opens an incident.
func alerts(a Answer) bool {
	return slices.ContainsFunc(a.Findings, func(f Finding) bool { return f.Severity != Note || f.AffectsClients || len(f.Harm) > 0 })
}

func TestTransactionIsJudgedByItsProducer(t *testing.T) {
	for name, c := range map[string]struct {
		age, usual, decidedAgo int
		withheld               int64
		alerts, abort          bool
	}{
		"a commit every minute":        {age: 61, usual: 60},
		"a late checkpoint":            {age: 150, usual: 60},
		"the first transaction":        {age: 300},
		"an abandoned first one":       {age: 45, withheld: 900, alerts: true},
		"a first one that pauses":      {age: 30, withheld: 900},
		"one of several producers":     {age: 300, withheld: 100},
		"it always pauses that long":   {age: 61, usual: 60, withheld: 900},
		"just committed":               {age: 61, usual: 60, decidedAgo: 1},
		"the marker is stuck":          {age: 80, usual: 60, decidedAgo: 20, alerts: true},
		"the sink has crashed":         {age: 180, usual: 60, alerts: true, abort: true},
		"a fast producer has stopped":  {age: 20, usual: 1, alerts: true, abort: true},
		"no history, near the timeout": {age: 700, alerts: true},
	} {
		e := observedCluster()
		q := inquiry{Evidence: e}
		owner := &report.TxnOwner{ID: "sink", Started: q.secondsAgo(c.age), TimeoutMs: 900_000, Decided: c.decidedAgo > 0,
			Updated: q.secondsAgo(c.decidedAgo)}
		e.Transactions = []BlockingTxn{{OpenTxn: report.OpenTxn{TxnKey: report.TxnKey{Topic: "t"}, UsualSeconds: float64(c.usual),
			Lag: 1000, Withheld: c.withheld},
			TxnFacts: report.TxnFacts{Owner: owner, Groups: []string{"g"}}}}
		a := Explain(e, Scope{})
		if f := a.Findings[0]; alerts(a) != c.alerts || strings.Contains(f.Advice+f.Command, "abort") != c.abort {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

func TestTransactionWhoseCoordinatorMoves(t *testing.T) {
	for name, c := range map[string]struct {
		age, usual int
		withheld   int64
		client     string
		alerts     bool
	}{
		"old timestamps, new leader":  {age: 9000},
		"the first transaction":       {age: 300, client: "app"},
		"a commit every minute":       {age: 61, usual: 60, client: "app"},
		"an abandoned first one":      {age: 45, withheld: 900, client: "app", alerts: true},
		"a fast producer has stopped": {age: 20, usual: 1, client: "app", alerts: true},
		"near the longest timeout":    {age: 700, client: "app", alerts: true},
	} {
		e := observedCluster()
		q := inquiry{Evidence: e}
		open := report.OpenTxn{TxnKey: report.TxnKey{Topic: "t"}, Since: q.secondsAgo(c.age), UsualSeconds: float64(c.usual),
			Lag: 1000, Withheld: c.withheld, Client: c.client}
		e.Transactions = []BlockingTxn{{OpenTxn: open, TxnFacts: report.TxnFacts{Groups: []string{"g"}}}}
		if a := Explain(e, Scope{}); alerts(a) != c.alerts {
			t.Errorf("%s: %+v", name, a.Findings)
		}
	}
}

// One partition has a new leader, which knows only the timestamp of the producer's last batch.
func TestTransactionIsAgedByTheLeaderThatSawItBegin(t *testing.T) {
	for age, want := range map[int]bool{30: false, 700: true} {
		e := observedCluster()
		q := inquiry{Evidence: e}
		moved := report.OpenTxn{TxnKey: report.TxnKey{Topic: "t"}, Since: q.secondsAgo(9000), Lag: 1000}
		kept := report.OpenTxn{TxnKey: report.TxnKey{Topic: "t", Partition: 1}, Since: q.secondsAgo(age), Lag: 1000, Client: "app"}
		waiting := report.TxnFacts{Groups: []string{"g"}}
		e.Transactions = []BlockingTxn{{OpenTxn: moved, TxnFacts: waiting}, {OpenTxn: kept, TxnFacts: waiting}}
		if a := Explain(e, Scope{}); alerts(a) != want {
			t.Errorf("after %d s: %+v", age, a.Findings)
		}
	}
}

func TestQuotaIsHarmOnlyWhenItBeginsToStarve(t *testing.T) {
	for name, c := range map[string]struct {
		free, held, changedAgo int
		old                    string
		delayMs                int64
		overloadAgo, queued    int
		alerts                 bool
	}{
		"a loader at its quota":        {free: 5, held: 600},
		"set before the loader began":  {free: 5, held: 60, changedAgo: 70},
		"raised for the loader":        {free: 5, held: 600, changedAgo: 70, old: "10"},
		"lowered for the loader":       {free: 5, held: 6000, changedAgo: 70, old: "1000"},
		"set for a running client":     {free: 20, held: 10, changedAgo: 15, alerts: true},
		"set to relieve an overload":   {free: 20, held: 10, changedAgo: 15, overloadAgo: 10},
		"set well after an overload":   {free: 20, held: 10, changedAgo: 15, overloadAgo: 200, alerts: true},
		"a loader with a full buffer":  {free: 300, held: 900, queued: 400, changedAgo: 2000},
		"a first peak":                 {free: 600_000, held: 130, changedAgo: 900_000},
		"a long peak":                  {free: 600_000, held: 9000, queued: 89, changedAgo: 900_000},
		"a peak after a restart":       {free: 700, held: 130, changedAgo: 9000},
		"lowered before its peak":      {free: 3000, held: 130, changedAgo: 2000, old: "1000"},
		"records are about to expire":  {free: 3000, held: 300, queued: 90, changedAgo: 9000, alerts: true},
		"raised too little":            {free: 3000, held: 300, queued: 90, changedAgo: 30, old: "99", alerts: true},
		"an overload stays relieved":   {free: 3000, held: 130, changedAgo: 135, overloadAgo: 130},
		"a loader with large requests": {free: 3000, held: 600, delayMs: 12_000},
		"requests time out":            {held: 6000, delayMs: 40_000, alerts: true},
	} {
		e := observedCluster()
		e.Nodes[1].ThrottledClients = []report.ThrottledClient{{Client: "app", ClientID: "app", Quota: "producer_byte_rate", Share: 0.9,
			DelayMs: cmp.Or(c.delayMs, 2000),
			History: &report.ThrottleHistory{FreeSeconds: c.free, HeldSeconds: c.held, QueuedSeconds: c.queued}}}
		e.Others = []Change{{Kind: report.QuotaChanged, Setting: "producer_byte_rate", ClientID: "app", Old: c.old, New: "100",
			At: (&inquiry{Evidence: e}).secondsAgo(c.changedAgo)}}
		if c.overloadAgo > 0 {
			e.Held = []HeldCause{{Code: CodeOverload, Seen: (&inquiry{Evidence: e}).secondsAgo(c.overloadAgo)}}
		}
		if a := Explain(e, Scope{}); len(a.Findings) != 1 || alerts(a) != c.alerts {
			t.Errorf("%s: %+v", name, a.Findings)
		}
	}
}

func TestStarvationEndsOnlyByEvidence(t *testing.T) {
	changedTo := func(limit string) func(*Evidence) {
		return func(e *Evidence) {
			e.Others = []Change{{Kind: report.QuotaChanged, Setting: "producer_byte_rate", ClientID: "app", At: e.At,
				Old: "100", New: limit}}
		}
	}
	for name, c := range map[string]struct {
		state  func(*Evidence)
		alerts bool
	}{
		"a day later":          {func(*Evidence) {}, true},
		"after a restart":      {func(e *Evidence) { e.Nodes[1].ThrottledClients[0].History.HeldSeconds = 5 }, true},
		"the quota is lowered": {changedTo("50"), true},
		"the quota is raised":  {changedTo("101"), false},
		"raised long before":   {func(e *Evidence) { changedTo("101")(e); e.Others[0].At = e.At.Add(-time.Hour) }, true},
		"another client":       {func(e *Evidence) { e.Held[0].ClientID = "other" }, false},
		"it hardly waits":      {func(e *Evidence) { e.Nodes[1].ThrottledClients[0].Share = 0.01 }, false},
		"its next run":         {func(e *Evidence) { e.Held[0].Ended = true }, false},
	} {
		e := observedCluster()
		e.Held = []HeldCause{{Code: CodeClientThrottled, Seen: e.At, Quota: "producer_byte_rate", ClientID: "app"}}
		e.Nodes[1].ThrottledClients = []report.ThrottledClient{{Client: "app", ClientID: "app", Quota: "producer_byte_rate",
			Share: 0.9, DelayMs: 2000, History: &report.ThrottleHistory{HeldSeconds: 86_400}}}
		c.state(e)
		if a := Explain(e, Scope{}); alerts(a) != c.alerts || a.Findings[0].Starves != c.alerts {
			t.Errorf("%s: %+v", name, a.Findings)
		}
	}
}

func TestRetriesOfAStarvedProducerBelongToItsQuota(t *testing.T) {
	for _, c := range []struct {
		client   string
		delayMs  int64
		findings int
	}{{"app", 26_000, 1}, {"app", 200, 4}, {"other", 26_000, 4}} {
		e := observedCluster()
		for _, name := range []string{"OUT_OF_ORDER_SEQUENCE_NUMBER", "NOT_LEADER_OR_FOLLOWER", "INVALID_PRODUCER_EPOCH"} {
			e.fails(1, "Produce", name, "t", 12)
		}
		e.Nodes[1].ThrottledClients = []report.ThrottledClient{{Client: c.client, ClientID: c.client, DelayMs: c.delayMs}}
		if a := Explain(e, Scope{}); len(a.Findings) != c.findings || !alerts(a) {
			t.Errorf("%+v: %s", c, lines(a.Findings))
		}
	}
}

func TestExpiredBatchesBelongToTheQuota(t *testing.T) {
	for name, c := range map[string]struct {
		throttled string // client ID, or "" for a user
		cause     report.CauseKind
		seconds   float64
		harms     Code
	}{
		"one expired batch":      {"app", report.EmptyRecords, 0, CodeClientThrottled},
		"many":                   {"app", report.EmptyRecords, 20, CodeClientThrottled},
		"an invalid record":      {"app", report.OtherCause, 0, CodeClientRejected},
		"one of another client":  {"other", report.EmptyRecords, 0, ""},
		"one of an unknown user": {"", report.EmptyRecords, 0, ""},
		"many of another client": {"other", report.EmptyRecords, 20, CodeClientRejected},
	} {
		e := observedCluster()
		e.fails(1, "Produce", "INVALID_RECORD", "t", c.seconds).Cause.Kind = c.cause
		e.Nodes[1].ThrottledClients = []report.ThrottledClient{{User: "etl", ClientID: c.throttled, Quota: "producer_byte_rate",
			Share: 0.9, DelayMs: 2000, History: &report.ThrottleHistory{}}}
		var harms Code
		for _, f := range Explain(e, Scope{}).Findings {
			if f.AffectsClients {
				harms += f.Code
			}
		}
		if harms != c.harms {
			t.Errorf("%s: %q affects clients, want %q", name, harms, c.harms)
		}
	}
}

func TestGroupIsJudgedByItsRhythm(t *testing.T) {
	for name, c := range map[string]struct {
		waited, interval, transactions float64
		fetches, alerts                bool
	}{
		"a commit every five minutes":       {waited: 310, interval: 300, fetches: true},
		"before its second commit":          {waited: 310, fetches: true},
		"it misses a commit":                {waited: 610, interval: 300, fetches: true},
		"it misses three":                   {waited: 910, interval: 300, fetches: true, alerts: true},
		"it polls every five minutes":       {waited: 310, interval: 300},
		"it has stopped fetching":           {waited: 460, interval: 300, alerts: true},
		"one commit, and no fetch":          {waited: 110, alerts: true},
		"it fetches, and stops committing":  {waited: 20, interval: 5, fetches: true, alerts: true},
		"a long transaction has just ended": {waited: 65, interval: 5, transactions: 60, fetches: true},
		"it stays behind that transaction":  {waited: 90, interval: 5, transactions: 60, alerts: true},
	} {
		e := observedCluster()
		e.Nodes[2].Stalled = []report.StalledGroup{{Group: "g", Topic: "t", Client: "c", Family: 7, Seconds: c.waited,
			CommitSeconds: c.interval, Lag: 900}}
		e.Nodes[1].LongCommits = []report.LongCommit{{Topic: "t", Seconds: c.transactions}}
		if c.fetches {
			e.Nodes[1].Fetchers = []uint32{7}
		}
		if a := Explain(e, Scope{}); alerts(a) != c.alerts {
			t.Errorf("%s: %+v", name, a.Findings)
		}
	}
}

func TestGroupThatReadsToTheEndNeedsNoCommits(t *testing.T) {
	for name, c := range map[string]struct {
		committedAgo, grewAgo float64
		caughtUp              map[uint32]int
		alerts                bool
	}{
		"it keeps its position elsewhere": {65, 5, map[uint32]int{7: 3}, false},
		"on a sparse topic":               {65, 40, map[uint32]int{7: 45}, false},
		"it hangs on the last burst":      {65, 60, map[uint32]int{7: 62}, true},
		"it leaves new records unread":    {65, 5, map[uint32]int{7: 55}, true},
		"it commits other partitions":     {12, 5, map[uint32]int{7: 3}, true},
		"another consumer reads":          {65, 5, map[uint32]int{8: 3}, true},
	} {
		e := observedCluster()
		e.stallsOn(1)
		g := &e.Nodes[2].Stalled[0]
		g.Reader, g.CommittedAgo, g.GrewAgo, e.Nodes[1].CaughtUp = 7, c.committedAgo, c.grewAgo, c.caughtUp
		if a := Explain(e, Scope{}); len(a.Findings) != 1 || alerts(a) != c.alerts {
			t.Errorf("%s: %+v", name, a.Findings)
		}
	}
}

func TestSelfAssignedConsumerMissesAddedPartitions(t *testing.T) {
	for topic, want := range map[string]bool{"t": true, "other": false} {
		e := observedCluster()
		e.Nodes[2].Backlogs = []report.Backlog{{Kind: report.UnassignedBacklog, Group: "g", Topic: "t", Grown: 50, Seconds: 40}}
		e.Others = []Change{{Kind: report.PartitionsAdded, Of: OfTopicNamed(topic), At: e.At.Add(-time.Minute)}}
		if a := Explain(e, Scope{}); len(a.Findings) != 1 || alerts(a) != want || a.Findings[0].Risk == want {
			t.Errorf("partitions were added to %s: %+v", topic, a.Findings)
		}
	}
}

func TestMaintenanceIsNoIncident(t *testing.T) {
	down := func(more func(*Evidence)) func(*Evidence) {
		return func(e *Evidence) {
			e.link(anyNode, 3, "", func(l *report.Link) { l.Contact = report.Gone })
			e.leaves(3, report.Gone)
			more(e)
		}
	}
	for name, c := range map[string]struct {
		state   func(*Evidence)
		planned bool
	}{
		"it is down":     {down(func(*Evidence) {}), true},
		"it is stopping": {func(e *Evidence) { e.Image.Brokers[3].InControlledShutdown = true }, true},
		"it catches up":  {func(e *Evidence) { e.copiesTo(3, 900, 10, replicastate.CauseBacklog) }, true},
		"on a full link": {func(e *Evidence) { e.copiesTo(3, 900, 10, replicastate.CauseNetwork, replicastate.CauseLogLost) }, true},
		"it never does":  {func(e *Evidence) { e.copiesTo(3, 10, 900, replicastate.CauseBacklog) }, false},
		"it overruns":    {down(func(e *Evidence) { e.Away[3] = e.At.Add(-maintenanceMax) }), false},
		"writes fail":    {down(func(e *Evidence) { e.set("t", "min.insync.replicas", "3") }), false},
		"it has crashed": {down(func(e *Evidence) { e.Nodes[1].Exits = []report.Exit{{Node: 3, Epoch: 7, At: e.At}} }), false},
	} {
		e := observedCluster()
		e.Image.Configs.Set(placement.Resource, map[string]string{placement.MaintenanceKey(3): "true"})
		e.Changes = []Change{{At: e.At.Add(-2 * time.Minute), Of: OfAllBrokers, Setting: placement.MaintenanceKey(3)}}
		c.state(e)
		a := Explain(e, Scope{})
		if alerts(a) == c.planned || a.Findings[0].Planned != c.planned || a.Healthy || !strings.Contains(a.Sentence, "maintenance") {
			t.Errorf("%s: %s\n%s", name, a.Sentence, lines(a.Findings))
		}
	}
}

func TestTruncationAfterAnElectionIsNoIncident(t *testing.T) {
	for _, inSync := range []bool{true, false} {
		e := observedCluster()
		e.lags("t", 0, report.Follower{Broker: 2, InSync: inSync, Causes: []replicastate.Cause{replicastate.CauseDivergedTruncating}})
		if a := Explain(e, Scope{}); len(a.Findings) != 1 || alerts(a) == inSync {
			t.Errorf("in sync: %t: %s", inSync, lines(a.Findings))
		}
	}
}

func TestReportFromBeforeAJoinIsNoIncident(t *testing.T) {
	for name, c := range map[string]struct {
		reported model.PartitionEpoch
		isr      []model.BrokerID
		want     bool
	}{
		"it has joined since":     {4, []model.BrokerID{1, 2, 3}, false},
		"it is still out of sync": {4, []model.BrokerID{1, 2}, true},
		"the metadata is late":    {6, []model.BrokerID{1, 2, 3}, true},
		"an earlier release":      {0, []model.BrokerID{1, 2, 3}, true},
	} {
		e := observedCluster()
		e.lags("t", 0, report.Follower{Broker: 3, Causes: []replicastate.Cause{replicastate.CauseSlowerThanLeader}})
		p := part(e, "t", 0)
		p.ISR, p.PartitionEpoch, e.Nodes[1].Behind[0].PartitionEpoch = c.isr, 5, c.reported
		if a := Explain(e, Scope{}); alerts(a) != c.want {
			t.Errorf("%s: %s", name, lines(a.Findings))
		}
	}
}

func TestTransactionsAtADistanceAreNoIncident(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip, fastest, baseline, p99 float64
		want                              bool
	}{
		"six round trips":          {20, 20, 20, 123, false},
		"a report from 0.6":        {20, 0, 20, 123, false},
		"a baseline from acks=1":   {20, 20, 3, 147, false},
		"twelve round trips":       {20, 20, 20, 240, true},
		"a local cluster":          {0.2, 0.3, 20, 123, true},
		"the link has become slow": {20, 0.3, 2, 123, true},
		"a busy peer":              {0.2, 20, 2, 123, true},
	} {
		e := observedCluster()
		e.link(2, anyNode, "", func(l *report.Link) { l.RTTMs, l.FastestMs = c.roundTrip, c.fastest })
		e.Nodes[2].Latencies = []report.Latency{{Request: "Produce", Count: 100, P99Ms: c.p99, SustainedMs: c.p99, BaselineMs: c.baseline}}
		if a := Explain(e, Scope{}); alerts(a) != c.want {
			t.Errorf("%s: %s", name, lines(a.Findings))
		}
	}
}

func TestSlowReadsOfOnePartitionAreNoSlowNetwork(t *testing.T) {
	e := observedCluster()
	e.addTopic("cold", []model.BrokerID{1, 2, 3})
	e.slowLinkOfLeader()
	e.lags("t", 0, report.Follower{Broker: 2, InSync: true, Causes: []replicastate.Cause{replicastate.CauseNetwork}})
	reads := []replicastate.Cause{replicastate.CauseSlowLeaderRead}
	e.Nodes[1].Behind = append(e.Nodes[1].Behind,
		report.Behind{Topic: "cold", Followers: []report.Follower{{Broker: 2, Causes: reads}, {Broker: 3, Causes: reads}}})
	if a := Explain(e, Scope{}); len(a.Findings) != 1 || a.Findings[0].Code != CodeLeaderDisk || !a.Findings[0].AffectsClients {
		t.Error(lines(a.Findings))
	}
	e.waits(1, 2, "left")
	if a := Explain(e, Scope{}); len(a.Findings) != 1 || a.Findings[0].Code != CodeLeaderDisk {
		t.Errorf("the slow reads also explain the wait for the ISR shrink: %s", lines(a.Findings))
	}
	e.waits(1, 3, "append")
	if got := lines(Explain(e, Scope{}).Findings); !strings.Contains(got, "for broker 3 to append") {
		t.Errorf("the follower's disk is slow too: %s", got)
	}
}

func TestElectionAmongUnknownVotersIsNoIncident(t *testing.T) {
	for _, leaderless := range []time.Duration{time.Second, ElectionTime} {
		e := observedCluster()
		e.Image.Voters, e.Image.Features = nil, map[string]int16{"metadata.version": 21}
		e.Quorum.Leader, e.Quorum.Since = model.NoBroker, e.At.Add(-leaderless)
		if a := Explain(e, Scope{}); alerts(a) != (leaderless == ElectionTime) {
			t.Errorf("after %v: %s", leaderless, lines(a.Findings))
		}
	}
}

func TestRestartOfAControllerWithoutAReportIsNoBrokenLink(t *testing.T) {
	for _, failingMs := range []float64{500, persistentMs} {
		e := observedCluster()
		e.Nodes[1].Links = append(e.Nodes[1].Links, report.Link{From: 1, To: 9, Role: report.AsController, Contact: report.Answers})
		e.Nodes[2].Links = append(e.Nodes[2].Links,
			report.Link{From: 2, To: 9, Role: report.AsController, Contact: report.Gone, FailingMs: failingMs})
		if a := Explain(e, Scope{}); alerts(a) != (failingMs == persistentMs) {
			t.Errorf("after %v ms: %s", failingMs, lines(a.Findings))
		}
	}
}

func TestRedirectsAfterPlannedMovesAreNoHarm(t *testing.T) {
	for _, c := range []struct {
		active int
		ago    time.Duration
		alerts bool
	}{{4, 5 * time.Second, false}, {15, 5 * time.Second, true}, {4, time.Minute, true}} {
		e := observedCluster()
		e.fails(3, "Produce", "NOT_LEADER_OR_FOLLOWER", "t", 45).Active = c.active
		e.Changes = []Change{{At: e.At.Add(-c.ago), Of: OfAllBrokers, Setting: placement.MaintenanceKey(3)}}
		if a := Explain(e, Scope{}); alerts(a) != c.alerts {
			t.Errorf("%+v: %s", c, a.Sentence)
		}
		e.Changes, e.Others = nil, []Change{{At: e.At.Add(-c.ago), Of: OfTopicNamed("t"), Kind: report.ReassignmentStarted}}
		if a := Explain(e, Scope{}); alerts(a) != c.alerts {
			t.Errorf("%+v, after a reassignment: %s", c, a.Sentence)
		}
	}
}

func TestSlowProducerHasTimeToFindNewLeaders(t *testing.T) {
	for _, c := range []struct {
		active  int
		seconds float64
		alerts  bool
	}{{4, 8, false}, {4, 29, false}, {4, 30, true}, {10, 9, true}} {
		e := observedCluster()
		e.fails(3, "Produce", "NOT_LEADER_OR_FOLLOWER", "t", c.seconds).Active = c.active
		if a := Explain(e, Scope{}); alerts(a) != c.alerts {
			t.Errorf("%+v: %s", c, a.Sentence)
		}
		e.leaves(2, report.Answers)
		e.Image.Brokers[2].InControlledShutdown = true
		if f := Explain(e, Scope{}).Findings[0]; f.Code != CodeBrokerStopping || f.AffectsClients != c.alerts {
			t.Errorf("%+v during a graceful shutdown: %s", c, f.Sentence)
		}
	}
}

func TestMembersHaveTimeToFindAddedPartitions(t *testing.T) {
	for ago, want := range map[time.Duration]bool{4 * time.Minute: false, 7 * time.Minute: true} {
		e := observedCluster()
		e.Nodes[2].Backlogs = []report.Backlog{{Kind: report.UnconsumedBacklog, Group: "g", Topic: "t", Grown: 50, Seconds: 40}}
		e.Others = []Change{{Kind: report.PartitionsAdded, Of: OfTopicNamed("t"), At: e.At.Add(-ago)}}
		if a := Explain(e, Scope{}); len(a.Findings) != 1 || alerts(a) != want {
			t.Errorf("after %s: %+v", ago, a.Findings)
		}
	}
}
