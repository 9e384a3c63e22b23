package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/api/apitest"
	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/wait"
)

// Node 2 runs release 0.5 and receives folded records. Then 0.5 opens the files that node 1 has compacted.
func TestFoldedAuditRecordsAndRelease05(t *testing.T) {
	level.Long(t)
	previous := cluster.BuildRelease(t, cluster.FifthRelease)
	c := cluster.New(t, cluster.Options{Nodes: 2, Program: previous,
		Roles: func(id int) string { return map[int]string{1: "broker,controller", 2: "broker"}[id] }})
	n, old := c.Node(1), c.Node(2)
	restart := func(program string) {
		n.Stop()
		n.Program = program
		n.Start()
		n.WaitReady()
	}
	want := func(on *cluster.Node, flags string, counts map[string]int) {
		t.Helper()
		wait.For(t, healed, func() error {
			out, err := cluster.TryRun(t, "", strings.Fields("events --http "+on.URL("")+" "+flags)...)
			for text, count := range counts {
				if err != nil || strings.Count(out, text) != count {
					return fmt.Errorf("want %q %d times (%v):\n%.3000s", text, count, err, out)
				}
			}
			return nil
		})
	}
	cluster.CreateAssigned(t, old.Addr(), "orders", 2)
	restart(cluster.Binary(t))
	conn := apitest.Dial(t, n.Addr())
	set := func(kind kmsg.ConfigResourceType, resource, value string, names ...string) {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
		for _, name := range names {
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		apitest.Ask[*kmsg.IncrementalAlterConfigsResponse](t, conn,
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}, 1)
	}
	set(kmsg.ConfigResourceTypeBrokerLogger, "1", "WARN", "root")
	for range 5 {
		set(kmsg.ConfigResourceTypeTopic, "orders", "987654321", "retention.ms")
	}
	want(n, "--audit", map[string]int{"987654321": 1, "5 times since": 1, "CreateTopics": 1})
	wait.Until(t, healed, "the copy and the log lines", func() bool {
		log := n.LogTail(1000)
		return strings.Contains(auditFiles(old), "987654321") && strings.Contains(log, "set root=WARN") &&
			strings.Count(log, "set retention.ms=987654321") == 5
	})
	for _, on := range []*cluster.Node{n, old} {
		want(on, "--principal User:ANONYMOUS --operation CreateTopics", map[string]int{"CreateTopics": 1, "987654321": 0})
		want(on, "--principal alice", map[string]int{"succeeded": 0})
	}

	var unknown []string // 140 records, which fill the file of rejected requests
	for i := range 140 * 16 {
		unknown = append(unknown, fmt.Sprintf("%0250d", i))
	}
	set(kmsg.ConfigResourceTypeTopic, "orders", "1", unknown...)
	wait.Until(t, healed, "the compaction", func() bool {
		stored := auditFiles(n)
		return strings.Contains(stored, `[{"at":`) && strings.Contains(stored, unknown[len(unknown)-1])
	})
	restart(previous)
	// The record with name 1600 is in the compacted file, and among the newest, which a query returns.
	want(n, "--audit", map[string]int{"set root=WARN": 1, unknown[1600]: 1, "rejected operations on node 1 before": 1, " by  ": 0})
	want(n, "--audit --topic other", map[string]int{"rejected operations on node 1 before": 1})
	wantPrinted(t, n, "events --audit", "set retention.ms=987654321")
}
