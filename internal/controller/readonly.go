package controller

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

// ReadOnlyConfigs lists the stored read-only synonyms of topic configs, the node's own before the cluster's.
func (d Defaults) ReadOnlyConfigs(img *metadata.Image) (out []ReadOnlyConfig) {
	longer := d.LongerRetention(img)
	for _, r := range d.resources() {
		for _, def := range topicConfigs {
			for i, name := range def.Synonyms {
				if r == longer.Resource && name == longer.Name {
					out = append(out, longer)
				} else if i > 0 && has(img.Configs[r], name) {
					out = append(out, ReadOnlyConfig{Resource: r, Name: name})
				}
			}
		}
	}
	return out
}

func (d Defaults) resources() [2]metadata.Resource {
	return [2]metadata.Resource{{Type: metadata.BrokerResource, Name: idString(d.Node)}, {Type: metadata.BrokerResource}}
}

// LongerRetention returns the stored read-only value that applies, or the zero value. Kafka ignores all of them, and
// releases up to 0.6 applied them, so only the longer retention keeps the records of both.
func (d Defaults) LongerRetention(img *metadata.Image) ReadOnlyConfig {
	def, _ := LookupTopicConfig("retention.ms")
	regular, _ := d.regular(img, def)
	for _, r := range d.resources() {
		if has(img.Configs[r], "log.retention.ms") {
			break
		}
		for _, s := range []struct {
			name string
			unit int64
		}{{"log.retention.minutes", 60e3}, {"log.retention.hours", 3600e3}} {
			text, stored := img.Configs[r][s.name]
			if !stored {
				continue
			}
			if ms := retentionLimit(text, s.unit); ms > retentionLimit(regular, 1) {
				if ms == math.MaxInt64 {
					ms = -1
				}
				return ReadOnlyConfig{r, s.name, strconv.FormatInt(ms, 10)}
			}
		}
	}
	return ReadOnlyConfig{}
}

// retentionLimit converts a limit to milliseconds. An unlimited or invalid one is the largest.
func retentionLimit(text string, unit int64) int64 {
	if n, ok := parse(text); ok && n >= 0 && n < math.MaxInt64/unit {
		return n * unit
	}
	return math.MaxInt64
}
