package procedures

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tidemark/test/cluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tierProcedures follow docs/operations/tiered-storage.md.
var tierProcedures = catalog{
	{name: "tier-enable", run: (*world).enableTiering, anyRelease: true, mistakes: slips(noWait, oddSetting, lostMount),
		needs: func(s state) bool { return s.tier == untiered }, effect: setTier(uploaded)},
	{name: "tier-evict", run: (*world).evict, anyRelease: true, mistakes: []mistake{oddSetting, lostMount},
		needs: func(s state) bool { return s.tier == uploaded }, effect: setTier(evicted)},
	{name: "tier-disable", run: (*world).disableTiering, mistakes: slips(), needs: isTiered, effect: setTier(untiered)},
	{name: "tier-unset", run: (*world).unsetTiering, mistakes: slips(), needs: isTiered, effect: setTier(untiered)},
	{name: "tier-copy-back", run: (*world).copyBack, command: "tiered disable", mistakes: slips(), needs: isTiered,
		effect: setTier(untiered)},
	{name: "tier-drill", run: (*world).drillBucket, command: "tiered drill", mistakes: slips(), needs: isTiered},
	{name: "lose-objects", run: (*world).loseObjects, needs: isTiered},
	{name: "recover-partition", run: (*world).recoverPartition, mistakes: []mistake{interrupt, repeat}, needs: allVoters},
	{name: "recover-bucket", run: (*world).recoverBucket, mistakes: slips(),
		needs:  func(s state) bool { return isTiered(s) && s.backedUp },
		effect: func(s *state) { *s = state{lasting: lasting{tier: evicted}} }},
}

var tieredTopics = []string{orders, invoices}

func isTiered(s state) bool { return s.tier != untiered }

func setTier(to tierState) func(*state) { return func(s *state) { s.tier, s.diskCopy = to, false } }

// tiers are a partition's ranges in tidemark topics describe.
type tiers struct{ LogStart, RemoteEnd, LocalStart int64 }

func (w *world) awaitTiers(topic, what string, reached func(tiers) bool) map[partition]tiers {
	all := map[partition]tiers{}
	w.await("topics describe "+topic+" shows "+what, func() error {
		var described struct {
			Places []struct {
				Partition int32
				Tier      *tiers
			}
		}
		if err := w.query(w.active, &described, "topics describe %s", topic); err != nil {
			return err
		}
		for _, p := range described.Places {
			if p.Tier == nil || !reached(*p.Tier) {
				return fmt.Errorf("partition %d has %+v", p.Partition, p.Tier)
			}
			all[partition{topic, p.Partition}] = *p.Tier
		}
		return nil
	})
	return all
}

func (w *world) awaitUploads() {
	for _, topic := range tieredTopics {
		w.awaitTiers(topic, "remote offsets", func(t tiers) bool { return t.RemoteEnd > t.LogStart })
	}
}

func (w *world) enableTiering() {
	for _, topic := range tieredTopics {
		w.change(w.active, "topics alter %s --config remote.storage.enable=true --config local.retention.ms=3600000 "+
			"--config remote.log.copy.disable=false --yes", topic)
	}
	if w.mistake != noWait && !w.misconfigured() {
		w.awaitUploads()
	}
}

// evict stands for the passing of the local retention.
func (w *world) evict() {
	for _, topic := range tieredTopics {
		w.run(w.active, "topics alter %s --config local.retention.ms=1000 --yes", topic)
	}
	if w.misconfigured() {
		return
	}
	for _, topic := range tieredTopics {
		w.awaitTiers(topic, "offsets that are only remote", func(t tiers) bool { return t.LocalStart > t.LogStart })
	}
}

var statedLoss = regexp.MustCompile(`Partition (\d+) loses offsets \d+ to (\d+)`)

// statedStarts returns the new log start offsets of the partitions that lose records according to a command's plan.
func (w *world) statedStarts(topic, line string) map[partition]int64 {
	starts := map[partition]int64{}
	for _, match := range statedLoss.FindAllStringSubmatch(w.run(w.active, "%s --dry-run", line).text, -1) {
		w.quote(match[0])
		index, _ := strconv.ParseInt(match[1], 10, 32)
		last, _ := strconv.ParseInt(match[2], 10, 64)
		starts[partition{topic, int32(index)}] = last + 1
	}
	return starts
}

