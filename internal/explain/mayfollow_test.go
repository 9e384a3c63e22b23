package explain

import (
	"testing"

	"tidemark/internal/diagnosis/report"
)

func TestRestartChangedPrefixedSetting(t *testing.T) {
	c := Change{settings: []string{"advertised.listeners", "listener.name.a.max.connections", "broker.rack"}}
	for setting, want := range map[string]bool{"listeners": true, "max.connections": true, "broker.rack": true, "node.id": false} {
		if c.changed(setting) != want {
			t.Errorf("%s: want %v", setting, want)
		}
	}
}

func TestGroupFindingFollowsTheTopicOfItsErrors(t *testing.T) {
	s := occurrence{draft: &draft{Code: CodeGroupStalled, harm: harm{errors: []*report.Errors{{Request: "FetchConsumer", Resource: "a"}}}}}
	for topic, want := range map[string]bool{"a": true, "b": false} {
		if s.mayFollow(Change{Kind: report.TopicRemoved, Of: OfTopicNamed(topic)}) != want {
			t.Errorf("%s: want %v", topic, want)
		}
	}
}
