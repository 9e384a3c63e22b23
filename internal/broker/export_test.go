package broker

import (
	"log/slog"

	"tidemark/internal/commitlog"
	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/partition"
)

// ReplicaConfig returns what broker 1, with tiered storage enabled, gives a replica of a topic.
func ReplicaConfig(img *metadata.Image, topic string, static map[string]string) (commitlog.Config, partition.Settings, bool, int) {
	b := &Broker{cfg: Config{Self: 1, Defaults: static, Log: slog.New(slog.DiscardHandler), Remote: struct{ partition.RemoteLog }{}}}
	c := b.resolve(img, model.TopicPartition{Topic: topic})
	return c.log, c.settings, c.unclean, c.minISR
}
