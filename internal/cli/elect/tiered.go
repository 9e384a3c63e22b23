package elect

import (
	"context"
	"slices"
	"strings"

	"tidemark/internal/cli/command"
	"tidemark/internal/ops"
)

// warnOfTieredTopics points to the recovery that keeps the uploaded records. It is silent without DESCRIBE_CONFIGS,
// which an election does not require.
func warnOfTieredTopics(ctx context.Context, env command.Env, admin *ops.Admin, topics []string) {
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	var resources []ops.ConfigResource
	for _, topic := range topics {
		resources = append(resources, ops.TopicConfigs(topic))
	}
	configs, _ := admin.DescribeConfigs(ctx, resources...)
	for i, r := range resources {
		if value := r.OwnValue(configs[r], "remote.storage.enable"); value != nil && strings.EqualFold(*value, "true") {
			env.Warnf("topic %s is tiered, and an empty replica restarts at offset 0 without the uploaded records; "+
				"to keep them, run tidemark tiered recover instead", topics[i])
		}
	}
}
