package configs

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/api"
	"tidemark/internal/controller"
	"tidemark/internal/feature"
	"tidemark/internal/metadata"
	"tidemark/internal/setting"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker setting can be changed while the broker runs if topics inherit it,
// under the first of its names, if the node applies it itself, or if it tunes
// what isn't here. All others count at the next start, and a change of them is
// refused: it would look as if it had been made.

// applied are the settings that package broker and the listeners follow.
var applied = []string{
	"tidemark.reassignment.adaptive.throttle.enable", "tidemark.degraded.broker.policy",
	"log.cleaner.backoff.ms", "log.cleaner.dedupe.buffer.size", "log.cleaner.io.max.bytes.per.second", "log.cleaner.threads",
	"num.recovery.threads.per.data.dir", "num.replica.fetchers", "producer.id.expiration.ms", "transaction.partition.verification.enable",
	"max.connections", "max.connections.per.ip", "max.connections.per.ip.overrides", "max.connection.creation.rate",
	"tidemark.ssl.reload.validation.enable", "tidemark.clock.confirmed.ms",
	"group.consumer.assignment.interval.ms", "group.share.assignment.interval.ms",
	"errors.deadletterqueue.auto.create.topics.enable", "errors.deadletterqueue.topic.name.prefix",
	"follower.fetch.last.tiered.offset.enable", "remote.fetch.max.wait.ms", "remote.list.offsets.request.timeout.ms",
	"remote.log.index.file.cache.total.size.bytes", "remote.log.manager.copier.thread.pool.size",
	"remote.log.manager.expiration.thread.pool.size", "remote.log.manager.copy.max.bytes.per.second",
	"remote.log.manager.fetch.max.bytes.per.second",
	cordonedDirs,
}

// cordonedDirs can be set for a single broker only.
const cordonedDirs = "cordoned.log.dirs"

const (
	noThreads  = "Tidemark does not use fixed-size thread pools"
	noGroups   = "this group type is not supported"
	noBuffer   = "coordinators do not use this buffer"
	noKerberos = "Kerberos is not supported"
	noJSSE     = "Tidemark does not use Java's security providers"
	noRefresh  = "tokens are refreshed after 80% of their lifetime"
	noIO       = "the log cleaner does not use I/O buffers"
)

// idle are the settings that change nothing here, and why.
var idle = map[string]string{
	"background.threads": noThreads, "num.io.threads": noThreads, "num.network.threads": noThreads,
	"log.cleaner.io.buffer.size": noIO, "log.cleaner.io.buffer.load.factor": noIO,
	"group.coordinator.cached.buffer.max.bytes": noBuffer, "share.coordinator.cached.buffer.max.bytes": noBuffer,
	"group.streams.assignment.interval.ms":   noGroups,
	"group.consumer.assignor.offload.enable": noThreads, "group.share.assignor.offload.enable": noThreads,
	"group.streams.assignor.offload.enable":        noGroups,
	"remote.log.manager.follower.thread.pool.size": noThreads,
	"remote.log.reader.threads":                    noThreads,
	"metric.reporters":                             "metrics are served by the admin API",
}

// idleSecurity are the listener settings that change nothing here, and why. As in Kafka, they can
// be set only for a single broker.
var idleSecurity = map[string]string{
	"sasl.kerberos.kinit.cmd": noKerberos, "sasl.kerberos.min.time.before.relogin": noKerberos,
	"sasl.kerberos.principal.to.local.rules": noKerberos, "sasl.kerberos.service.name": noKerberos,
	"sasl.kerberos.ticket.renew.jitter": noKerberos, "sasl.kerberos.ticket.renew.window.factor": noKerberos,
	"sasl.login.refresh.buffer.seconds": noRefresh, "sasl.login.refresh.min.period.seconds": noRefresh,
	"sasl.login.refresh.window.factor": noRefresh, "sasl.login.refresh.window.jitter": noRefresh,
	"ssl.keymanager.algorithm": noJSSE, "ssl.trustmanager.algorithm": noJSSE, "ssl.provider": noJSSE,
	"ssl.secure.random.implementation": noJSSE,
}

// throttles are set by tools while they move replicas; they have no static form.
var throttles = func() map[string]setting.Def {
	all := map[string]setting.Def{}
	for _, name := range []string{"follower.replication.throttled.rate", "leader.replication.throttled.rate",
		"replica.alter.log.dirs.io.max.bytes.per.second"} {
		all[name], _ = setting.Parse(name + "\tlong\t-\t0..")
	}
	return all
}()

// threadCounts may at most double or halve at a time, so that a slip of the
// finger doesn't start a million of them.
var threadCounts = []string{
	"log.cleaner.threads", "num.recovery.threads.per.data.dir", "num.replica.fetchers",
	"background.threads", "num.io.threads", "num.network.threads", "remote.log.reader.threads",
	"remote.log.manager.copier.thread.pool.size", "remote.log.manager.expiration.thread.pool.size",
	"remote.log.manager.follower.thread.pool.size",
}

// scaledByCores have a default that follows the machine. Any lower count may replace it, as it may replace Kafka's default.
var scaledByCores = []string{"log.cleaner.threads", "num.recovery.threads.per.data.dir", "num.replica.fetchers"}

