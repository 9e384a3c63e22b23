package config

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/auth"
	"tidemark/internal/auth/sasl"
	"tidemark/internal/broker"
	"tidemark/internal/configdef"
	"tidemark/internal/controller"
	"tidemark/internal/fetcher"
	"tidemark/internal/group"
	"tidemark/internal/logdir"
	"tidemark/internal/observer"
	"tidemark/internal/quorum"
	"tidemark/internal/quota"
	"tidemark/internal/setting"
)

// packages fills the settings structs that are passed to other packages.
func (c *Config) packages(v values) {
	c.FastFailureDetection = v.bool("tidemark.fast.failure.detection")
	c.JournalMaxBytes = v.int64("tidemark.journal.max.bytes")
	c.ClockConfirmedMs = v.int64("tidemark.clock.confirmed.ms")
	c.LostFoundMaxBytes = v.int64("tidemark.lostfound.max.bytes")
	c.Replicas = broker.Settings{
		LagTimeMax:      max(v.millis("replica.lag.time.max.ms"), 0),
		FetcherLoops:    c.threads(v, "num.replica.fetchers"),
		RecoveryThreads: c.threads(v, "num.recovery.threads.per.data.dir"),
		CordonedDirs:    v.list("cordoned.log.dirs"),
		QuotaSlots:      v.int("replication.quota.window.num"),
		QuotaSlot:       scaled(v.int64("replication.quota.window.size.seconds"), time.Second),
		VerifyTxns:      v.bool("transaction.partition.verification.enable"),
		NoCleaner:       !v.bool("log.cleaner.enable"),
		Disks:           c.disks(v),

		AdaptiveThrottle: v.bool("tidemark.reassignment.adaptive.throttle.enable"),
		DegradedPolicy:   v.raw("tidemark.degraded.broker.policy"),
	}
	c.Fetchers = fetcher.Settings{
		Loops:             c.threads(v, "num.replica.fetchers"),
		MaxWait:           v.millis("replica.fetch.wait.max.ms"),
		MinBytes:          int32(v.int64("replica.fetch.min.bytes")),
		MaxBytes:          int32(v.int64("replica.fetch.response.max.bytes")),
		PartitionMaxBytes: int32(v.int64("replica.fetch.max.bytes")),
		Backoff:           v.millis("replica.fetch.backoff.ms"),
		Timeout:           v.millis("replica.socket.timeout.ms"),
		Pipelining:        v.bool("tidemark.replica.fetch.pipelining"),
		MemoryBytes:       int(v.int64("tidemark.replica.fetch.memory.bytes")),
	}
	_, fixedResponse := v.set["replica.fetch.response.max.bytes"]
	_, fixedPartition := v.set["replica.fetch.max.bytes"]
	c.Fetchers.AdaptMaxBytes, c.Fetchers.AdaptPartitionMaxBytes = !fixedResponse, !fixedPartition
	c.Lifecycle = observer.LifecycleSettings{
		HeartbeatInterval:   v.millis("broker.heartbeat.interval.ms"),
		SessionTimeout:      v.millis("broker.session.timeout.ms"),
		RegistrationTimeout: v.millis("initial.broker.registration.timeout.ms"),
		DirFailureTimeout:   v.millis("log.dir.failure.timeout.ms"),
	}
	c.Quorum = quorum.Settings{
		SegmentBytes:     v.int64("metadata.log.segment.bytes"),
		SnapshotBytes:    v.int64("metadata.log.max.record.bytes.between.snapshots"),
		SnapshotInterval: v.millis("metadata.log.max.snapshot.interval.ms"),
		RetentionBytes:   v.int64("metadata.max.retention.bytes"),
		Retention:        v.millis("metadata.max.retention.ms"),
		AutoJoin:         v.bool("controller.quorum.auto.join.enable"),
	}
	c.Warnings = append(c.Warnings, assignorWarnings(v)...)
	c.GroupStateBytes, c.ProducerStateBytes = v.int64("tidemark.group.state.max.bytes"), v.int64("tidemark.producer.state.max.bytes")
	c.Groups = group.Config{
		MinSession:            v.millis("group.min.session.timeout.ms"),
		MaxSession:            v.millis("group.max.session.timeout.ms"),
		MaxSize:               v.int("group.max.size"),
		InitialRebalanceDelay: v.millis("group.initial.rebalance.delay.ms"),
		MetadataMax:           v.int("offset.metadata.max.bytes"),
		OffsetsRetention:      scaled(v.int64("offsets.retention.minutes"), time.Minute),
		RetentionCheck:        v.millis("offsets.retention.check.interval.ms"),
		Consumer:              consumerGroups(v),
		Share:                 shareGroups(v),
	}
}

