package incident

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tidemark/internal/base/model"
	"tidemark/internal/diagnosis/explain"
	"tidemark/internal/security/mask"
)

var epoch = time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)

func second(n int) time.Time { return epoch.Add(time.Duration(n) * time.Second) }

// finding parses "CODE kind:id" and options: critical, note, risk, unknown, harm=SUBJECT, waits=RESOURCE, of=CODE, since=SECOND.
func finding(text string) explain.Finding {
	words := strings.Fields(text)
	kind, id, _ := strings.Cut(words[1], ":")
	f := explain.Finding{Code: explain.Code(words[0]), Severity: explain.Warning, Sentence: text + ".",
		Culprit: explain.Culprit{Kind: explain.CulpritKind(kind), ID: id}, About: &explain.Subject{}}
	for node := range strings.SplitSeq(id, "-") {
		if n, err := strconv.Atoi(node); err == nil {
			f.About.Nodes = append(f.About.Nodes, model.BrokerID(n))
		}
	}
	for _, option := range words[2:] {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "never":
			f.Never = true
		case "starves":
			f.Starves, f.About.ClientID = true, id
		case "risk":
			f.Risk = true
		case "harm":
			f.Harm = append(f.Harm, explain.Harm{Kind: "delay", Subject: value, Sentence: value + " waits."})
		case "unknown":
			f.Cause = &explain.Cause{Kind: explain.UnknownCause}
		case "waits":
			f.Cause = &explain.Cause{Kind: explain.LessCapacity, Resource: explain.Resource(value)}
		case "of":
			f.SymptomOf = explain.Code(value)
		case "since":
			n, _ := strconv.Atoi(value)
			f.Since = new(second(n))
		default:
			f.Severity = explain.Severity(name)
		}
	}
	return f
}

// play evaluates a story. Each step is "SECOND: FINDING, FINDING". A step may begin with "restarted" or "partial".
func play(h *History, node model.BrokerID, steps ...string) (now time.Time) {
	for _, step := range steps {
		head, list, _ := strings.Cut(step, ":")
		words := strings.Fields(head)
		n, _ := strconv.Atoi(words[len(words)-1])
		o := Observation{At: second(n), Node: node, Running: epoch.Add(-time.Hour), Partial: words[0] == "partial", Secrets: noSecrets}
		if words[0] == "restarted" {
			o.Running = o.At
		}
		for text := range strings.SplitSeq(list, ",") {
			if strings.TrimSpace(text) != "" {
				o.Findings = append(o.Findings, finding(strings.TrimSpace(text)))
			}
		}
		h.Observe(o)
		h.Next, now = Quiet, o.At
	}
	return now
}

