package broker

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/commitlog"
	"tidemark/internal/controller"
	"tidemark/internal/feature"
	"tidemark/internal/metadata"
	"tidemark/internal/mirror"
	"tidemark/internal/model"
	"tidemark/internal/partition"
	"tidemark/internal/record"
)

// topicConfig is the effective configuration of one topic on this broker.
type topicConfig struct {
	minISR   int
	log      commitlog.Config
	settings partition.Settings
	unclean  bool // unclean.leader.election.enable
}

// synonym is a broker setting that gives a topic setting its default, and the
// number of the topic's units in one of its own.
type synonym struct {
	name  string
	scale int64
}

// synonyms of the topic settings whose broker setting has another name, the
// finest unit first, since it goes before the coarser ones.
var synonyms = map[string][]synonym{
	"cleanup.policy":                  {{"log.cleanup.policy", 1}},
	"compression.type":                {{"compression.type", 1}},
	"delete.retention.ms":             {{"log.cleaner.delete.retention.ms", 1}},
	"file.delete.delay.ms":            {{"log.segment.delete.delay.ms", 1}},
	"flush.messages":                  {{"log.flush.interval.messages", 1}},
	"flush.ms":                        {{"log.flush.interval.ms", 1}},
	"index.interval.bytes":            {{"log.index.interval.bytes", 1}},
	"local.retention.bytes":           {{"log.local.retention.bytes", 1}},
	"local.retention.ms":              {{"log.local.retention.ms", 1}},
	"remote.copy.lag.bytes":           {{"log.remote.copy.lag.bytes", 1}},
	"remote.copy.lag.ms":              {{"log.remote.copy.lag.ms", 1}},
	"max.compaction.lag.ms":           {{"log.cleaner.max.compaction.lag.ms", 1}},
	"max.message.bytes":               {{"message.max.bytes", 1}},
	"message.timestamp.after.max.ms":  {{"log.message.timestamp.after.max.ms", 1}},
	"message.timestamp.before.max.ms": {{"log.message.timestamp.before.max.ms", 1}},
	"message.timestamp.type":          {{"log.message.timestamp.type", 1}},
	"min.cleanable.dirty.ratio":       {{"log.cleaner.min.cleanable.ratio", 1}},
	"min.compaction.lag.ms":           {{"log.cleaner.min.compaction.lag.ms", 1}},
	"min.insync.replicas":             {{"min.insync.replicas", 1}},
	"preallocate":                     {{"log.preallocate", 1}},
	"retention.bytes":                 {{"log.retention.bytes", 1}},
	"retention.ms":                    {{"log.retention.ms", 1}},
	"segment.bytes":                   {{"log.segment.bytes", 1}},
	"segment.index.bytes":             {{"log.index.size.max.bytes", 1}},
	"segment.jitter.ms":               {{"log.roll.jitter.ms", 1}},
	"segment.ms":                      {{"log.roll.ms", 1}},
	"unclean.leader.election.enable":  {{"unclean.leader.election.enable", 1}},
}

// lookup finds the values of one topic: its own override, then the dynamic
// setting of this broker, then that of all brokers, then the static default.
// Values that don't parse are skipped, except by retention: the controller has
// checked them, and a newer one may know what this node doesn't.
type lookup struct {
	own, broker, all, static map[string]string
}

func (b *Broker) lookup(img *metadata.Image, topic string) lookup {
	return lookupFor(img, b.cfg.Self, topic, b.cfg.Defaults)
}

// MaxBatchBytes returns max.message.bytes of a topic, which need not be hosted here. A config of 0 is no limit.
func (b *Broker) MaxBatchBytes(topic string) int {
	return cmp.Or(int(b.lookup(b.Image(), topic).int("max.message.bytes", maxMessageBytes)), math.MaxInt32)
}

func lookupFor(img *metadata.Image, id model.BrokerID, topic string, static map[string]string) lookup {
	return lookup{
		own:    img.TopicConfig(topic),
		broker: img.Configs[metadata.Resource{Type: metadata.BrokerResource, Name: strconv.Itoa(int(id))}],
		all:    img.Configs[metadata.Resource{Type: metadata.BrokerResource}],
		static: static,
	}
}

// candidates yields the values for a topic setting, strongest first, with the
// factor to the topic's unit. A name without synonyms is a broker setting.
func (l lookup) candidates(name string, yield func(value string, scale int64) bool) {
	if v, ok := l.own[name]; ok && yield(v, 1) {
		return
	}
	names := synonyms[name]
	if names == nil {
		names = []synonym{{name, 1}}
	}
	for _, layer := range []map[string]string{l.broker, l.all} {
		for _, s := range names {
			if v, ok := layer[s.name]; ok && yield(v, s.scale) {
				return
			}
		}
	}
	if v, ok := l.static[name]; ok {
		yield(v, 1)
	}
}