// doors are limits that single listeners may have, too, and that may be 0 in a file; a
// running broker would lock itself up.
var doors = []string{"max.connections", "max.connection.creation.rate"}

// renewable are the settings of a listener's certificates that count at once when they are
// changed for one broker.
var renewable = []string{"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.key",
	"ssl.keystore.certificate.chain", "ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password",
	"ssl.truststore.certificates"}

// Renews reports whether a setting, by its name with the listener's prefix, is one of them.
func Renews(name string) bool {
	general := ofListener(name)
	return general != name && slices.Contains(renewable, general)
}

// Idle says why a broker setting that can be changed has no effect, or "".
func Idle(name string) string { return cmp.Or(idle[name], idleSecurity[name]) }

// IsDynamic reports whether a broker setting can change without a restart, if only with a listener's prefix.
func IsDynamic(name string) bool { return dynamicSetting(name) || slices.Contains(renewable, name) }

func dynamicSetting(name string) bool {
	_, inherited := synonymOf(name)
	_, throttle := throttles[name]
	state, _ := feature.LookupState(metadata.BrokerResource, name)
	return inherited || throttle || slices.Contains(applied, name) || slices.Contains(doors, ofListener(name)) ||
		Renews(name) || Idle(name) != "" || state.Visibility == feature.Public || metadata.IsRackConfig(name)
}

// synonymOf finds the topic config that inherits from a broker setting.
func synonymOf(name string) (controller.TopicConfig, bool) {
	def, ok := topicConfigsBySetting[name]
	if !ok || def.Synonyms[0] != name {
		return controller.TopicConfig{}, false
	}
	return def, true
}

// family lists the settings that mean the same in different units, the finest
// first, or name alone.
func family(name string) []string {
	if def, ok := topicConfigsBySetting[name]; ok {
		return def.Synonyms
	}
	return []string{name}
}

var topicConfigsBySetting = func() map[string]controller.TopicConfig {
	m := map[string]controller.TopicConfig{}
	for _, def := range controller.TopicConfigs() {
		for _, name := range def.Synonyms {
			m[name] = def
		}
	}
	return m
}()

// checkSettings reports why broker settings can't get these values while the
// broker runs, or nil. Settings that nobody knows may have any.
func (a *describeConfigsAPI) checkSettings(img *metadata.Image, set []assignment) error {
	changed := map[string]string{}
	for _, s := range set {
		def, ok := throttles[s.name]
		if !ok {
			def = a.settings[s.name].Def
		}
		if general := ofListener(s.name); slices.Contains(doors, general) || Renews(s.name) {
			def = a.settings[general].Def
		}
		if def.Kind == "" || s.list && def.Kind != setting.List { // the controller knows what can't be appended to
			continue
		}
		value, err := def.Normal(s.value)
		if err != nil {
			return api.Errorf(kerr.InvalidRequest, "%s", err)
		}
		if err := a.checkThreads(img, s.name, value); err != nil {
			return err
		}
		if value == "0" && slices.Contains(doors, ofListener(s.name)) {
			return api.Errorf(kerr.InvalidRequest, "Invalid value 0 for configuration %s: "+
				"the broker would reject all new connections", s.name)
		}
		if !s.list {
			changed[s.name] = value
		}
	}
	if a.Static == nil || len(changed) == 0 {
		return nil
	}
	// What is set already may be of an earlier release, which took what is refused
	// today: then the change is judged by itself.
	all := a.dynamic(img)
	if a.Static.Changed(all) != nil {
		all = map[string]string{}
	}
	maps.Copy(all, changed)
	if err := a.Static.Changed(all); err != nil {
		return api.Errorf(kerr.InvalidRequest, "%s", err)
	}
	return nil
}

// dynamic is what is set for this broker: its own settings on top of everybody's.
func (a *describeConfigsAPI) dynamic(img *metadata.Image) map[string]string {
	all := map[string]string{}
	for _, name := range []string{"", strconv.Itoa(int(a.Self))} {
		maps.Copy(all, img.Configs[metadata.Resource{Type: metadata.BrokerResource, Name: name}])
	}
	maps.DeleteFunc(all, func(name, _ string) bool { return !dynamicSetting(name) })
	return all
}

func (a *describeConfigsAPI) checkThreads(img *metadata.Image, name, value string) error {
	now := a.synonyms(img, name, family(name), false)
	if !slices.Contains(threadCounts, name) || len(now) == 0 {
		return nil
	}
	was, err := strconv.Atoi(strings.TrimSpace(now[0].value))
	next, _ := strconv.Atoi(value)
	switch {
	case err != nil || was < 1: // not a number of threads that anything can be compared with
	case next > 2*was:
		return api.Errorf(kerr.InvalidRequest,
			"Invalid value %d for configuration %s: Value must be no more than double the current one, %d", next, name, was)
	case now[0].source == kmsg.ConfigSourceDefaultConfig && slices.Contains(scaledByCores, name):
	case next < was/2:
		return api.Errorf(kerr.InvalidRequest,
			"Invalid value %d for configuration %s: Value must be at least half the current one, %d", next, name, was)
	}
	return nil
}

// ofListener finds the setting behind one of a single listener.
func ofListener(name string) string {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return name
	}
	_, rest, _ = strings.Cut(rest, ".")
	return rest
}
