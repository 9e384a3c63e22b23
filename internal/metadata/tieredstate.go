package metadata

import (
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/model"
)

const (
	// StoreIDConfig is the cluster config that identifies the remote store. The store's marker has the same ID.
	StoreIDConfig = "tidemark.tiered.store.id"
	// TierDisablingConfig is set on a topic from the request to disable tiering until no electable replica needs the store.
	// Its value is a TierDisabling. A client can set it to CopyBack in that request, and can remove it to end the wait.
	TierDisablingConfig = "tidemark.tiered.disabling"
	// CopyBack requests that every remote record be kept.
	CopyBack = "copy-back"

	keepLocal = "keep-local"
)

// StoreID returns the value of StoreIDConfig, or "".
func (img *Image) StoreID() string { return img.ClusterConfigs()[StoreIDConfig] }

// TierDisabling is the progress of disabling a topic's tiered storage.
type TierDisabling struct {
	CopyBack bool             // the leaders keep their log start offsets
	Request  model.Offset     // in the metadata log; distinguishes this attempt from a cancelled one
	Done     []model.BrokerID // the brokers whose replicas no longer need the store
}

// String returns the stored form, "MODE REQUEST BROKER...".
func (d TierDisabling) String() string {
	fields := []string{keepLocal, strconv.FormatInt(int64(d.Request), 10)}
	if d.CopyBack {
		fields[0] = CopyBack
	}
	for _, id := range d.Done {
		fields = append(fields, strconv.Itoa(int(id)))
	}
	return strings.Join(fields, " ")
}

// ParseTierDisabling reverses String. Text that it does not understand keeps every record, and counts no broker as done.
func ParseTierDisabling(value string) TierDisabling {
	mode, numbers, _ := strings.Cut(value, " ")
	d := TierDisabling{CopyBack: mode != keepLocal}
	for i, field := range strings.Fields(numbers) {
		n, err := strconv.ParseInt(field, 10, 64)
		switch {
		case err != nil:
			return TierDisabling{CopyBack: true}
		case i == 0:
			d.Request = model.Offset(n)
		default:
			d.Done = append(d.Done, model.BrokerID(n))
		}
	}
	return d
}

// TierDisabling reports whether a topic's tiered storage is being disabled.
// During a copy back, the topic still has remote.storage.enable=true.
func (img *Image) TierDisabling(topic string) (TierDisabling, bool) {
	value, ok := img.TopicConfig(topic)[TierDisablingConfig]
	cancelled := img.enablesTiering(topic) && !strings.HasPrefix(value, CopyBack)
	if !ok || cancelled {
		return TierDisabling{}, false
	}
	return ParseTierDisabling(value), true
}

// DisablingTopics lists the topics whose tiered storage is being disabled, sorted.
func (img *Image) DisablingTopics() []string {
	return slices.DeleteFunc(img.TieredTopics(), func(topic string) bool {
		_, disabling := img.TierDisabling(topic)
		return !disabling
	})
}

// Awaited lists the brokers that can be elected for a partition of t and are not done, sorted.
func (d TierDisabling) Awaited(t *Topic) (brokers []model.BrokerID) {
	for _, p := range t.Partitions {
		electable := slices.Concat(p.ISR, p.ELR)
		// Without a leader, the store may have the only copy, whatever a replica has reported before it lost its disk.
		offline := p.Leader == model.NoBroker
		if offline {
			electable = p.Replicas
		}
		for _, id := range electable {
			needsStore := offline || !slices.Contains(d.Done, id)
			if needsStore && !slices.Contains(brokers, id) {
				brokers = append(brokers, id)
			}
		}
	}
	slices.Sort(brokers)
	return brokers
}