func (l lookup) int(name string, def int64) int64 {
	l.candidates(name, func(v string, scale int64) bool {
		n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
		if err != nil {
			return false
		}
		if def = n; n > 0 && n < math.MaxInt64/scale {
			def = n * scale
		}
		return true
	})
	return def
}

// millis is a duration in ms; values too large for a Duration mean forever.
func (l lookup) millis(name string, def int64) time.Duration {
	n := l.int(name, def)
	if n > math.MaxInt64/int64(time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(n) * time.Millisecond
}

func (l lookup) str(name, def string) string {
	l.candidates(name, func(v string, _ int64) bool {
		def = strings.TrimSpace(v)
		return true
	})
	return def
}

func (l lookup) bool(name string) bool { return strings.EqualFold(l.str(name, "false"), "true") }

func (l lookup) float(name string, def float64) float64 {
	l.candidates(name, func(v string, _ int64) bool {
		f, err := strconv.ParseFloat(strings.TrimSpace(v), 64)
		if err == nil {
			def = f
		}
		return err == nil
	})
	return def
}

// Defaults of Kafka that matter here, in the units of the topic settings.
const (
	weekMillis       = 7 * 24 * 3600 * 1000
	dayMillis        = 24 * 3600 * 1000
	maxMessageBytes  = 1048588
	timestampAfterMs = 3600 * 1000
)

// resolved is what resolve found for the last topic: mostly the next partition is one
// of the same.
type resolved struct {
	img   *metadata.Image
	topic string
	topicConfig
}

// resolve computes the effective configuration of a topic for one partition. It may
// be called by several goroutines.
func (b *Broker) resolve(img *metadata.Image, tp model.TopicPartition) topicConfig {
	last := b.resolved.Load()
	if last == nil || last.img != img || last.topic != tp.Topic {
		last = &resolved{img, tp.Topic, b.resolveTopic(img, tp.Topic, b.cfg.Defaults)}
		b.resolved.Store(last)
	}
	c := last.topicConfig
	b.throttles(img, tp, &c.settings)
	return c
}

// retention returns limit, or -1 (unlimited) if the strongest value doesn't parse: falling back
// to a weaker one could delete records that the operator meant to keep.
func (b *Broker) retention(l lookup, topic, name string, limit int64) int64 {
	if _, err := strconv.ParseInt(l.str(name, "0"), 10, 64); err != nil {
		b.cfg.Log.Warn("treating an invalid retention limit as unlimited", "topic", topic, "config", name)
		return -1
	}
	return limit
}

// resolveTopic leaves out what differs between the partitions of a topic.
func (b *Broker) resolveTopic(img *metadata.Image, topic string, defaults map[string]string) topicConfig {
	l := lookupFor(img, b.cfg.Self, topic, defaults)
	age := l
	if longer := (controller.Defaults{Node: b.cfg.Self, Static: defaults}).LongerRetention(img); longer.Name != "" {
		age.broker = map[string]string{"log.retention.ms": longer.RetentionMs}
	}
	policy := strings.Split(l.str("cleanup.policy", "delete"), ",")
	for i := range policy {
		policy[i] = strings.TrimSpace(policy[i])
	}
	c := topicConfig{unclean: l.bool("unclean.leader.election.enable"), minISR: int(max(1, l.int("min.insync.replicas", 1)))}
	c.log = commitlog.Config{
		SegmentBytes:      l.int("segment.bytes", 1<<30),
		SegmentAge:        l.millis("segment.ms", weekMillis),
		SegmentJitter:     l.millis("segment.jitter.ms", 0),
		IndexInterval:     int(l.int("index.interval.bytes", 4096)),
		IndexMaxBytes:     int(l.int("segment.index.bytes", 10<<20)),
		RetentionBytes:    b.retention(l, topic, "retention.bytes", l.int("retention.bytes", -1)),
		Retention:         time.Duration(b.retention(age, topic, "retention.ms", int64(age.millis("retention.ms", weekMillis)))),
		FileDeleteDelay:   l.millis("file.delete.delay.ms", 60000),
		FlushMessages:     l.int("flush.messages", math.MaxInt64),
		FlushInterval:     flushInterval(l.millis("flush.ms", math.MaxInt64)),
		Delete:            slices.Contains(policy, "delete"),
		Compact:           slices.Contains(policy, "compact"),
		MinCleanableRatio: l.float("min.cleanable.dirty.ratio", 0.5),
		MinCompactionLag:  l.millis("min.compaction.lag.ms", 0),
		MaxCompactionLag:  l.millis("max.compaction.lag.ms", math.MaxInt64),
		DeleteRetention:   l.millis("delete.retention.ms", dayMillis),
		Preallocate:       l.bool("preallocate"),
	}
	c.log.Keep.For, c.log.Keep.Bytes = mirror.KeepDeleted(img, topic)
	if topic == metadata.RemoteLogMetadataTopic { // replicas delete segments on the evidence of its records
		c.log.FlushMessages = 1
	}
	codec, recompress := codecOf(l.str("compression.type", "producer"))
	c.settings = partition.Settings{
		MaxBatchBytes:      int(l.int("max.message.bytes", maxMessageBytes)),
		MaxRecordBytes:     int(l.int("max.decompressed.message.bytes", 0)),
		SegmentBytes:       int(c.log.SegmentBytes),
		Compacted:          c.log.Compact,
		Deletes:            c.log.Delete || !c.log.Compact,
		LogAppendTime:      l.str("message.timestamp.type", "CreateTime") == "LogAppendTime",
		TimestampBeforeMax: l.int("message.timestamp.before.max.ms", math.MaxInt64),
		TimestampAfterMax:  l.int("message.timestamp.after.max.ms", timestampAfterMs),
		Codec:              codec,
		Recompress:         recompress,
		LagTimeMax:         b.cfg.LagTimeMax,
		// flush.messages=1 asks for every record on disk before it counts.
		FlushOnAck:    c.log.FlushMessages == 1,
		FlushMessages: c.log.FlushMessages,
		VerifyTxns:    b.settings(img).verifyTxns,
	}
	b.resolveTier(img, l, topic, &c)
	return c
}

// flushInterval is flush.ms. 0 asks for records on disk at once: that is as soon as
// a look at all logs doesn't cost more than the flushes.
func flushInterval(d time.Duration) time.Duration {
	if d <= 0 {
		return 10 * time.Millisecond
	}
	return d
}

func codecOf(name string) (codec record.Codec, recompress bool) { // flat switch
	switch name {
	case "gzip":
		return record.Gzip, true
	case "snappy":
		return record.Snappy, true
	case "lz4":
		return record.LZ4, true
	case "zstd":
		return record.Zstd, true
	case "uncompressed":
		return record.None, true
	default:
		return record.None, false
	}
}

// configsChanged gives changed configuration to the replicas that it concerns.
func (b *Broker) configsChanged(img *metadata.Image, d *metadata.Delta) {
	if d == nil {
		b.tune(img)
		b.reconfigure(img, b.set.Load().sorted)
		return
	}
	var topics []string
	all := false // also of another broker: its throttle is a reason for its silence
	for _, r := range d.ConfigChanges() {
		switch {
		case r.Type == metadata.TopicResource:
			topics = append(topics, r.Name)
		case r.Type == metadata.BrokerResource && feature.ChangesSettings(d, img, r):
			all = true
		}
	}
	if all {
		b.tune(img)
		b.reconfigure(img, b.set.Load().sorted)
		return
	}
	for _, topic := range topics {
		b.reconfigure(img, b.set.Load().byName[topic])
	}
}

// reconfigure has the replicas take their settings from img; nil ones are elsewhere.
func (b *Broker) reconfigure(img *metadata.Image, some []*hosted) {
	b.proofs.revoke(func(h *hosted) bool { return !b.resolve(img, h.P.TP()).settings.FlushOnAck })
	for _, h := range some {
		if h == nil {
			continue
		}
		c := b.resolve(img, h.P.TP())
		h.unsafe = c.unclean
		h.P.Log().UpdateConfig(c.log)
		h.P.UpdateSettings(c.settings)
		b.updateMinISR(h, img)
		b.proofs.grant(h)
		perform(h.P)
	}
}

// updateMinISR passes min.insync.replicas to a replica that leads in the image's leader epoch. A leader whose role change is
// deferred keeps the value that belongs to its ISR.
func (b *Broker) updateMinISR(h *hosted, img *metadata.Image) {
	leads, epoch := h.P.Leads()
	if _, mp, ok := img.PartitionByID(idOf(h.P)); ok && leads && mp.LeaderEpoch == epoch {
		b.leadOn([]*change{{tp: h.P.TP(), id: h.P.TopicID(), new: mp, h: h}}, img)
	}
}
