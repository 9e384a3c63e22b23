package metadata

import (
	"slices"
	"strings"

	"tidemark/internal/model"
)

// TieredStorageFeature is listed in the registration of a broker that has tiered storage enabled, and of
// every controller that enforces its rules. It is never finalized.
const TieredStorageFeature = "tidemark.tiered.storage"

// RemoteLogMetadataTopic records the segments in the remote store.
const RemoteLogMetadataTopic = model.RemoteLogMetadataTopic

// MayBeTiered is false for the topics on which remote.storage.enable has no effect.
func MayBeTiered(topic string) bool { return !model.HoldsClusterState(topic) }

// IsTiered reports whether a topic has remote.storage.enable=true, or still depends on the store while that is being disabled.
func (img *Image) IsTiered(topic string) bool {
	_, disabling := img.TierDisabling(topic)
	return disabling || img.enablesTiering(topic)
}

func (img *Image) enablesTiering(topic string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfig(topic)["remote.storage.enable"]), "true") && MayBeTiered(topic)
}

// TieredTopics lists the topics for which IsTiered holds, sorted.
func (img *Image) TieredTopics() (names []string) {
	for r := range img.Configs {
		if r.Type == TopicResource && img.IsTiered(r.Name) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// FastFollowersByDefault is the default of follower.fetch.last.tiered.offset.enable. A cluster
// that comes from Apache Kafka keeps Kafka's default.
func (img *Image) FastFollowersByDefault() bool {
	for _, c := range img.Controllers {
		if c.Features[HandoverCapability].Max >= 1 {
			return false
		}
	}
	return !img.hasApacheNode()
}
