package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"tidemark/bench/leaders"
)

// manualElections is a system whose leaders move only in the benchmark's events.
type manualElections struct {
	brokerSystem
	extra []string
}

func (s manualElections) settings(n *node) []string {
	return slices.Concat(s.brokerSystem.settings(n),
		[]string{"auto.leader.rebalance.enable=false", "transaction.state.log.num.partitions=5"}, s.extra)
}

// disrupt implements leaders.Config.Disrupt.
func (c *cluster) disrupt(ctx context.Context, kind string, id int32) (undo func() error, err error) {
	n := c.nodes[id-1]
	restart := func() error { return c.start(n) }
	switch kind {
	case leaders.Stop:
		return restart, n.p.Stop(2 * time.Minute)
	case leaders.Kill:
		n.p.Kill()
		return restart, nil
	case leaders.Drain:
		return func() error { return c.setMaintenance(ctx, n, "disable") }, c.setMaintenance(ctx, n, "enable")
	}
	reboot := func() error {
		n.p.Kill()
		return errors.Join(filterPackets("delete table ip silence"), restart())
	}
	return reboot, n.silence()
}

func (c *cluster) setMaintenance(ctx context.Context, n *node, verb string) error {
	sys := c.sys
	if wrapper, ok := sys.(referenceSystem); ok {
		sys = wrapper.brokerSystem
	}
	_, binary, _ := sys.command(n)
	cmd := exec.CommandContext(ctx, binary, "brokers", "maintenance", verb, fmt.Sprint(n.id), "--bootstrap-server", c.brokers[0])
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}

// silence makes a node look like a machine without power: the process stops, and the packets of its
// listeners and outgoing connections are dropped in both directions.
func (n *node) silence() error {
	n.p.Pause()
	sockets, err := exec.Command("ss", "--tcp", "--numeric", "--processes", "--no-header").Output()
	if err != nil {
		return fmt.Errorf("ss (from iproute2): %w", err)
	}
	listeners := fmt.Sprintf("{ %d, %d, %d }", n.client, n.control, n.http)
	rules := fmt.Sprintf("tcp dport %[1]s drop\ntcp sport %[1]s drop\n", listeners)
	var ports []string
	for line := range strings.Lines(string(sockets)) {
		if strings.Contains(line, fmt.Sprintf("pid=%d,", n.p.Pid())) {
			fields := strings.Fields(line) // state, two queues, local address, peer address
			_, local, _ := net.SplitHostPort(fields[3])
			_, peer, _ := net.SplitHostPort(fields[4])
			rules += fmt.Sprintf("tcp sport %[1]s tcp dport %[2]s drop\ntcp sport %[2]s tcp dport %[1]s drop\n", local, peer)
			ports = append(ports, local, peer)
		}
	}
	if err := filterPackets("table ip silence {\nchain input {\ntype filter hook input priority 0\n" + rules + "}\n}"); err != nil {
		return err
	}
	// Once a dropped connection has timed out, a healthy one in this namespace must not get its port.
	return os.WriteFile("/proc/sys/net/ipv4/ip_local_reserved_ports", []byte(strings.Join(ports, ",")), 0)
}

func filterPackets(script string) error {
	if os.Getenv(ownNetworkEnv) == "" { // never filter the machine's own loopback
		return errors.New("dropping packets requires a network namespace (unshare --map-root-user --net)")
	}
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft (from nftables): %w: %s", err, out)
	}
	return nil
}
