package configdef

import (
	"math"
	"strconv"

	"tidemark/internal/metadata"
)

// ReadOnlyConfig is a stored value of a broker setting that is not dynamic. Brokers reject one, but a controller
// stores it, as in Kafka.
type ReadOnlyConfig struct {
	Resource metadata.Resource
	Name     string
	// RetentionMs is the retention that the value gives the node's topics, or "" if the node ignores the value.
	RetentionMs string
}

// ReadOnlyConfigs lists the stored values that would take effect in a file, the node's own before the cluster's.
func (v View) ReadOnlyConfigs() (out []ReadOnlyConfig) {
	retention := v.Resolve("", RetentionMs.Key)
	for _, source := range []Source{Broker, Cluster} {
		r := metadata.Resource{Type: metadata.BrokerResource}
		if source == Broker {
			r.Name = strconv.Itoa(int(v.Node))
		}
		settings := v.settings(source)
		for _, k := range BrokerSettings() {
			if _, stored := settings[k.Name]; !stored || k.Mode != ReadOnly || k.Status != Honoured {
				continue
			}
			c := ReadOnlyConfig{Resource: r, Name: k.Name}
			if retention.Source == source && retention.Name == k.Name {
				c.RetentionMs = retention.Text
			}
			out = append(out, c)
		}
	}
	return out
}

// lengthens reports whether a stored read-only value exceeds the limit that topics inherit without any. Kafka ignores such
// values, and releases up to 0.6 applied them, so only the longer retention keeps the records of both.
func (v View) lengthens(k *Key, stored Value) bool {
	limit := func(value Value) int64 {
		if n := parseInt(value.Text); n >= 0 {
			return n
		}
		return math.MaxInt64
	}
	v.proposed = nil
	return limit(stored) > limit(v.resolve("", k, false))
}
