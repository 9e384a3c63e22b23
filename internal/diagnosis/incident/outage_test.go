package incident

import (
	"strings"
	"testing"

	"tidemark/internal/explain"
	"tidemark/internal/metadata"
)

const unreachable = "BROKER_UNREACHABLE broker:2 critical harm=orders"

func TestFirstOutageOfALinkLeavesANote(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []string
		want  bool
	}{
		"it has just ended":          {[]string{"10: " + unreachable, "45:", "70:"}, true},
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