// stopUploads also stops the local deletion, so the ranges that commands show afterwards are final.
func (w *world) stopUploads() {
	for _, topic := range tieredTopics {
		w.run(w.active, "topics alter %s --config remote.log.copy.disable=true --config local.retention.ms=-2 "+
			"--config local.retention.bytes=-2 --yes", topic)
	}
	w.traffic(2)
}

// disableTiering uses Kafka's configs. The operator expects to lose only what the command names, and nothing
// that topics describe shows as local.
func (w *world) disableTiering() {
	w.stopUploads()
	for _, topic := range tieredTopics {
		line := "topics alter " + topic + " --config remote.storage.enable=false --config remote.log.delete.on.disable=true"
		stated := w.statedStarts(topic, line)
		for p, t := range w.awaitTiers(topic, "the local offsets", func(tiers) bool { return true }) {
			w.note("%s is local from offset %d", p, t.LocalStart)
			w.ledger.deleteBefore(p, min(stated[p], t.LocalStart))
		}
		w.change(w.active, "%s --yes", line)
	}
}

// unsetTiering disables tiering as a side effect. The operator expects to lose only what the command names.
func (w *world) unsetTiering() {
	w.stopUploads()
	for _, topic := range tieredTopics {
		w.run(w.active, "topics alter %s --config remote.log.delete.on.disable=true --yes", topic)
		line := "topics alter " + topic + " --unset-config remote.storage.enable"
		for p, start := range w.statedStarts(topic, line) {
			w.ledger.deleteBefore(p, start)
		}
		w.change(w.active, "%s --yes", line)
	}
}

func (w *world) copyBack() {
	for _, topic := range tieredTopics {
		w.change(w.active, "tiered disable %s --copy-back --yes --wait", topic)
	}
}

func (w *world) drillBucket() {
	w.awaitUploads()
	w.change(w.active, "tiered drill %s", w.active.bucket())
}

// loseObjects removes a partition's objects, as a lifecycle rule would. Once that is reported, the operator restores them.
func (w *world) loseObjects() {
	s := w.active
	w.awaitUploads()
	objects, err := filepath.Glob(filepath.Join(s.bucket(), orders+"-*", "1", "*"))
	w.must(err)
	versions, err := os.MkdirTemp(w.dir, "versions-")
	w.must(err)
	w.note("remove the %d objects of %s-1 from the store", len(objects), orders)
	var removed []string
	for _, object := range objects {
		if os.Rename(object, filepath.Join(versions, filepath.Base(object))) == nil { // a broker may have deleted it
			removed = append(removed, object)
		}
	}
	verify := fmt.Sprintf("tiered verify %s %s", s.bucket(), s.ifSupported("tiered verify", "--bootstrap-server $"+s.name))
	verified := w.try(s, "%s", verify)
	if verified.err == nil && !uploadedAgain(removed) {
		w.report(violation{falseReport, "tiered verify succeeds although objects are missing"})
	}
	// The consumers are at the log end, so the brokers' audit has to notice the loss. A leader with a local copy repairs it.
	err = w.poll(patience, func() error {
		if uploadedAgain(removed) && w.try(s, "%s", verify).err == nil {
			return nil
		}
		return w.reports(s, "TIER_OBJECT_LOST")
	})
	if err != nil {
		w.report(violation{falseReport, "objects are missing, but " + err.Error()})
	}
	w.note("restore the objects")
	for _, object := range removed {
		w.must(os.MkdirAll(filepath.Dir(object), 0o755))
		w.must(os.Rename(filepath.Join(versions, filepath.Base(object)), object))
	}
}

// uploadedAgain reports whether the store has a segment that begins no later than a removed one. Names begin with the padded offset.
func uploadedAgain(removed []string) bool {
	baseOffset := func(object string) string { return strings.Split(filepath.Base(object), "-")[0] }
	return slices.ContainsFunc(removed, func(object string) bool {
		segments, _ := filepath.Glob(filepath.Join(filepath.Dir(object), "*.log")) // sorted
		return filepath.Ext(object) == ".log" && len(segments) > 0 && baseOffset(segments[0]) <= baseOffset(object)
	})
}

