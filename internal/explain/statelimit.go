package explain

import (
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/diagnosis/report"
)

// checkStateLimits names no group, topic or principal, because the caller may not be allowed to see them.
func checkStateLimits(q *inquiry) {
	for _, id := range slices.Sorted(maps.Keys(q.Nodes)) {
		if !q.nodeInScope(id) {
			continue
		}
		for _, l := range q.Nodes[id].StateLimits {
			setting := "tidemark." + l.Kind + ".state.max.bytes"
			rejects := "new groups, members or offsets because of"
			advice := "The broker's log names the group and the client. Stop that client and delete its unused groups"
			switch l.Kind {
			case report.ProducerState:
				rejects = "new producers in partitions that have used up their share of"
				advice = "The broker's log names the partition. Make its clients reuse their producers, lower producer.id.expiration.ms"
			case report.TransactionState:
				rejects = "new transactional IDs of applications that have used up their share of"
				advice = "The broker's log names the application. Make it reuse its IDs, lower transactional.id.expiration.ms"
			}
			if l.Lowered {
				rejects += " what its total memory limit leaves of"
				advice += ", release other state (see tidemark_memory_used_bytes), add memory"
			}
			q.add(draft{Code: CodeStateMemoryFull, Severity: Warning, Culprit: brokerCulprit(id),
				Sentence: fmt.Sprintf("%s is rejecting %s %s", q.nodeLabel(id), rejects, setting),
				Evidence: map[string]any{"setting": setting, "usedBytes": l.Used, "limitBytes": l.Limit, "rejected": l.Rejected},
				Advice:   advice + ", or raise " + setting + " and restart the broker."}, nil)
		}
	}
}