// summary is "START-END CODE CULPRIT" for each incident, with ? at a bound and xN for episodes.
func summary(r Report) string {
	var lines []string
	mark := map[bool]string{true: "?"}
	for _, in := range r.Incidents {
		line := fmt.Sprint(in.Start.Sub(epoch).Seconds(), mark[in.StartUnobserved], "-")
		if in.End != nil {
			line += fmt.Sprint(in.End.Sub(epoch).Seconds(), mark[in.EndUnobserved])
		}
		line += fmt.Sprint(" ", in.Cause.Code, " ", in.Cause.Culprit.ID)
		if in.Episodes > 1 {
			line += fmt.Sprint(" x", in.Episodes)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "; ")
}

func reportAt(h *History, now time.Time) Report {
	return h.Report(Query{Since: epoch, Now: now, Watched: true})
}

func TestStories(t *testing.T) {
	const down2, paused, wasPaused = "BROKER_DOWN broker:2", "BROKER_PAUSED broker:2", "BROKER_DEGRADED broker:2 note"
	const disk2, disk3, group = "FOLLOWER_DISK_SLOW broker:2", "FOLLOWER_DISK_SLOW broker:3", "GROUP_STALLED group:a"
	const refuses = "BROKER_REFUSES broker:2"
	const leaderRate, followerRate = "THROTTLED setting:leader waits=throttle harm=", "THROTTLED setting:follower waits=throttle harm="
	unexplained := "UNEXPLAINED_HARM cluster:unknown critical unknown harm=orders"
	for name, tc := range map[string]struct {
		steps []string
		want  string
	}{
		"it ends at the first evaluation without it": {[]string{"10: " + down2, "20: " + down2, "22:"}, "10-22 BROKER_DOWN 2"},
		"it starts when its finding did":             {[]string{"10: " + down2 + " since=7"}, "7- BROKER_DOWN 2"},
		"a start long ago is only a bound":           {[]string{"10: " + down2 + " since=-9000"}, "10?- BROKER_DOWN 2"},
		"a start in the future is ignored":           {[]string{"10: " + down2 + " since=99"}, "10- BROKER_DOWN 2"},
		"notes, risks and standing conditions are none": {[]string{"10: LEADERS_UNEVEN broker:1 note, SESSIONS_FULL broker:1 risk, " +
			"CLOCK broker:2, MOVING broker:3"}, ""},
		"a standing condition with harm is one": {[]string{"10: CLOCK broker:2 harm=orders"}, "10- CLOCK 2"},

		"flapping is one incident": {[]string{"10: " + paused, "12:", "20: " + paused, "22:", "250: " + paused, "252:", "370:", "490:",
			"600:"}, "10-252 BROKER_PAUSED 2 x3"},
		"a recurrence after five minutes is another": {[]string{"10: " + paused, "12:", "130:", "250:", "320: " + paused + " since=10",
			"322:"}, "10-12 BROKER_PAUSED 2; 320?-322 BROKER_PAUSED 2"},
		"a link's next outage may begin with another code": {[]string{"10: BROKER_UNREACHABLE broker:2", "40:", "120: " + paused},
			"10- BROKER_UNREACHABLE 2 x2"},
		"a broker behind a broken link looks paused at first": {[]string{"10: " + paused + " critical", "14: BROKER_UNREACHABLE broker:2",
			"44:", "90: BROKER_UNREACHABLE broker:2", "124:", "170: " + paused + " critical"}, "10- BROKER_UNREACHABLE 2 x3"},
		"a long pause is the cause, although connections later time out": {[]string{"10: " + paused, "50: " + paused,
			"52: BROKER_UNREACHABLE broker:2"}, "10- BROKER_PAUSED 2"},
		"a shutdown does not take over another fault": {[]string{"10: " + paused + " harm=replicas", "12:",
			"20: BROKER_STOPPING broker:3 harm=replicas", "22: BROKER_DOWN broker:3"}, "10-12 BROKER_PAUSED 2; 20- BROKER_DOWN 3"},
		"all that a throttle holds back is one incident": {[]string{"10: MOVING broker:2 never waits=throttle",
			"90: MOVING broker:2 never waits=throttle, WRITES_WAIT setting:rate waits=throttle"}, "10- MOVING 2"},
		"a changing culprit is one incident, until it ends": {[]string{"10: " + disk2, "12: " + disk3, "14: " + disk3, "16:", "50: " +
			"FOLLOWER_DISK_SLOW broker:1"}, "10-16 FOLLOWER_DISK_SLOW 2; 50- FOLLOWER_DISK_SLOW 1"},
		"the next broker's outage is another incident": {[]string{"10: BROKER_DOWN broker:3 harm=", "20:", "40: " + down2 + " harm="},
			"10-20 BROKER_DOWN 3; 40- BROKER_DOWN 2"},
		"so it is while the first broker catches up": {[]string{"10: BROKER_DOWN broker:3 harm=",
			"20: CATCHING_UP broker:3 harm=, " + down2 + " harm=", "22: " + down2}, "10-22 BROKER_DOWN 3; 20- BROKER_DOWN 2"},
		"an unexplained finding reopens no outage": {[]string{"10: BROKER_DOWN broker:3 harm=", "20:",
			"40: REPLICAS_BEHIND broker:3 unknown harm=", "50: REPLICAS_BEHIND broker:3 waits=timer harm="},
			"10-20 BROKER_DOWN 3; 40- REPLICAS_BEHIND 3"},
		"the broker's recovery reopens its outage": {[]string{"10: " + down2, "20:", "24: CATCHING_UP broker:2", "26:"},
			"10-26 BROKER_DOWN 2 x2"},
		"the next follower's stall is another incident": {[]string{"10: REPLICAS_BEHIND broker:3 waits=timer harm=", "20:",
			"40: REPLICAS_BEHIND broker:2 unknown harm=", "50: REPLICAS_BEHIND broker:2 waits=timer harm="},
			"10-20 REPLICAS_BEHIND 3; 40- REPLICAS_BEHIND 2"},
		"so it is if the first stall stayed unexplained": {[]string{"10: WRITES_WAIT broker:3 unknown harm=", "14:",
			"40: WRITES_WAIT broker:2 unknown harm="}, "10-14 WRITES_WAIT 3; 40- WRITES_WAIT 2"},
		"the next burst of an overload may name any broker": {[]string{"10: OVERLOAD broker:3 waits=link harm=", "20:",
			"40: WRITES_WAIT broker:2 unknown harm="}, "10- OVERLOAD 3 x2"},
		"a shared symptom reopens nothing": {[]string{"10: BROKER_DOWN broker:3, CLIENT_ERRORS cluster:unknown unknown", "20:",
			"40: CLIENT_ERRORS cluster:unknown unknown", "42: " + down2}, "10-20 BROKER_DOWN 3; 40- BROKER_DOWN 2"},
		"the outage of a witness is another incident": {[]string{"10: BROKER_UNREACHABLE broker:3", "18: NETWORK network:1-3", "20:",
			"40: BROKER_UNREACHABLE broker:1 of=RACK_OFFLINE"}, "10-20 BROKER_UNREACHABLE 3; 40- BROKER_UNREACHABLE 1"},
		"each broker of a rack recovers in its incident": {[]string{"10: BROKER_UNREACHABLE broker:3, BROKER_UNREACHABLE broker:6",
			"50: BROKER_FENCED broker:3, BROKER_FENCED broker:6", "52:"}, "10-52 BROKER_UNREACHABLE 3"},
		"a suspended broker is part of its outage": {[]string{"10: BROKER_UNREACHABLE broker:1, BROKER_UNREACHABLE broker:4",
			"36: REPLICAS_BEHIND broker:4, BROKER_SUPERSEDED broker:1", "38:"}, "10-38 BROKER_UNREACHABLE 1"},
		"a later fault of a recovered broker is its own incident": {[]string{
			"10: BROKER_UNREACHABLE broker:3, BROKER_UNREACHABLE broker:6", "30: BROKER_UNREACHABLE broker:3",
			"50: BROKER_UNREACHABLE broker:3", "70: BROKER_UNREACHABLE broker:3", "90: BROKER_UNREACHABLE broker:3",
			"110: BROKER_UNREACHABLE broker:3, BROKER_SUPERSEDED broker:6"}, "10- BROKER_UNREACHABLE 3; 110- BROKER_SUPERSEDED 6"},
		"a slow recovery stays in its outage": {[]string{
			"10: BROKER_UNREACHABLE broker:3, BROKER_UNREACHABLE broker:6", "30: BROKER_UNREACHABLE broker:3, BROKER_STARTING broker:6",
			"60: BROKER_UNREACHABLE broker:3, BROKER_STARTING broker:6", "90: BROKER_UNREACHABLE broker:3, BROKER_STARTING broker:6",
			"110: BROKER_UNREACHABLE broker:3, BROKER_SUPERSEDED broker:6"}, "10- BROKER_UNREACHABLE 3"},
		"a broker recovers while one path is still broken": {[]string{"10: BROKER_UNREACHABLE broker:2",
			"30: NETWORK network:2-4, REPLICAS_BEHIND broker:2 waits=timer", "32:"}, "10-32 BROKER_UNREACHABLE 2"},
		"a node that is cut off reopens nothing": {[]string{"10: " + down2, "20:", "partial 40: " + down2},
			"10-20 BROKER_DOWN 2; 40- BROKER_DOWN 2"},
		"the same broker's outage reopens it": {[]string{"10: " + down2, "20:", "40: " + down2}, "10- BROKER_DOWN 2 x2"},
		"a cause that is confirmed later counts": {[]string{"10: REPLICAS_BEHIND broker:3 critical unknown",
			"20: REPLICAS_BEHIND broker:3 waits=timer", "22: WRITES_WAIT broker:3"}, "10- REPLICAS_BEHIND 3"},
		"a throttled catch-up is not the cause": {[]string{"10: REPLICAS_BEHIND broker:3 waits=timer",
			"20: THROTTLED setting:rate", "22:"}, "10-22 REPLICAS_BEHIND 3"},
		"a throttle explains a follower that is behind for no known reason": {[]string{"10: REPLICAS_BEHIND broker:3",
			"20: THROTTLED setting:rate", "22:"}, "10-22 THROTTLED rate"},
		"nor is it another incident while the stall ends": {[]string{"10: REPLICAS_BEHIND broker:3 waits=timer harm=",
			"50: " + followerRate + ", REPLICAS_BEHIND broker:3 waits=timer harm=", "52: " + followerRate, "54:"},
			"10-54 REPLICAS_BEHIND 3"},
		"a throttle does not prolong an outage": {[]string{"10: " + down2 + " harm=", "50: " + leaderRate + ", " + followerRate},
			"10-50 BROKER_DOWN 2; 50- THROTTLED leader"},
		"nor that of a link": {[]string{"10: BROKER_UNREACHABLE broker:2 harm=", "50: " + leaderRate},
			"10-50 BROKER_UNREACHABLE 2; 50- THROTTLED leader"},
		"a restart does not take over a throttle's incident": {[]string{"10: " + leaderRate,
			"90: BROKER_STOPPING broker:2 harm=, " + leaderRate, "92: " + down2 + " harm=, " + leaderRate, "94: " + leaderRate},
			"10- THROTTLED leader; 90-94 BROKER_DOWN 2"},
		"either throttle reopens the incident": {[]string{"10: " + leaderRate, "12:", "20: " + followerRate}, "10- THROTTLED leader x2"},
		"a cause on all brokers is a root cause": {[]string{"10: WRITES_WAIT cluster:unknown waits=disk", "12: " + disk2},
			"10- WRITES_WAIT unknown"},
		"a changing code is one incident": {[]string{"10: " + disk2, "12: NETWORK network:1-3", "14: NETWORK network:1-3"},
			"10- FOLLOWER_DISK_SLOW 2"},
		"the same harm links a client to a broker": {[]string{"10: " + disk2 + " harm=orders",
			"20: HOT_PARTITION topic:t harm=orders"}, "10- FOLLOWER_DISK_SLOW 2"},
		"another fault of the node after a minute is another incident": {[]string{"10: " + disk2, "12:", "80: " + paused},
			"10-12 FOLLOWER_DISK_SLOW 2; 80- BROKER_PAUSED 2"},

		"simultaneous problems are separate": {[]string{"10: " + down2 + ", " + group + ", " + disk3, "20: " + group + ", " + disk3,
			"30: " + disk3}, "10-20 BROKER_DOWN 2; 10-30 GROUP_STALLED a; 10- FOLLOWER_DISK_SLOW 3"},
		"two slow brokers together are one incident, and a later one another": {[]string{"10: " + disk2 + " waits=disk",
			"12: NETWORK broker:3 waits=link, " + disk2 + " waits=disk", "90: OVERLOAD topic:t waits=link, " + disk2 + " waits=disk"},
			"10- FOLLOWER_DISK_SLOW 2; 90- OVERLOAD t"},
		"a broken link needs a second sighting": {[]string{"10: NETWORK broker:2", "12:", "14:", "16:", "18:",
			"20: NETWORK broker:3", "22:", "24: NETWORK network:1-3"}, "24- NETWORK 1-3"},
		"a lasting problem does not hide a new one of its node": {[]string{"10: " + disk2, "100: DISK_FULL broker:2 critical, " + disk2},
			"10- FOLLOWER_DISK_SLOW 2; 100- DISK_FULL 2"},
		"a fault after a broker's return does not take over its incident": {[]string{"10: " + down2, "12: CATCHING_UP broker:2",
			"14: " + disk3, "16:", "30: " + paused}, "10-14 BROKER_DOWN 2; 14-16 FOLLOWER_DISK_SLOW 3; 30- BROKER_PAUSED 2"},
		"a minor cause does not resume an incident much later": {[]string{"10: " + disk2, "12: " + disk2, "14: " + disk3, "16:",
			"100: " + disk3}, "10-16 FOLLOWER_DISK_SLOW 2; 100- FOLLOWER_DISK_SLOW 3"},
		"a group's problem does not continue a broker's": {[]string{"10: " + disk2, "12: " + group},
			"10-12 FOLLOWER_DISK_SLOW 2; 12- GROUP_STALLED a"},
		"two groups are two problems": {[]string{"10: " + group + ", GROUP_STALLED group:b"}, "10- GROUP_STALLED a; 10- GROUP_STALLED b"},
		"groups that fall behind together are one": {[]string{"10: GROUP_FALLS_BEHIND group:a, GROUP_FALLS_BEHIND group:b"},
			"10- GROUP_FALLS_BEHIND a"},
		"a lost rack is one incident, and a later broker another": {[]string{"10: " + down2, "14: " + down2 + ", BROKER_DOWN broker:5",
			"90: " + down2 + ", BROKER_DOWN broker:5, BROKER_DOWN broker:7"}, "10- BROKER_DOWN 2; 90- BROKER_DOWN 7"},
		"a consequence joins its cause": {[]string{"10: " + disk2, "90: FLAPPING broker:2 critical, " + disk2},
			"10- FOLLOWER_DISK_SLOW 2"},

		"a symptom joins the finding that it names": {[]string{"10: OVERLOAD topic:t",
			"90: WRITES_WAIT broker:2 critical of=OVERLOAD, OVERLOAD topic:t"}, "10- OVERLOAD t"},
		"the recovery is not the cause": {[]string{"10: " + down2, "12: CATCHING_UP broker:2", "14: CATCHING_UP broker:2", "16:"},
			"10-16 BROKER_DOWN 2"},
		"a bad certificate after a restart continues the incident": {[]string{
			"10: " + down2 + " critical", "12: " + down2, "14: " + refuses,
			"16: " + refuses + ", CERTIFICATE_EXPIRED broker:2", "18: " + refuses, "20: " + down2, "22:"}, "10-22 BROKER_DOWN 2"},
		"one failed handshake is not the cause": {[]string{"10: " + down2, "12: " + refuses, "14:"}, "10-14 BROKER_DOWN 2"},
		"a slow restart is not the cause":       {[]string{"10: " + down2, "12: " + disk2, "14: " + disk2, "16:"}, "10-16 BROKER_DOWN 2"},
		"a broker that is slow after its return has another incident": {[]string{"10: " + down2,
			"12: CATCHING_UP broker:2, " + paused, "14: " + paused}, "10-14 BROKER_DOWN 2; 12- BROKER_PAUSED 2"},
		"any cause beats unexplained harm": {[]string{"10: " + unexplained, "12: " + unexplained, "14: CATCHING_UP broker:2",
			"16: " + unexplained}, "10- CATCHING_UP 2"},

		"a past event is recorded once": {[]string{"10: UNCLEAN_ELECTION topic:t since=8", "12: UNCLEAN_ELECTION topic:t since=8",
			"100: UNCLEAN_ELECTION topic:t since=8"}, "8-12 UNCLEAN_ELECTION t"},
		"an old event is none": {[]string{"10: RECORDS_LOST topic:t critical since=-9000"}, ""},
		"a pause counts once while it is mentioned": {[]string{"10: " + paused, "12: " + wasPaused, "20: " + wasPaused, "24:",
			"40: " + wasPaused, "42: " + wasPaused, "200:"}, "10-42 BROKER_PAUSED 2 x2"},

		"a crash of all nodes leaves the end unknown": {[]string{"10: " + disk2, "20: " + disk2, "restarted 60:"},
			"10-20? FOLLOWER_DISK_SLOW 2"},
		"a problem that survives a short restart keeps its incident": {[]string{"10: " + disk2, "restarted 60: " + disk2},
			"10- FOLLOWER_DISK_SLOW 2"},
		"after a long outage, nothing says that it lasted": {[]string{"10: " + disk2, "restarted 9000: " + disk2},
			"10-10? FOLLOWER_DISK_SLOW 2; 9000?- FOLLOWER_DISK_SLOW 2"},
		"a late evaluation does not date the end": {[]string{"10: " + disk2, "250:"}, "10-10? FOLLOWER_DISK_SLOW 2"},
		"missing reports do not date the end":     {[]string{"10: " + group, "partial 12:"}, "10-10? GROUP_STALLED a"},
		"a clock that is set back ends nothing before its start": {[]string{"30: " + disk2, "10: " + disk2, "12:"},
			"30-30 FOLLOWER_DISK_SLOW 2"},
		"a clock that jumps by years deletes nothing": {[]string{"10: " + disk2, "12:", "300000000:", "20: " + group},
			"10-12 FOLLOWER_DISK_SLOW 2; 20?- GROUP_STALLED a"},
	} {
		var h History
		now := play(&h, 1, append([]string{"0:"}, tc.steps...)...)
		if got := summary(reportAt(&h, now)); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tc.want)
		}
	}
}