func (c *Config) disks(v values) logdir.Settings {
	return logdir.Settings{
		HighWatermarks: max(v.millis("replica.high.watermark.checkpoint.interval.ms"), 0),
		RecoveryPoints: v.millis("log.flush.offset.checkpoint.interval.ms"),
		LogStarts:      v.millis("log.flush.start.offset.checkpoint.interval.ms"),
		Retention:      v.millis("log.retention.check.interval.ms"),
		InitialDelay:   cmp.Or(v.millis("log.initial.task.delay.ms"), -1), // logdir replaces 0 by the default
		ProducerCheck:  v.millis("producer.id.expiration.check.interval.ms"),
		RestartBytes:   v.int64("tidemark.recovery.max.bytes"),
		ReserveBytes:   v.int64("tidemark.log.dir.reserve.bytes"),
		TombstoneHold:  v.millis("tidemark.tombstone.hold.max.ms"),
		WriteBack:      v.bool("tidemark.log.writeback.enable"),
		ScrubRate:      v.int64("tidemark.scrub.bytes.per.second"),
		Tuning: logdir.Tuning{
			ProducerExpiry: v.millis("producer.id.expiration.ms"),
			Cleaners:       c.threads(v, "log.cleaner.threads"),
			CleanerBackoff: v.millis("log.cleaner.backoff.ms"),
			CleanerRate:    v.float("log.cleaner.io.max.bytes.per.second"),
			DedupeBytes:    v.int64("log.cleaner.dedupe.buffer.size"),
		},
	}
}

// own fills the groups that belong to no package.
func (c *Config) own(v values) {
	c.Wiring = Wiring{
		RequestTimeout:     v.millis("request.timeout.ms"),
		QuorumTimeout:      v.millis("controller.quorum.request.timeout.ms"),
		ControlledShutdown: v.bool("controlled.shutdown.enable"),
		StartupMax:         v.millis("server.max.startup.time.ms"),
	}
	if _, ok := v.set["replica.socket.receive.buffer.bytes"]; ok {
		c.Wiring.FetchBuffer = max(v.int("replica.socket.receive.buffer.bytes"), 0)
	}
	c.Serving = Serving{
		FetchMaxBytes: int32(v.int64("fetch.max.bytes")),
		Gather:        v.millis("tidemark.produce.gather.ms"),
		SessionSlots:  v.int("max.incremental.fetch.session.cache.slots"),
		RackAware:     rackAware(v.raw("replica.selector.class")),
	}
	c.TokenKey = sasl.TokenKey{Secret: auth.NewSecret(v.raw("delegation.token.secret.key"))}
	c.Quotas = Quotas{Clients: window(v, ""), Mutations: window(v, "controller.")}
	c.Transactions = transactions(v)
	c.ShareState = shareState(v)
	c.Offsets = Offsets{
		Partitions:    int32(v.int64("offsets.topic.num.partitions")),
		Replicas:      int16(v.int64("offsets.topic.replication.factor")),
		SegmentBytes:  v.int64("offsets.topic.segment.bytes"),
		CommitTimeout: v.millis("offsets.commit.timeout.ms"),
	}
}

func window(v values, prefix string) quota.Window {
	return quota.Window{Samples: v.int(prefix + "quota.window.num"),
		Length: 1000 * quota.Time(v.int64(prefix+"quota.window.size.seconds"))}
}

// rackAware accepts Kafka's class names, which people paste, and a short name.
func rackAware(class string) bool {
	return strings.EqualFold(class, "rack") || strings.HasSuffix(class, "RackAwareReplicaSelector")
}

