package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/diagnosis/incident"
	"tidemark/internal/explain"
	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/wait"
)

// TestReadmeDemo stalls a follower of the sample load. Each try of the long level begins the stall later.
func TestReadmeDemo(t *testing.T) {
	tries := 1
	if level.IsLong() {
		tries = 20
	}
	for try := range tries {
		t.Run(fmt.Sprint(try), func(t *testing.T) { runDemo(t, int64(1+15*try*try)) })
	}
}

// runDemo stalls the follower once the first partition has that many records.
func runDemo(t *testing.T, records int64) {
	l := startLab(t, t.TempDir())
	query := func(into any, args ...string) {
		out := cluster.Run(t, "", append([]string{"explain", "-o", "json", "--bootstrap-server", l.Bootstrap}, args...)...)
		if err := json.Unmarshal([]byte(out), into); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	l.run("start-load")
	admin := kadm.NewClient(cluster.Client(t, l.Bootstrap))
	wait.Until(t, 3*healed, "the load", func() bool {
		ends, _ := admin.ListEndOffsets(t.Context(), "sample-orders") // it is repeated
		return ends["sample-orders"][0].Offset >= records
	})
	follower := fmt.Sprint(l.run("slow --follower sample-orders-0")[0])
	isStall := func(f explain.Finding) bool { return f.Code == explain.CodeReplicasBehind && f.Culprit.ID == follower }

	// From its first appearance until the follower has left the ISR, it is first and alone.
	found := false
	wait.Until(t, 3*healed, "the ISR change", func() bool {
		var a explain.Answer
		query(&a)
		problems := slices.DeleteFunc(a.Findings, func(f explain.Finding) bool { return f.Severity == explain.Note || f.SymptomOf != "" })
		if found = found || slices.ContainsFunc(problems, isStall); found && (len(problems) != 1 || !isStall(problems[0])) {
			t.Fatalf("want only the stalled broker %s: %+v", follower, problems)
		}
		return found && problems[0].Severity == explain.Warning && problems[0].Since != nil
	})

	l.run("heal --wait")
	wait.For(t, healed, func() error {
		var report incident.Report
		query(&report, "--since", "1h")
		if !slices.ContainsFunc(report.Incidents, func(in incident.Incident) bool { return isStall(in.Cause) && in.End != nil }) {
			return fmt.Errorf("no incident of the stalled broker %s has ended: %+v", follower, report.Incidents)
		}
		return nil
	})
	l.ends(syscall.SIGINT, healed)
}