func TestIncidentKeepsItsIDAndItsWorstMoment(t *testing.T) {
	var h History
	play(&h, 1, "0:", "10: BROKER_DOWN broker:2")
	id := h.Current(second(10))[0].ID
	play(&h, 1, "30: BROKER_DOWN broker:2 critical harm=orders", "50: BROKER_DOWN broker:2", "52: CATCHING_UP broker:2 harm=replicas")
	if got := h.Current(second(52)); !slices.Equal(got, []Current{{id, explain.Warning, explain.CodeBrokerDown}}) {
		t.Errorf("current: %v, want %s with the latest severity", got, id)
	}
	in := reportAt(&h, second(52)).Incidents[0]
	if in.Severity != explain.Critical || in.Cause.Severity != explain.Critical || len(in.Harm) != 2 || len(in.OtherFindings) != 1 {
		t.Errorf("%+v", in)
	}
}

func TestQuietPhaseOfFlapping(t *testing.T) {
	const paused, down = "BROKER_PAUSED broker:2", "BROKER_DOWN broker:2"
	const pause, removed = "BROKER_DEGRADED broker:2 note", "SEGMENTS_REMOVED broker:2"
	twice := []string{"0:", "10: " + paused, "12:", "20: " + paused, "22:"}
	for name, tc := range map[string]struct {
		steps []string
		at    int
		found string
		want  bool
	}{
		"after one episode":               {twice[:3], 14, "", false},
		"after two":                       {twice, 29, "", true},
		"beside the note about the pause": {twice, 24, "BROKER_DEGRADED broker:2 note", true},
		"beside another problem":          {twice, 24, "GROUP_STALLED group:a", true},
		"while the problem shows":         {twice, 30, "BROKER_DEGRADED broker:2", false},
		"after twice the quiet time":      {twice, 43, "", false},
		"after two distant episodes":      {[]string{"0:", "10: " + paused, "12:", "110: " + paused, "112:"}, 150, "", false},
		"after three distant episodes": {[]string{"0:", "10: " + paused, "12:", "110: " + paused, "112:", "210: " + paused, "212:"},
			300, "", true},
		"after two different faults": {[]string{"0:", "10: " + paused, "12:", "20: NETWORK broker:2", "22:"}, 24, "", false},
		"after two harmless pauses":  {[]string{"0:", "10: " + pause, "12:", "35: " + pause, "37:"}, 39, "", false},
		"after frequent pauses":      {[]string{"0:", "10: " + pause, "12:", "35: " + pause, "37:", "60: " + pause, "62:"}, 64, "", true},
		"after two repairs":          {[]string{"0:", "10: " + removed, "12:", "20: " + removed, "22:"}, 24, "", false},
		"after two restarts":         {[]string{"0:", "10: " + down, "12:", "20: " + down, "22:"}, 24, "", false},
		"after a steady episode":     {append(twice[:4:4], "90: "+paused, "92:"), 94, "", false},
	} {
		var h History
		play(&h, 1, tc.steps...)
		var found []explain.Finding
		if tc.found != "" {
			found = append(found, finding(tc.found))
		}
		got := h.Intermittent(&explain.Answer{Findings: found}, second(tc.at), nil)
		if len(got) > 0 != tc.want {
			t.Errorf("%s: %+v", name, got)
		}
		if tc.want && len(h.Current(second(tc.at))) != 1 {
			t.Errorf("%s: the metric has no incident", name)
		}
	}
}

