package explain

import (
	"fmt"

	"tidemark/internal/diagnosis/report"
	"tidemark/internal/model"
)

const (
	// A node is starved if its threads wait for a CPU, and its timers are late for this share of the time.
	starvedShare = 0.15
	// starvedProbeMs is how long starvation accounts for probes that time out.
	starvedProbeMs = 15_000
)

// starved reports whether a lack of CPU delays a node so much that its timeouts say nothing about the network.
func (q *inquiry) starved(id model.BrokerID) bool {
	n := q.Nodes[id]
	return n != nil && n.CPUWait >= cpuWaitLong && n.Pauses.Share >= starvedShare
}

// delayedByCPU reports whether starvation at either end accounts for a probe without a response.
func (q *inquiry) delayedByCPU(l report.Link) bool {
	late := l.Errno == "ETIMEDOUT" && (l.Contact == report.Paused || l.Step == report.StepResolve)
	return late && l.FailingMs < starvedProbeMs && !isLossy(&l) && (q.starved(l.From) || q.starved(l.To))
}

// starvedFinding replaces the finding about the network of a queried node that gets no report in time.
func (q *inquiry) starvedFinding(id model.BrokerID) draft {
	n := q.Nodes[id]
	return draft{Code: CodeCPUBusy, Severity: Warning, Culprit: named(OfHost, q.host(id)),
		Sentence: fmt.Sprintf("%s is starved of CPU (its threads spend %.0f%% of their time waiting to run), and cannot collect the "+
			"other nodes' reports in time", q.nodeLabel(id), 100*n.CPUWait),
		Evidence: map[string]any{"cpuWait": n.CPUWait, "pausedShare": n.Pauses.Share},
		Advice:   "Check for other load on the host, or raise the node's CPU limit. For the state of the cluster, query another node."}
}
