package e2e

import (
	"errors"
	"strings"
	"testing"

	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/wait"
)

// New clusters have share groups, which 0.3 lacks.
func TestOlderControllerCannotJoinTheQuorum(t *testing.T) {
	level.Long(t)
	roles := []string{"broker,controller", "controller"}
	c := cluster.New(t, cluster.Options{Nodes: 2, Unformatted: true, Start: func(*cluster.Node) bool { return false },
		Settings: []string{"default.replication.factor=1", "min.insync.replicas=1"},
		Roles:    func(id int) string { return roles[id-1] }})
	start := func(n *cluster.Node, flag string) {
		cluster.Run(t, "", "storage", "format", "--config", n.Properties, "--cluster-id", c.ClusterID, flag)
		n.Start()
	}
	first, older := c.Node(1), c.Node(2)
	start(first, "--standalone")
	first.WaitReady()
	source := cluster.New(t, cluster.Options{Nodes: 1})
	cluster.Run(t, "", "mirrors", "create", "dr", "--source", source.Bootstrap(), "--topics", "orders", "--bootstrap-server", first.Addr())

	older.Program = cluster.BuildRelease(t, cluster.ThirdRelease)
	start(older, "--no-initial-controllers")
	rejected := func(text string) {
		t.Helper()
		wait.For(t, healed, func() error {
			out, err := cluster.TryRun(t, "", "quorum", "add", "2", "--yes", "--bootstrap-server", first.Addr())
			if err == nil {
				t.Fatalf("the older controller became a voter:\n%s", out)
			}
			if !strings.Contains(out, text) {
				return errors.New(out)
			}
			return nil
		})
	}
	rejected("controller 2 runs an older Tidemark release, which does not support share groups")
	cluster.Run(t, "", "features", "downgrade", "--feature", "share.version=0", "--yes", "--bootstrap-server", first.Addr())
	rejected("the cluster uses cluster mirrors (mirror dr)")
	cluster.Run(t, "", "mirrors", "delete", "dr", "--yes", "--bootstrap-server", first.Addr())
	cluster.Run(t, "", "quorum", "add", "2", "--yes", "--bootstrap-server", first.Addr())
	awaitVoters(t, first.Addr(), 1, 2)

	// Nothing keeps a voter from being downgraded, so explain must report it.
	restart := func(program string) {
		older.Stop()
		older.Program = program
		older.Start()
	}
	restart(cluster.Binary(t))
	wait.For(t, healed, func() error {
		_, err := cluster.TryRun(t, "", "features", "upgrade", "--feature", "share.version=1", "--bootstrap-server", first.Addr())
		return err
	})
	restart(cluster.BuildRelease(t, cluster.ThirdRelease))
	prints(t, first.Addr(), "explain", "The cluster uses share groups, but controller 2 runs an older Tidemark release")
}

func TestRemoteLogMetadataTopicRejectsCompaction(t *testing.T) {
	level.Integration(t)
	c := cluster.New(t, cluster.Options{Nodes: 1, Settings: directoryStoreSettings(t.TempDir())})
	cluster.CreateTopic(t, c.Bootstrap(), "orders", 1, 1, map[string]string{"remote.storage.enable": "true"})
	prints(t, c.Bootstrap(), "config get --topic __remote_log_metadata", "cleanup.policy")
	for _, config := range []string{"cleanup.policy=compact", "retention.ms=1000"} {
		out, err := cluster.TryRun(t, "", "config", "set", "--topic", "__remote_log_metadata", config, "--yes",
			"--bootstrap-server", c.Bootstrap())
		if err == nil || !strings.Contains(out, "must keep") {
			t.Errorf("%s: %v\n%s", config, err, out)
		}
	}
}

// Release 0.4 stores any cluster config, so it can write the mark of a future release.
func TestNodeExitsOnAnUnknownCapability(t *testing.T) {
	level.Long(t)
	const mark = "tidemark.capability.tidemark.teleportation"
	old := cluster.BuildRelease(t, cluster.FourthRelease)
	roles := []string{"broker,controller", "controller", "controller", "broker"}
	c := cluster.New(t, cluster.Options{Nodes: 4, Program: old, Roles: func(id int) string { return roles[id-1] }})
	bootstrap, upgraded := c.Node(1).Addr(), []*cluster.Node{c.Node(3), c.Node(4)}
	prints(t, bootstrap, "config set --cluster "+mark+"=teleportation", "Updated")
	for _, n := range upgraded {
		n.Expect("which this release does not support")
		n.Stop()
		n.Program = cluster.Binary(t)
		n.Start()
		err := n.Wait(2 * healed)
		if log := n.LogTail(20); err == nil || n.Running() || !strings.Contains(log, "teleportation") {
			t.Fatalf("node %d: %v\n%s", n.ID, err, log)
		}
	}

	// Their own copies of the metadata still have the mark when they start again.
	prints(t, bootstrap, "config unset --cluster --yes "+mark, "Updated")
	for _, n := range upgraded {
		n.Start()
		n.WaitReady()
	}
	c.Node(2).Stop() // the quorum now depends on node 3
	prints(t, c.Node(4).Addr(), "config set --cluster log.retention.ms=30d --yes", "Updated")
}