func TestUnobservedPeriods(t *testing.T) {
	for name, tc := range map[string]struct {
		steps    []string
		now      int
		watched  bool
		want     string
		sentence string
	}{
		"none":                    {[]string{"0:", "120:"}, 200, true, "", "No incidents in this period."},
		"never evaluated":         {nil, 200, false, "0-200 ", "The cluster was not observed in this period."},
		"before the first":        {[]string{"50:", "120:"}, 200, true, "0-50 ", "incomplete. The cluster was not observed for 50s."},
		"a restart of all nodes":  {[]string{"0:", "60:", "restarted 70:"}, 80, true, "60-70 ", "incomplete"},
		"the evaluations stopped": {[]string{"0:", "60:"}, 80, false, "60-80 ", "incomplete"},
		"most brokers are silent": {[]string{"0:", "partial 60:", "partial 70:", "90:"}, 100, true, "60-90 ", "incomplete"},
	} {
		var h History
		play(&h, 1, tc.steps...)
		r, got := h.Report(Query{Since: epoch, Now: second(tc.now), Watched: tc.watched}), ""
		for _, p := range r.Unobserved {
			got += fmt.Sprint(p.From.Sub(epoch).Seconds(), "-", p.To.Sub(epoch).Seconds(), " ")
		}
		if got != tc.want || !strings.Contains(r.Sentence, tc.sentence) {
			t.Errorf("%s: %q, %s", name, got, r.Sentence)
		}
	}
}