// synonyms maps a topic config to the broker setting of the same meaning and unit.
var synonyms = map[string]string{
	"segment.bytes": "log.segment.bytes", "segment.index.bytes": "log.index.size.max.bytes",
	"index.interval.bytes": "log.index.interval.bytes", "flush.messages": "log.flush.interval.messages",
	"retention.bytes": "log.retention.bytes", "max.message.bytes": "message.max.bytes", "cleanup.policy": "log.cleanup.policy",
	"delete.retention.ms": "log.cleaner.delete.retention.ms", "min.compaction.lag.ms": "log.cleaner.min.compaction.lag.ms",
	"max.compaction.lag.ms": "log.cleaner.max.compaction.lag.ms", "min.cleanable.dirty.ratio": "log.cleaner.min.cleanable.ratio",
	"file.delete.delay.ms": "log.segment.delete.delay.ms", "min.insync.replicas": "min.insync.replicas",
	"unclean.leader.election.enable": "unclean.leader.election.enable", "compression.type": "compression.type",
	"compression.gzip.level": "compression.gzip.level", "compression.lz4.level": "compression.lz4.level",
	"compression.zstd.level": "compression.zstd.level", "preallocate": "log.preallocate",
	"message.timestamp.type":          "log.message.timestamp.type",
	"message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
	"message.timestamp.after.max.ms":  "log.message.timestamp.after.max.ms",
	"max.decompressed.message.bytes":  "max.decompressed.message.bytes",
	"local.retention.ms":              "log.local.retention.ms", "local.retention.bytes": "log.local.retention.bytes",
	"remote.copy.lag.ms": "log.remote.copy.lag.ms", "remote.copy.lag.bytes": "log.remote.copy.lag.bytes",
}

// tierSettings have no topic config, but are resolved with those because they can change at run time.
var tierSettings = []string{"follower.fetch.last.tiered.offset.enable", "remote.fetch.max.wait.ms",
	"remote.list.offsets.request.timeout.ms", "remote.log.storage.system.enable"}

func (c *Config) topics(v values) {
	d := map[string]string{}
	for topic, broker := range synonyms {
		d[topic] = v.raw(broker)
	}
	for _, name := range tierSettings {
		if _, given := v.set[name]; given {
			d[name] = v.raw(name)
		}
	}
	ms := func(t time.Duration) string {
		if t == 1<<63-1 {
			return strconv.FormatInt(1<<63-1, 10)
		}
		return strconv.FormatInt(t.Milliseconds(), 10)
	}
	d["retention.ms"] = "-1"
	if r := v.firstOf(unitKey{"log.retention.ms", time.Millisecond}, unitKey{"log.retention.minutes", time.Minute},
		unitKey{"log.retention.hours", time.Hour}); r >= 0 {
		d["retention.ms"] = ms(r)
	}
	d["segment.ms"] = ms(v.firstOf(unitKey{"log.roll.ms", time.Millisecond}, unitKey{"log.roll.hours", time.Hour}))
	d["segment.jitter.ms"] = ms(v.firstOf(unitKey{"log.roll.jitter.ms", time.Millisecond}, unitKey{"log.roll.jitter.hours", time.Hour}))
	d["flush.ms"] = ms(v.firstOf(unitKey{"log.flush.interval.ms", time.Millisecond},
		unitKey{"log.flush.scheduler.interval.ms", time.Millisecond}))
	c.Topics = Topics{AutoCreate: v.bool("auto.create.topics.enable"), Defaults: d}
	c.Cluster = controller.Settings{
		SessionTimeout:    v.millis("broker.session.timeout.ms"),
		NumPartitions:     int32(v.int64("num.partitions")),
		ReplicationFactor: int16(min(v.int64("default.replication.factor"), math.MaxInt16)),
		DeleteTopics:      v.bool("delete.topic.enable"),
		AutoRebalance:     v.bool("auto.leader.rebalance.enable"),
		RebalanceInterval: scaled(v.int64("leader.imbalance.check.interval.seconds"), time.Second),
		UncleanInterval:   v.millis("unclean.leader.election.interval.ms"),
		NoOpInterval:      v.millis("metadata.max.idle.interval.ms"),
		TokenLifetime:     v.millis("delegation.token.max.lifetime.ms"),
		TokenPeriod:       v.millis("delegation.token.expiry.time.ms"),
		TokenSweep:        v.millis("delegation.token.expiry.check.interval.ms"),
		Static:            d,
		GroupLimits:       groupLimits(v),
	}
	if _, given := v.set["num.partitions"]; given {
		c.Topics.Partitions = c.Cluster.NumPartitions
	}
	if _, given := v.set["default.replication.factor"]; given {
		c.Topics.Replicas = c.Cluster.ReplicationFactor
	}
}

// groupLimits are the settings group.KIND.min.* and group.KIND.max.*.
func groupLimits(v values) map[string]int64 {
	out := map[string]int64{}
	for _, k := range configdef.BrokerSettings() {
		if parts := strings.SplitN(k.Name, ".", 4); k.Kind == setting.Int && len(parts) == 4 && parts[0] == "group" &&
			(parts[2] == "min" || parts[2] == "max") {
			out[k.Name] = v.int64(k.Name)
		}
	}
	return out
}
