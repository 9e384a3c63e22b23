package histories

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/journal"
	"tidemark/internal/ops"
	"tidemark/test/cluster"
	"tidemark/test/level"
	"tidemark/test/virtual"
)

// These tests reproduce the "Open gaps" of docs/internals/safety.md.

func (s *script) wantKnownLoss(value string, steps func()) {
	s.T.Helper()
	s.Expect(cluster.RecordLoss)
	if lost := s.lostRecords(steps); !slices.Contains(lost, value) {
		s.T.Errorf("the record %q survives; if this gap is closed, use wantNoLoss and update safety.md", value)
	}
}

func TestGapBestLogElectionDuringARepair(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newRepairScript(t)
		s.Expect(cluster.UnflushedFiles, `below its own high watermark`)
		s.wantKnownLoss("moved", func() {
			s.write(kgo.AllISRAcks(), "flipped", "moved")
			s.settle()
			fetches := s.hold(s.b, isReplicaFetch)
			s.corrupt("flipped")
			s.a.CutPower(0)
			s.c.CutPower(0)
			fetches.Release()
		})
	})
}

func TestGapBestLogElectionDuringARebuild(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newScript(t, "log.cleanup.policy=compact", "log.roll.ms=1000", "log.cleaner.min.cleanable.ratio=0.01",
			"log.cleaner.delete.retention.ms=1000", "tidemark.tombstone.hold.max.ms=1000")
		s.create(1, s.a, s.b)
		s.wantKnownLoss("first", func() {
			s.b.Stop()
			s.Must(s.client.ProduceSync(t.Context(), &kgo.Record{Topic: scriptTopic, Key: []byte("deleted")}).FirstErr())
			for range 5 { // the cleaner purges the tombstone
				s.Pass(20 * time.Second)
				s.write(kgo.AllISRAcks(), "filler")
			}
			fetches := s.hold(s.b, fetchesFromTheStart)
			s.awaitEvent(s.b, journal.LogReset)
			s.a.Kill()
			s.a.ReplaceDisk()
			s.configure("unclean.leader.election.enable", "true") // or the controller would wait for the old disk
			fetches.Release()
		})
	})
}

func fetchesFromTheStart(r virtual.Request) bool {
	return isReplicaFetch(r) && slices.ContainsFunc(r.Body.(*kmsg.FetchRequest).Topics, func(t kmsg.FetchRequestTopic) bool {
		return t.Partitions[0].FetchOffset == 0
	})
}

func TestGapELRIsEnabledAgainDuringAnOutage(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newScript(t)
		s.create(2, s.a, s.b)
		s.wantKnownLoss("committed", func() {
			s.divergeAndCrash()
			s.setELRVersion(0, ops.SafeDowngrade)
			s.setELRVersion(1, ops.Upgrade)
		})
	})
}

func TestGapELRIsEnabledDuringAShrink(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newScript(t, "min.insync.replicas=2")
		s.a.Settings = []string{"min.insync.replicas=1"}
		s.create(0, s.a, s.b)
		s.setELRVersion(0, ops.SafeDowngrade)
		s.setConfig(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", nil)
		s.wantKnownLoss("unreplicated", func() { s.raiseDuringShrink(func() { s.setELRVersion(1, ops.Upgrade) }) })
	})
}

func TestGapReassignmentDuringAStalledRepair(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newRepairScript(t)
		s.wantKnownLoss("acknowledged", func() {
			s.stallRepair(func() {
				s.spare.Stop()
				s.requestReassignment(kadm.AlterPartitionAssignmentsReq{scriptTopic: {0: ids(s.Brokers)}})
				s.requestReassignment(kadm.AlterPartitionAssignmentsReq{scriptTopic: {0: nil}}) // the cancellation raises the leader epoch
			})
		})
	})
}

// Broker a learns in one image that it leads again, now alone, and that the minimum is lower.
func TestGapReelectionDuringAStalledWrite(t *testing.T) {
	level.Long(t)
	virtual.Run(t, virtual.Options{Rebuild: true}, func(t *testing.T) {
		s := newScript(t)
		s.create(3, s.a, s.b, s.c)
		s.requestReassignment(kadm.AlterPartitionAssignmentsReq{scriptTopic: {0: {s.c.ID, s.a.ID, s.b.ID}}})
		s.wantKnownLoss("unreplicated", func() {
			s.b.Stop()
			s.write(kgo.LeaderAck(), "unreplicated")
			late := s.hold(s.a, isMetadataFetch)
			heal := s.a.Disk.Slow(4 * time.Second)
			s.write(kgo.NoAck(), "stalled")
			s.Pass(time.Millisecond)
			heal()
			election := kmsg.NewElectLeadersRequest()
			_, err := election.RequestWith(t.Context(), s.configurer)
			s.Must(err)
			s.c.Kill()
			s.awaitISR(s.a)
			s.setMinISR(2)
			late.Release()
			s.failOver(s.b)
		})
	})
}