func TestUnobservedPeriodsBeginAtTheClustersCreation(t *testing.T) {
	for created, want := range map[int]string{
		-100: "0-50 60-70 ",
		44:   "44-50 60-70 ",
		65:   "0-50 60-70 ", // by a clock that was ahead
		999:  "0-50 60-70 ",
	} {
		var controller, broker History
		controller.SetCreated(second(created))
		play(&broker, 1, "50:", "60:", "restarted 70:")
		broker.Merge(controller.Clone())
		broker.Merge(History{}) // of a node that does not know the time
		restarted, _, _ := Decode(nil, broker.EncodeCurrent())
		got := ""
		for _, p := range reportAt(&restarted, second(80)).Unobserved {
			got += fmt.Sprint(p.From.Sub(epoch).Seconds(), "-", p.To.Sub(epoch).Seconds(), " ")
		}
		if got != want {
			t.Errorf("created at %d: got %q, want %q", created, got, want)
		}
	}
}

func TestReportSelectsByTimeAndEndsWhatIsNotWatched(t *testing.T) {
	var h History
	play(&h, 1, "0:", "10: GROUP_STALLED group:a", "20:", "30: BROKER_DOWN broker:2", "40: BROKER_DOWN broker:2")
	if got := summary(h.Report(Query{Since: second(25), Now: second(999)})); got != "30-40? BROKER_DOWN 2" {
		t.Error(got)
	}
}

