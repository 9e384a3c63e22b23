package histories

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/journal"
	"tidemark/test/procedures"
	"tidemark/test/virtual"
)

const replicationFactor = 3

// history is one run. Only the test's goroutine uses it.
type history struct {
	*virtual.Cluster
	plan     plan
	client   *kgo.Client
	admin    *kadm.Client
	workload procedures.Workload
	bookmark int64    // see bookmarks
	archive  *archive // nil unless the cluster is old

	explained map[journal.Kind]time.Time // since when a fault explains each protection
	disturbed time.Time                  // of the first fault
	restarted bool                       // by an operation
	flipped   bool                       // a replica may still be corrupt
}

// newHistory formats the nodes. They have default settings, except for those that the durability guarantee names.
func newHistory(t *testing.T, p plan) *history {
	p.Settings = append(p.Settings, "min.insync.replicas=2")
	if p.flushed {
		p.Settings = append(p.Settings, "log.flush.interval.messages=1")
	}
	h := &history{Cluster: virtual.NewCluster(t, p.Layout), plan: p, explained: map[journal.Kind]time.Time{}}
	h.Note("old: %v, calm: %v, disk delay: %v", p.old, p.calm, p.diskDelay)
	h.client = h.Client()
	h.admin = kadm.NewClient(h.client)
	return h
}

// begin starts the cluster and the applications.
func begin(t *testing.T, p plan) *history {
	h := newHistory(t, p)
	if p.old {
		h.age(newRandom(p.random.Uint64()))
	}
	for _, n := range h.Nodes {
		n.Disk.Slow(p.diskDelay)
	}
	h.Start()
	for _, topic := range procedures.WorkloadTopics() {
		h.createTopic(topic)
	}
	h.setConfig(kmsg.ConfigResourceTypeGroupConfig, procedures.ShareGroupID, "share.auto.offset.reset", new("earliest"))
	h.workload = procedures.StartWorkload(t.Context(), h.ClientOptions())
	h.Must(h.workload.Check(h.Await))
	h.AwaitHealthy()
	return h
}

// topicConfigs make segments roll, and so compaction run, within a history.
func topicConfigs(t procedures.Topic) map[string]*string {
	return map[string]*string{"cleanup.policy": &t.CleanupPolicy, "segment.ms": new("20000")}
}

// except ignores the error of a request whose earlier attempt has succeeded.
func except(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

func (h *history) createTopic(t procedures.Topic) {
	h.Await("creating "+t.Name, func(ctx context.Context) error {
		_, err := h.admin.CreateTopic(ctx, t.Partitions, replicationFactor, topicConfigs(t), t.Name)
		return except(err, kerr.TopicAlreadyExists)
	})
}

// setConfig deletes the config if value is nil.
func (h *history) setConfig(kind kmsg.ConfigResourceType, resource, name string, value *string) {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}}}
	h.Await("changing "+name, func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, h.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
}

// partitions returns all partitions in a fixed order, including the internal ones.
func (h *history) partitions() (all []kadm.PartitionDetail) {
	h.Await("listing the topics", func(ctx context.Context) error {
		topics, err := h.admin.ListTopicsWithInternal(ctx)
		all = nil
		for _, t := range topics.Sorted() {
			all = append(all, t.Partitions.Sorted()...)
		}
		return err
	})
	return all
}

// play lets the actions overlap, ends them, and requires the cluster to recover.
func (h *history) play(round ...action) {
	r := newRandom(h.plan.random.Uint64()) // so that a round's timing does not change the later rounds
	h.advanceBookmarks()
	var ends []func()
	for _, a := range round {
		h.Note("--- %s", a.name)
		if a.class != operation {
			h.explain(outage...)
		}
		if end := a.begin(h, newRandom(r.Uint64())); end != nil {
			ends = append(ends, end)
		}
		h.Pass(time.Duration(r.Int64N(int64(pick(r, 100*time.Millisecond, 3*time.Second, 15*time.Second, 40*time.Second)))))
	}
	h.Note("--- end of the round")
	for _, end := range slices.Backward(ends) {
		end()
		h.Pass(pick(r, 0, 0, 2*time.Second))
	}
	h.awaitRecovery()
	h.Must(h.workload.Check(h.Await))
	h.checkBookmarks()
	if h.archive != nil {
		h.archive.extend(h)
		h.archive.check(h)
		h.archive.checkReplicas(h)
	}
	h.Note("--- recovered")
}

func (h *history) awaitRecovery() {
	h.AwaitHealthy()
	if h.flipped {
		h.workload.SetSparse(true) // a scrub pass takes minutes
		h.AwaitWithin(10*time.Minute, "a corrupt replica is not repaired", h.compareReplicas)
		h.workload.SetSparse(false)
		h.flipped = false
		h.AwaitHealthy()
	}
}

func (h *history) finish() {
	h.Await("the replicas differ", h.compareReplicas)
	h.checkProtections()
	h.T.Log(h.workload.Sent(), "records")
}
