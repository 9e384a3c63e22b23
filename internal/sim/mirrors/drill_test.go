package mirrors

import (
	"fmt"
	"strconv"
	"testing"

	"tidemark/internal/controller"
	"tidemark/internal/mirror"
)

// runWithoutGroups runs only the brokers and the producers. With done, it runs without faults until that is true.
func (w *world) runWithoutGroups(steps int, done func() bool) {
	w.faults, w.producing = done == nil, done == nil
	for range steps {
		w.step()
		if done != nil && done() {
			return
		}
	}
	if done != nil {
		w.failf("Liveness: the drill does not proceed; add -run TestDrills")
	}
}

func (w *world) drill() {
	const limit = 20_000
	b := w.b
	w.runWithoutGroups(w.rng.IntN(800), nil)
	w.must(b.alter(mirror.Request{Action: mirror.Failover}))
	w.runWithoutGroups(limit, func() bool { return b.state().State == mirror.Promoted })
	clear(b.producers)
	w.runWithoutGroups(w.rng.IntN(500), nil)
	w.drilled = true
	w.must(b.alter(mirror.Request{Action: mirror.Revert,
		Topics: []mirror.TopicRequest{{Name: tp.Topic, PromotionEpoch: b.state().PromotionEpoch}}}))
	w.runWithoutGroups(w.rng.IntN(800), nil)
	w.runWithoutGroups(limit, func() bool {
		if !b.settled() || !w.a.settled() || len(mirror.Switching(b.image())) > 0 || mirror.PartitionOf(b.image(), tp).Rebuild {
			return false
		}
		own, source := b.leader().p, w.a.leader().p
		return own.LogEnd() == source.LogEnd() && own.LogStart() >= source.LogStart()
	})
	b.checkCopy()
}

// After each of several drills with kills, deposed leaders and deletions in both clusters, every replica of the standby has exactly
// the source's records.
func TestDrills(t *testing.T) {
	seeds := []uint64{*seedFlag}
	if *seedFlag == 0 {
		seeds = []uint64{108} // the drill deletes records beyond the fork
		for i := range *seedsFlag / 8 {
			seeds = append(seeds, i+1)
		}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(seed, map[string]int{})
			w.t, w.unclean, w.localUnclean, w.keepRecords, w.log.Compact = t, false, false, false, false
			w.a, w.b = newCluster(w, "A"), newCluster(w, "B")
			w.a.decide(&controller.CreateTopics{Topics: []controller.NewTopic{{Name: tp.Topic, Partitions: 1, ReplicationFactor: 3,
				Configs: []controller.ConfigEntry{{Name: "min.insync.replicas", Value: new(strconv.Itoa(w.minISR))}}}}})
			w.follow(w.b, w.a)
			w.must(w.b.alter(mirror.Request{Action: mirror.AddTopics, Topics: []mirror.TopicRequest{{Name: tp.Topic, Partitions: 1,
				SourceTopicID: w.a.topicID(), ReplicationFactor: 3,
				Configs: map[string]string{"min.insync.replicas": strconv.Itoa(w.minISR)}}}}))
			for range 3 {
				w.drill()
			}
		})
	}
}