func TestLimits(t *testing.T) {
	var h History
	play(&h, 1, "0:", "10: BROKER_DOWN broker:2 critical", "12:")
	for i := range 2 * RecordsMax {
		play(&h, 1, fmt.Sprintf("%d: CLIENT_REJECTED client:c%d", 100+10*i, i), fmt.Sprintf("%d:", 102+10*i))
	}
	r := reportAt(&h, h.Latest)
	if len(r.Incidents) != RecordsMax || r.Incidents[0].Cause.Code != explain.CodeBrokerDown || len(r.Unknown) != 1 {
		t.Errorf("%d incidents, the first %s, unknown %v", len(r.Incidents), r.Incidents[0].Cause.Code, r.Unknown)
	}

	// Many large findings at once, and one that is too large.
	for round := range 30 {
		o := Observation{At: h.Latest.Add(10 * time.Minute), Secrets: noSecrets}
		for i := range 100 {
			f := finding(fmt.Sprintf("CODE_%d_%d group:g%d", round, i, i))
			f.Advice = strings.Repeat("x", findingBytesMax-1000+i%2*100_000)
			o.Findings = append(o.Findings, f)
		}
		h.Observe(o)
	}
	size, open := len(h.EncodeArchive())+len(h.EncodeCurrent()), len(h.Recent().Records)
	if size > BytesMax+BytesMax/10 || open > 2*currentMax {
		t.Errorf("%d bytes, %d recent incidents", size, open)
	}
	for i := range RecordsMax {
		f := finding(fmt.Sprintf("GROUP_STALLED group:large%d", i))
		f.Advice = strings.Repeat("x", findingBytesMax-400)
		h.Observe(Observation{At: h.Latest.Add(10 * time.Minute), Findings: []explain.Finding{f}, Secrets: noSecrets})
	}
	if len(h.Records) == RecordsMax {
		t.Errorf("the limit on bytes removed nothing: %d bytes", len(h.EncodeArchive()))
	}
}

