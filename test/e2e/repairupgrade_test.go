package e2e

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/wait"
)

// Node 1 is the only controller, and node 2 runs the other release. It repairs itself from node 1, and then is its source.
func TestRepairBesideAnEarlierRelease(t *testing.T) {
	level.Integration(t)
	old, current := cluster.BuildRelease(t, cluster.OlderIfLong(cluster.FifthRelease)), cluster.Binary(t)
	for name, programs := range map[string][]string{"old controller": {old, current}, "old broker": {current, old}} {
		t.Run(name, func(t *testing.T) {
			c := cluster.New(t, cluster.Options{Nodes: 2, Program: old,
				Settings: []string{"tidemark.scrub.bytes.per.second=1073741824"},
				Roles:    func(id int) string { return []string{"broker,controller", "broker"}[id-1] },
				Start:    func(n *cluster.Node) bool { n.Program = programs[n.ID-1]; return true }})
			cluster.CreateTopic(t, c.Bootstrap(), "orders", 1, 2,
				map[string]string{"segment.bytes": "1048576", "min.insync.replicas": "1"})
			values := produceLarge(t, c)
			good := rawLog(t, c.LeaderNode("orders", 0))
			for _, n := range []*cluster.Node{c.Node(2), c.Node(1)} {
				rotAndAwaitRepair(t, c, n)
				if !bytes.Equal(rawLog(t, n), good) {
					t.Errorf("the replica of node %d differs\n%s", n.ID, n.LogTail(30))
				}
				if n.Program == current {
					has(t, n.LogTail(2000), `WARN.*replica damaged`)
				}
			}
			readBack(t, c, values)
		})
	}
}

// A throttle stops the refetch of release 0.6 after it has truncated the log.
func TestUpgradeFinishesATruncatingRepair(t *testing.T) {
	level.Integration(t)
	c := cluster.New(t, cluster.Options{Nodes: 2, Program: cluster.BuildRelease(t, cluster.SixthRelease),
		Settings: []string{"tidemark.scrub.bytes.per.second=1073741824", "replication.quota.window.num=600"},
		Roles:    func(id int) string { return []string{"broker,controller", "broker"}[id-1] }})
	admin, n := kadm.NewClient(cluster.Client(t, c.Node(1).Addr())), c.Node(2)
	setRate := func(bytesPerSecond string) {
		rate := []kadm.AlterConfig{{Name: "leader.replication.throttled.rate", Value: &bytesPerSecond}}
		if _, err := admin.AlterBrokerConfigs(t.Context(), rate, 1); err != nil {
			t.Fatal(err)
		}
	}
	setRate("1")
	cluster.CreateTopic(t, c.Bootstrap(), "orders", 1, 2,
		map[string]string{"segment.bytes": "1048576", "min.insync.replicas": "1", "leader.replication.throttled.replicas": "*"})
	values := produceLarge(t, c)
	good := rawLog(t, c.Node(1))
	setAside := func(pattern string) bool {
		names, _ := filepath.Glob(filepath.Join(n.Dir, "orders-0", "before-repair-*", pattern))
		return names != nil
	}
	rot(t, n)
	wait.Until(t, healed, "the log is truncated", func() bool { return setAside("*.log") })
	n.Stop()
	if len(rawLog(t, n)) >= len(good) {
		t.Fatal("the repair has finished before the upgrade")
	}
	n.Program = cluster.Binary(t)
	n.Start()
	setRate("1000000000")
	cluster.WaitISR(t, c.Node(1).Addr(), "orders", 2, healed)
	wait.Until(t, healed, "the log is complete, and no old segment is left", func() bool {
		return bytes.Equal(rawLog(t, n), good) && !setAside("")
	})
	readBack(t, c, values)
}
