package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"tidemark/internal/metadata"
	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/wait"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The last release without transactions and KIP-848 groups.
const releaseWithoutCoordinators = cluster.SecondRelease

// Follows docs/operations/upgrade.md: upgrade, enable, disable, downgrade and upgrade again.
func TestEnablingTransactionsAfterAnUpgrade(t *testing.T) {
	level.Long(t)
	old, current := cluster.BuildRelease(t, releaseWithoutCoordinators), cluster.Binary(t)
	roles := map[int]string{1: "broker,controller", 2: "broker"}
	c := cluster.New(t, cluster.Options{Nodes: 2, Program: old, Roles: func(id int) string { return roles[id] },
		Settings: []string{"transaction.state.log.num.partitions=2"}})
	first, second, all := c.Node(1), c.Node(2), c.Bootstrap()
	cluster.CreateTopic(t, all, "orders", 2, 2, nil)
	replace := func(n *cluster.Node, program string) {
		if n.Running() {
			n.Stop()
		}
		n.Program = program
		n.Start()
		n.WaitReady()
		cluster.WaitISR(t, all, "orders", 2, healed)
	}
	features := func(command string) (string, error) {
		return cluster.TryRun(t, "", append(strings.Fields(command)[1:], "--bootstrap-server", first.Addr())...)
	}
	enable := func() {
		if out, err := features(metadata.EnableCoordinatorsCommand); err != nil {
			t.Fatal(out, err)
		}
		waitGate(t, first, "")
		waitGate(t, second, "")
	}

	replace(first, current)
	waitGate(t, first, "broker 2 runs an older Tidemark release")
	if out, err := features(metadata.EnableCoordinatorsCommand); err == nil || !strings.Contains(out, "Broker 2 runs an older") {
		t.Fatalf("enabling with an older broker: %v\n%s", err, out)
	}
	replace(second, current)
	waitGate(t, second, "in this cluster; run: "+metadata.EnableCoordinatorsCommand)
	replace(second, old) // rollback still needs no step
	replace(second, current)

	enable()
	p := cluster.NewTxnProducer(t, all, "payments")
	for _, commit := range []bool{false, true} {
		p.Begin("orders", fmt.Sprint(commit), 0, 1)
		p.End(commit)
	}
	before := cluster.WaitTxnState(t, all, "payments", "CompleteCommit")

	const disable = "tidemark features downgrade --feature transaction.version=0 --feature group.version=0"
	second.Stop()
	second.Program = old
	second.Start()
	wait.For(t, healed, func() error {
		if !strings.Contains(second.LogTail(100), "UNSUPPORTED_VERSION") || !strings.Contains(first.LogTail(100), disable) {
			return errors.New("the older broker was not rejected with a reason")
		}
		return nil
	})
	if out, err := features(disable + " --yes"); err != nil {
		t.Fatal(out, err)
	}
	replace(second, old)
	waitGate(t, first, "broker 2 runs an older Tidemark release")
	replace(first, old)
	cluster.WantCommitted(t, all, "orders", 0, "true")

	replace(first, current)
	replace(second, current)
	enable()
	p = cluster.NewTxnProducer(t, all, "payments")
	p.Begin("orders", "again", 1)
	p.End(true)
	cluster.WantCommitted(t, all, "orders", 1, "true", "again")
	if after := cluster.WaitTxnState(t, all, "payments", "CompleteCommit"); after.ProducerID != before.ProducerID {
		t.Errorf("the coordinator's state was lost: %+v, then %+v", before, after)
	}
}

// An older active controller accepts any feature update, so the upgraded broker must keep the gate.
func TestOlderControllerKeepsTransactionsDisabled(t *testing.T) {
	level.Long(t)
	old, current := cluster.BuildRelease(t, releaseWithoutCoordinators), cluster.Binary(t)
	roles := map[int]string{1: "controller", 2: "broker"}
	c := cluster.New(t, cluster.Options{Nodes: 2, Program: old, Roles: func(id int) string { return roles[id] }})
	controller, broker := c.Node(1), c.Node(2)
	upgrade := func(n *cluster.Node) {
		n.Stop()
		n.Program = current
		n.Start()
		n.WaitReady()
	}
	enable := func(flags string) (string, error) {
		args := strings.Fields(metadata.EnableCoordinatorsCommand + flags)[1:]
		return cluster.TryRun(t, "", append(args, "--bootstrap-server", broker.Addr())...)
	}
	rejected := func(flags string) error {
		if out, err := enable(flags); err == nil || !strings.Contains(out, "Controller 1 runs an older") {
			return fmt.Errorf("enabling under an older controller: %v\n%s", err, out)
		}
		return nil
	}
	upgrade(broker)
	wait.For(t, healed, func() error { return rejected(" --dry-run") }) // a new controller takes a second to register
	if err := rejected(""); err != nil {
		t.Fatal(err)
	}
	waitGate(t, broker, "not enabled")

	upgrade(controller)
	wait.For(t, healed, func() error { // until its new registration has reached the broker
		if out, err := enable(""); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	waitGate(t, broker, "")
}

// waitGate waits until the node rejects transactions and KIP-848 groups for the reason, or
// rejects neither if the reason is empty.
func waitGate(t *testing.T, n *cluster.Node, reason string) {
	t.Helper()
	cl := cluster.Client(t, n.Addr())
	defer cl.Close()
	check := func(api string, code int16, message *string) error {
		rejected := code == kerr.UnsupportedVersion.Code
		if rejected != (reason != "") || rejected && (message == nil || !strings.Contains(*message, reason)) {
			return fmt.Errorf("%s: code %d, want the reason %q", api, code, reason)
		}
		return nil
	}
	wait.For(t, healed, func() error {
		b := cl.SeedBrokers()[0]
		// Asking for the topic must not create it, which would enable transactions.
		_, err0 := b.Request(t.Context(), &kmsg.MetadataRequest{AllowAutoTopicCreation: true,
			Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(txnTopic)}}})
		find, err1 := (&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x"}}).RequestWith(t.Context(), b)
		beat, err2 := (&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: -1}).RequestWith(t.Context(), b)
		if err := errors.Join(err0, err1, err2); err != nil {
			return err
		}
		return errors.Join(check("FindCoordinator", find.Coordinators[0].ErrorCode, find.Coordinators[0].ErrorMessage),
			check("ConsumerGroupHeartbeat", beat.ErrorCode, beat.ErrorMessage))
	})
}
