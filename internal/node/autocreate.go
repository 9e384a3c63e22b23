package node

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/api/cluster"
	"tidemark/internal/config"
	"tidemark/internal/peer"
)

// autoCreation creates the topics that no client requested with CreateTopics. As in Kafka, they get num.partitions and
// default.replication.factor from this broker if its configuration sets them, and otherwise from the controller.
type autoCreation struct {
	to       cluster.CreateChannel
	defaults config.Topics
}

// CreateTopics implements cluster.CreateChannel.
func (a autoCreation) CreateTopics(ctx context.Context, topics []peer.NewTopic, limit time.Duration) (peer.CreatedTopics, error) {
	topics = slices.Clone(topics)
	for i := range topics {
		t := &topics[i]
		if t.Partitions < 0 && a.defaults.Partitions > 0 {
			t.Partitions = a.defaults.Partitions
		}
		if t.Replicas < 0 && a.defaults.Replicas > 0 {
			t.Replicas = a.defaults.Replicas
		}
	}
	return a.to.CreateTopics(ctx, topics, limit)
}
