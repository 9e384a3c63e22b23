package explain

import (
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/model"
)

// checkHTTPExposure reports the nodes of a secured cluster whose admin API ignores ACLs.
func checkHTTPExposure(q *inquiry) {
	var exposed []model.BrokerID
	for _, id := range slices.Sorted(maps.Keys(q.Nodes)) {
		if q.Nodes[id].ExposedHTTP != "" && q.nodeInScope(id) {
			exposed = append(exposed, id)
		}
	}
	if len(exposed) == 0 {
		return
	}
	const setting = "tidemark.http.authorization.enable"
	q.addRisk(draft{Code: CodeHTTPExposed, Culprit: named(OfSetting, setting), Never: true,
		Sentence: fmt.Sprintf("The admin API of %s shows topic names, group IDs and configs to its clients, regardless of ACLs",
			count(len(exposed), "node", "nodes")),
		Evidence: map[string]any{"nodes": exposed, "address": q.Nodes[exposed[0]].ExposedHTTP},
		Advice:   "Set " + setting + "=true and restart the nodes. Give Prometheus credentials from tidemark.http.metrics.users."})
}
