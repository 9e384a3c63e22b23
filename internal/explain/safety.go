package explain

import (
	"fmt"

	"tidemark/internal/controller"
	"tidemark/internal/metadata"
)

// checkSafetyRules reports suspended safety rules, and internal topics that retention applies to.
func checkSafetyRules(q *inquiry) {
	if !q.wholeCluster() {
		return
	}
	if controller.SafetySuspended(q.Image) {
		q.addRisk(draft{Code: CodeSafetySuspended, Culprit: named(OfSetting, controller.SafetyConfig), Never: true,
			Sentence: "The safety rules are suspended, so clients can delete internal topics and unregister a partition's last replica",
			Advice:   "Restore them when you are done:",
			Command:  fmt.Sprintf("tidemark config unset %s --cluster %s", q.bootstrap(), controller.SafetyConfig)})
	}
	for _, topic := range []string{offsetsTopic, metadata.TransactionStateTopic} {
		if q.Image.Topics.ByName[topic] != nil && q.Defaults.Deletes(q.Image, topic) {
			q.addRisk(draft{Code: CodeInternalRetention, Culprit: named(OfTopic, topic), Never: true,
				Sentence: fmt.Sprintf("Topic %s has the cleanup policy delete, so retention can remove state that is still in use", topic),
				Advice:   "Make it a compacted topic:",
				Command:  fmt.Sprintf("tidemark config set %s --topic %s cleanup.policy=compact", q.bootstrap(), topic)})
		}
	}
}
