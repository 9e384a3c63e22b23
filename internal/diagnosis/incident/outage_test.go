package incident

import (
	"strings"
	"testing"

	"tidemark/internal/diagnosis/explain"
	"tidemark/internal/kraft/metadata"
)

const unreachable = "BROKER_UNREACHABLE broker:2 critical harm=orders"

func TestFirstOutageOfALinkLeavesANote(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []string
		want  bool
	}{
		"it has just ended":          {[]string{"10: " + unreachable, "45:", "70:"}, true},
		"it looked like a pause":     {[]string{"10: BROKER_PAUSED broker:2", "14: " + unreachable, "45:", "70:"}, true},
		"over a minute ago":          {[]string{"10: " + unreachable, "45:", "110:"}, false},
		"a few lost probes":          {[]string{"10: " + unreachable, "14:"}, false},
		"a long outage was repaired": {[]string{"10: " + unreachable, "100: " + unreachable, "102:"}, false},
		"the host rebooted":          {[]string{"10: " + unreachable, "40: BROKER_STARTING broker:2", "45:"}, false},
		"a pod was replaced":         {[]string{"6: BROKER_STOPPING broker:2", "8:", "10: " + unreachable, "45:"}, false},
		"another fault":              {[]string{"10: DISK_FULL broker:2", "45:"}, false},
	} {
		var h History
		now := play(&h, 1, append([]string{"0:"}, tc.steps...)...)
		a := explain.Answer{Healthy: true}
		a.AddIntermittent(h.Intermittent(&a, now, nil), explain.Scope{}, metadata.Empty())
		if len(a.Findings) == 1 != tc.want || strings.Contains(a.Sentence, "outage") != tc.want || !a.Healthy || h.Ongoing(now) {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

func TestNodeThatWasCutOffDoesNotReopenTheIncident(t *testing.T) {
	const isolated = "NODE_ISOLATED broker:2"
	var majority, cutOff History
	play(&majority, 1, "0:", "10: "+unreachable, "40: "+unreachable, "44:")
	play(&cutOff, 2, "0:", "partial 12: "+isolated, "partial 42: "+isolated)
	cutOff.Merge(majority.Clone())
	majority.Merge(cutOff.Clone())
	if got := summary(reportAt(&majority, second(50))); got != "10-44 BROKER_UNREACHABLE 2" {
		t.Error(got)
	}
}

func TestRecoveryThatTheReturningNodeSeesJoinsItsOutage(t *testing.T) {
	var majority, returned History
	play(&majority, 1, "0:", "10: "+unreachable, "50: "+unreachable, "52:")
	play(&returned, 2, "51: BROKER_FENCED broker:2", "53:")
	majority.Merge(returned.Clone())
	if got := summary(reportAt(&majority, second(60))); got != "10-53 BROKER_UNREACHABLE 2" {
		t.Error(got)
	}
}

func TestLinkThatRecoversLastJoinsTheOutage(t *testing.T) {
	const behind = "REPLICAS_BEHIND cluster:unknown waits=link"
	for want, steps := range map[string][]string{
		"10-36 BROKER_UNREACHABLE 2":                                {"32: " + behind, "34: " + behind, "36:"},
		"10-32 BROKER_UNREACHABLE 2; 50-54 REPLICAS_BEHIND unknown": {"32:", "50: " + behind, "52: " + behind, "54:"},
	} {
		var h History
		play(&h, 1, append([]string{"0:", "10: " + unreachable, "30: " + unreachable}, steps...)...)
		if got := summary(reportAt(&h, second(60))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLinkThatRecoversLastJoinsTheOutageOfARack(t *testing.T) {
	const rack, behind = "RACK_OFFLINE rack:a critical", "REPLICAS_BEHIND cluster:unknown waits=link"
	for want, broker := range map[string]string{
		"10-34 RACK_OFFLINE a":                                unreachable,
		"10-32 RACK_OFFLINE a; 32-34 REPLICAS_BEHIND unknown": "BROKER_DOWN broker:2",
	} {
		var h History
		outage := rack + ", " + broker + " of=RACK_OFFLINE"
		play(&h, 1, "0:", "10: "+outage, "30: "+outage, "32: "+behind, "34:")
		if got := summary(reportAt(&h, second(60))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSlowLinkDuringAnOutageIsAnIncidentOfItsOwn(t *testing.T) {
	const both = unreachable + ", REPLICAS_BEHIND cluster:unknown waits=link"
	var h History
	play(&h, 1, "0:", "10: "+unreachable, "30: "+unreachable, "50: "+both, "52: "+both, "54: "+unreachable, "56:")
	if got := summary(reportAt(&h, second(60))); got != "10-56 BROKER_UNREACHABLE 2; 50-54 REPLICAS_BEHIND unknown" {
		t.Error(got)
	}
}

// The node stops before it has stored the incident, and restarts with the metadata of its shutdown.
func TestReturningNodeJoinsTheOutageThatItOpened(t *testing.T) {
	const stopping, down = "BROKER_STOPPING broker:1", "BROKER_DOWN broker:1"
	var majority, returned History
	play(&majority, 1, "0:", "8: "+stopping, "10: "+stopping)
	play(&majority, 2, "12: "+down, "30: "+down, "50: "+down, "52:")
	play(&returned, 1, "restarted 51: "+stopping, "53:")
	returned.Merge(majority.Clone())
	majority.Merge(returned.Clone())
	for _, h := range []*History{&returned, &majority} {
		if got := summary(reportAt(h, second(60))); got != "8-53 BROKER_DOWN 1" {
			t.Error(got)
		}
	}
}

// Broker 2 is cut off again, so it finds broker 1 unresponsive. Broker 1 shuts down just after the link has returned.
func TestShutdownIsNoRecoveryFromARefutedOutage(t *testing.T) {
	const isolated = "NODE_ISOLATED broker:2"
	var majority, cutOff History
	play(&majority, 1, "0:", "10: "+unreachable, "40:", "90: "+unreachable, "128:", "130: BROKER_STOPPING broker:1")
	play(&cutOff, 2, "0:", "partial 92: BROKER_PAUSED broker:1", "partial 96: "+isolated, "partial 127: "+isolated)
	majority.Merge(cutOff.Clone())
	if got := summary(reportAt(&majority, second(130))); got != "10- BROKER_UNREACHABLE 2 x2; 130- BROKER_STOPPING 1" {
		t.Error(got)
	}
}
