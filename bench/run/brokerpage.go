package main

import (
	"fmt"
	"slices"
	"strings"
)

const brokerTLSRun = "broker-tls"

// brokerSection includes its heading and method, because the page has no such section until a run is stored.
func (all runs) brokerSection() string {
	tables := all.section(brokerSuite) + all.section(brokerTLSRun)
	if tables == "" {
		return ""
	}
	return fmt.Sprintf(`
## One broker on its own core

One broker, Tidemark or Kafka, runs on its own core. The other brokers run Tidemark, and share the other cores with the clients.
Kafka's windows count only if JIT compilation took under %d%% of its CPU time, and are repeated otherwise.

Prebuilt, uncompressed batches go to %d partitions on tmpfs over %d connections, without idempotence or consumers.
A full batch has %d records, and a small batch has one. CPU time is that of the measured broker alone.
A Tidemark leader may [gather small appends](../concepts/replication.md#gathered-appends), which saves CPU time and adds latency.

Replication crosses an emulated link, which adds no delay unless a row names a round-trip time (RTT).
Fetches are [pipelined](../operations/distance.md) only if both the leader and the follower are Tidemark.

At full speed, each connection has one request in flight. A cell is empty if the broker used under %d%% of its core,
because the peers or the clients were then the limit.
%s`, warmJITMax, brokerPartitions, brokerConnections, fullBatchRecords, limitBusyMin, tables)
}

// brokerRows has a row for each load at full speed, or for each at a fixed rate.
func brokerRows(fullSpeed bool, suffix, metric string) (rows []suiteRow) {
	for _, l := range brokerLoads() {
		if l.fullSpeed == fullSpeed {
			rows = append(rows, suiteRow{l.label() + suffix, l.name(), metric})
		}
	}
	return rows
}

func (f *figures) brokerTables(b *strings.Builder, security string) {
	fixed := brokerRows(false, "", cpuPerRecordName)
	f.suiteTable(b, security+": CPU time, µs/record", true, fixed...)
	if b.Len() == 0 {
		return
	}
	var others number
	for _, r := range fixed {
		for _, busy := range f.find(r.scenario, othersBusyName).Of {
			others = max(others, busy.Max)
		}
	}
	fmt.Fprintf(b, "\nThe load is %s. The cores of the peers and clients were at most %.0f%% busy.\n", f.fact(loadFact), float64(others))
	f.suiteTable(b, security+" at full speed", true,
		slices.Concat(brokerRows(true, ", records/s", "records/s"), brokerRows(true, ", p99, ms", "p99, ms"))...)
}
