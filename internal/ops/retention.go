package ops

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/legible"
)

// Expiry is the age at which retention deletes a topic's records, going by the timestamps that producers set.
type Expiry struct {
	// ConnectionFlags are added to the command that Warning suggests.
	ConnectionFlags string

	topic   string
	ms      int64 // negative if records never expire that way
	unknown error // why ms is only Kafka's default
}

const defaultRetention = 7 * 24 * time.Hour

// ExpiryOf assumes Kafka's default if it cannot read the topic's configs.
func (a *Admin) ExpiryOf(ctx context.Context, topic string) Expiry {
	ctx, cancel := context.WithTimeout(ctx, ReadTimeout)
	defer cancel()
	configs, err := a.Configs(ctx, TopicConfigs(topic))
	if err != nil {
		return Expiry{topic: topic, ms: defaultRetention.Milliseconds(), unknown: err}
	}
	value := func(name string) string { return *cmp.Or(configs[name].Value, new("")) }
	ms, err := strconv.ParseInt(value("retention.ms"), 10, 64)
	if err != nil || !strings.Contains(value("cleanup.policy"), "delete") || value("message.timestamp.type") == "LogAppendTime" {
		ms = -1
	}
	return Expiry{topic: topic, ms: ms}
}

// Warning is "" unless a record with this timestamp has already expired.
func (e Expiry) Warning(timestamp, now time.Time) string {
	if timestamp.IsZero() || e.ms < 0 || now.UnixMilli()-timestamp.UnixMilli() <= e.ms {
		return ""
	}
	at := timestamp.UTC().Format(time.RFC3339)
	if e.unknown != nil {
		return fmt.Sprintf("the timestamp %s is older than the default retention.ms of 7 days, so retention may delete such records "+
			"within minutes; the topic's own value could not be read: %v", at, e.unknown)
	}
	return fmt.Sprintf("the timestamp %s is older than the topic's retention.ms (%d), so retention can delete such records within "+
		"minutes; to keep them, run: %s", at, e.ms, legible.Command("topics alter --config retention.ms=-1", e.ConnectionFlags, e.topic))
}
