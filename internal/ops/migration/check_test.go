package migration

import (
	"strings"
	"testing"
)

func TestMonitoringStepWhileKafkaRuns(t *testing.T) {
	for _, n := range []Node{{Software: RunsKafka}, {Software: RunsTidemark}} {
		c := Readiness{Status: &Status{Nodes: []Node{n}, Steps: []string{"Restart"}}}
		c.addMonitoringStep()
		if strings.Contains(c.Steps[0], "tidemark.http.listener") != (n.Software == RunsKafka) {
			t.Errorf("%v: %q", n.Software, c.Steps)
		}
	}
}
