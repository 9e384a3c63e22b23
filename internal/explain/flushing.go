package explain

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/configdef"
	"tidemark/internal/metadata"
	"tidemark/internal/model"
)

// UnflushedTopics returns the sorted topics that have a replica that is known to acknowledge records before they are on disk.
func (e *Evidence) UnflushedTopics() (topics []string) {
	inherited := false
	for id := range e.Image.Brokers {
		inherited = inherited || !e.configsOf(id).FlushesOnAck("")
	}
	for name, t := range e.Image.Topics.ByName.All() {
		optsOut := func(id model.BrokerID) bool { return !e.configsOf(id).FlushesOnAck(name) }
		if _, own := e.Image.TopicConfig(name)[configdef.FlushMessages.Name]; (own || inherited) &&
			slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return slices.ContainsFunc(p.Replicas, optsOut) }) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return topics
}

// checkFlushing reports the topics that have opted out of flushing. On Apache Kafka, that is the default.
func checkFlushing(q *inquiry) {
	if q.Foreign {
		return
	}
	unflushed := map[string]bool{}
	for _, name := range q.UnflushedTopics() {
		unflushed[name] = true
	}
	var topics []string
	for i := range q.partitions {
		if name := q.partitions[i].TP.Topic; unflushed[name] {
			topics = append(topics, name)
			delete(unflushed, name)
		}
	}
	if len(topics) == 0 {
		return
	}
	slices.Sort(topics)
	names := strings.Join(topics[:min(len(topics), groupsNamed)], ", ")
	if len(topics) > groupsNamed {
		names += " and others"
	}
	f := draft{Code: CodeTopicsUnflushed, Culprit: named(OfSetting, configdef.FlushMessages.Name), Never: true,
		Sentence: fmt.Sprintf("%s opted out of flushing, so a power loss can lose acknowledged records: %s",
			count(len(topics), "topic has", "topics have"), names),
		Evidence: map[string]any{"topics": len(topics), "unflushed": strings.Join(topics[:min(len(topics), lossesListed)], ", ")},
		Advice: "Unless you accept that, set flush.messages=1 on the topics, or remove " + configdef.BrokerFlushMessages +
			" from the brokers and the cluster."}
	if slices.ContainsFunc(topics, decidesTransactions) {
		f.Advice += " Committed offsets and transactions depend on the internal topics, even if their own topics are flushed."
	}
	q.addRisk(f)
}