// recoverPartition loses the disk of a partition's only replica, after all its records were uploaded.
func (w *world) recoverPartition() {
	s, p := w.active, partition{fmt.Sprint("archive-", w.steps), 0}
	w.run(s, "topics create %s --partitions 1 --replication-factor 1 --config remote.storage.enable=true "+
		"--config local.retention.ms=1000", p.topic)
	w.note("produce two records to %s", p.topic)
	records := []*kgo.Record{w.ledger.add(p, optional, 0), w.ledger.add(p, optional, 0)}
	w.must(w.write(s, adminUser, records...))
	w.ledger.acknowledge(records...)
	w.awaitTiers(p.topic, "no upload lag", func(t tiers) bool { return t.RemoteEnd == int64(len(records)) })
	s.Expect(cluster.RecordLoss)
	w.replaceDisk(w.leader(s, p.topic))
	w.change(s, "tiered recover %s --topic %s --yes", s.bucket(), p.topic)
	w.inSync(s)
	w.report(w.ledger.checkRecords(w.read(s, p.topic), w.ledger.snapshot(), p.topic)...)
	w.run(s, "topics delete %s --yes", p.topic)
}

// recoverBucket replaces a lost cluster: the tiered topics come from the bucket, and the rest from the backup.
func (w *world) recoverBucket() {
	w.awaitUploads()
	lost := w.replaceCluster(w.active.store)
	line := "tiered recover " + lost.bucket()
	var plan struct {
		Topics []struct {
			Name       string
			Partitions []struct {
				Partition int32
				End       int64
			}
		}
	}
	if strings.Contains(w.try(w.active, "%s --dry-run", line).text, "two histories") {
		w.dropEarlierHistory(lost)
	}
	w.preview(w.active, &plan, line)
	for _, topic := range plan.Topics {
		for _, p := range topic.Partitions {
			w.note("the plan ends %s-%d at offset %d", topic.Name, p.Partition, p.End)
			w.ledger.loseFrom(partition{topic.Name, p.Partition}, p.End)
		}
	}
	w.ledger.each(func(e *entry) {
		if e.promise == optional { // the restore appends the records that only the backup has
			e.offset, e.promise = unknownOffset, lost.backup.records.of(e.id)
		}
	})
	w.change(w.active, "%s --yes", line)
	w.change(w.active, "%s --yes", w.restoreCommand(lost))
	w.restored(lost.backup, jobs, accounts)
}

// dropEarlierHistory removes the segments that a restore of the disks has superseded.
func (w *world) dropEarlierHistory(s *site) {
	var verified struct {
		Topics []struct {
			Partitions []struct{ EarlierHistory []string }
		}
	}
	w.must(w.query(s, &verified, "tiered verify %s", s.bucket()))
	for _, topic := range verified.Topics {
		for _, p := range topic.Partitions {
			for _, segment := range p.EarlierHistory {
				pattern := filepath.Join(s.bucket(), segment) + ".*"
				w.print("rm " + pattern)
				objects, err := filepath.Glob(pattern)
				w.must(err)
				for _, object := range objects {
					w.must(os.Remove(object))
				}
			}
		}
	}
}

// collectStrays follows the advice to copy what brokers have uploaded under a wrong prefix, if a finding gives it.
func (w *world) collectStrays(s *site, prefix string) {
	strays, err := filepath.Glob(prefix + "*-*/*/*")
	w.must(err)
	if len(strays) == 0 {
		return
	}
	if w.poll(w.settling, func() error { return w.reports(s, "TIER_FOREIGN_STORE") }) != nil {
		return // the oracle shows whether that matters
	}
	w.note("move %s* to %s/", prefix, s.bucket())
	for _, object := range append(strays, prefix+"tidemark-cluster") {
		target := filepath.Join(s.bucket(), strings.TrimPrefix(object, prefix))
		w.must(os.MkdirAll(filepath.Dir(target), 0o755))
		if os.Link(object, target) == nil { // never replaces an object
			w.must(os.Remove(object))
		}
	}
}