func TestPace(t *testing.T) {
	for _, tc := range []struct {
		pace            Pace
		alert           bool
		unchanged, want time.Duration
	}{
		{Pace{Brokers: 3}, false, 0, Quiet},
		{Pace{Brokers: 3}, true, 0, 2 * time.Second},
		{Pace{Brokers: 3}, true, time.Minute, 6 * time.Second},
		{Pace{Brokers: 3}, true, time.Hour, 30 * time.Second},
		{Pace{Brokers: 60}, true, 0, 10 * time.Second},
		{Pace{Brokers: 3, Cost: time.Second}, true, time.Hour, 50 * time.Second},
	} {
		if got := tc.pace.Next(tc.alert, tc.unchanged); got != tc.want {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

func TestIncidentLearnsWhyABrokerIsDown(t *testing.T) {
	var h History
	now := play(&h, 1, "0:", "10: BROKER_DOWN broker:2 critical", "40: BROKER_DOWN broker:2 never")
	if in := reportAt(&h, now).Incidents[0]; !in.Cause.Never || in.Severity != explain.Critical {
		t.Errorf("%+v", in)
	}
}

func TestIncidentHoldsItsCauseUntilItEnds(t *testing.T) {
	var h History
	play(&h, 1, "0:", "10: OVERLOAD topic:t")
	h, _, _ = Decode(h.EncodeArchive(), h.EncodeCurrent())
	if got := h.Held(second(100)); len(got) != 1 || got[0].Ended {
		t.Errorf("after a restart: %+v", got)
	}
	play(&h, 1, "100: OVERLOAD topic:t", "110:")
	if h.Held(second(120))[0].Ended || !h.Held(second(200))[0].Ended {
		t.Error("want the cause only shortly after the end")
	}
}

func TestFullIncidentEvictsItsLeastSevereFinding(t *testing.T) {
	var h History
	play(&h, 1, "0:", "10: FOLLOWER_DISK_SLOW broker:1 note harm=t", "12: WRITES_WAIT broker:2 harm=t",
		"14: WRITES_WAIT broker:3 note harm=t", "16: WRITES_WAIT broker:4 harm=t", "18: WRITES_WAIT broker:5 harm=t",
		"20: WRITES_WAIT broker:6 harm=t", "22: WRITES_WAIT broker:7 critical harm=t", "24: WRITES_WAIT broker:8 harm=t")
	var kept []string
	for _, c := range h.Records[0].Causes {
		kept = append(kept, c.Finding.Culprit.ID)
	}
	if got := strings.Join(kept, " "); len(h.Records) != 1 || got != "1 2 4 5 6 7" {
		t.Errorf("%d incidents, and the first has the findings of brokers %s", len(h.Records), got)
	}
}

func noSecrets() []mask.Secret { return nil }
