package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/controller"
	"tidemark/internal/diagnosis/forecast"
	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/ops"
	"tidemark/internal/peer"
	"tidemark/internal/placement"
	"tidemark/internal/status"
)

// KafkaCluster builds the input of a forecast from standard Kafka requests, so that forecasts
// also work for Apache Kafka. Tidemark-only details are left out.
func (f *Flags) KafkaCluster(ctx context.Context) (*forecast.Cluster, error) {
	opts, err := f.Options()
	if err != nil {
		return nil, err
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if _, err := Bootstrap(ctx, cl); err != nil {
		return nil, Unreachable(cl, err)
	}
	out := &forecast.Cluster{}
	quorum, err := awaitMetadata(ctx, cl)
	if errors.Is(err, errStaleMetadata) {
		return nil, fmt.Errorf("%w on %w", status.ErrNotKnown, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: no controller is responding: %w", status.ErrNotKnown, err)
	}
	md, err := Bootstrap(ctx, cl)
	if err != nil {
		return nil, err
	}
	out.Voters = quorum.Voters
	var s status.State
	if err := listPartitions(ctx, kadm.NewClient(cl), md, &s); err != nil {
		return nil, err
	}
	if out.Silent, err = f.askLeaders(ctx, md, &s); err != nil {
		return nil, err
	}
	if out.Image, err = imageOf(ctx, cl, &s); err != nil {
		return nil, err
	}
	if err := completeView(ctx, ops.NewAdmin(cl), out.Image); err != nil {
		return nil, err
	}
	out.Silent = append(out.Silent, quorum.Missing(out.Image)...)
	for i := range s.Partitions {
		if p := &s.Partitions[i]; p.Known {
			if out.Led == nil {
				out.Led = map[model.TopicPartition]forecast.Led{}
			}
			out.Led[tpOf(p)] = status.LedOf(p)
		}
	}
	return out, nil
}

// completeView fails if img lacks topics, and adds maintenance mode, which Tidemark controllers also grant to
// Apache Kafka brokers.
func completeView(ctx context.Context, admin *ops.Admin, img *metadata.Image) error {
	if err := admin.RequireCompleteView(ctx, img, img.LiveBrokers()); err != nil {
		return err
	}
	intent, err := admin.StoredIntent(ctx)
	if len(intent) > 0 {
		maps.Copy(intent, img.ClusterConfigs())
		img.Configs[placement.Resource] = intent
	}
	return err
}

const (
	metadataWait = 2 * time.Second // without metadata.max.idle.interval.ms the log may never advance
	metadataPoll = 100 * time.Millisecond
)

// awaitMetadata waits until every broker has the currently committed metadata, because any of
// them may serve the next request. A broker that has fetched a later record has also learned
// the high watermark.
func awaitMetadata(ctx context.Context, cl *kgo.Client) (status.Quorum, error) {
	q, err := describeQuorum(ctx, cl)
	first, end := status.AnsweredAt(q), model.NoOffset
	for _, r := range q {
		end = max(end, r.LogEnd)
	}
	for limit := time.Now().Add(metadataWait); err == nil && time.Now().Before(limit); q, err = describeQuorum(ctx, cl) {
		silent := status.QuorumOf(q, first).Silent
		if !slices.ContainsFunc(q, func(r peer.ReplicaPosition) bool { return r.LogEnd <= end && !slices.Contains(silent, r.ID) }) {
			break
		}
		select {
		case <-ctx.Done(): // the next request returns the error
		case <-time.After(metadataPoll):
		}
	}
	now := status.AnsweredAt(q)
	for _, r := range q {
		if err == nil && r.LogEnd < end && now.Sub(r.LastFetch) < time.Second { // running, and so able to serve stale metadata
			err = fmt.Errorf("node %d: %w", r.ID, errStaleMetadata)
		}
	}
	return status.QuorumOf(q, first), err
}

var errStaleMetadata = errors.New("its metadata lags behind the active controller's")

// describeQuorum returns the position of each controller and broker in the metadata log.
// Voters are marked InISR.
func describeQuorum(ctx context.Context, cl *kgo.Client) ([]peer.ReplicaPosition, error) {
	answer, version, err := ops.DescribeMetadataLog(ctx, cl)
	if err != nil || version == 0 { // v0 has no fetch timestamps
		return nil, err
	}
	var all []peer.ReplicaPosition
	for i, r := range slices.Concat(answer.CurrentVoters, answer.Observers) {
		all = append(all, peer.ReplicaPosition{ID: model.BrokerID(r.ReplicaID), LogEnd: model.Offset(r.LogEndOffset),
			LastFetch: peer.TimeOrZero(r.LastFetchTimestamp), LastCaughtUp: peer.TimeOrZero(r.LastCaughtUpTimestamp),
			InISR: i < len(answer.CurrentVoters)})
	}
	return all, nil
}

// imageOf builds a metadata image from what clients can see. It has no log directories, and
// only the configs that affect elections.
func imageOf(ctx context.Context, cl *kgo.Client, s *status.State) (*metadata.Image, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	brokers, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(brokers.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	img := metadata.Empty()
	img.Offset, img.Features[metadata.MetadataVersionFeature] = 0, controller.DefaultFeatures()[metadata.MetadataVersionFeature]
	for _, b := range brokers.Brokers {
		id := model.BrokerID(b.NodeID)
		img.Brokers[id] = &metadata.Broker{ID: id, Epoch: 1, Fenced: b.IsFenced}
		if b.Rack != nil {
			img.Brokers[id].Rack, img.Brokers[id].HasRack = *b.Rack, true
		}
	}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		t := img.Topics.ByName[p.Topic]
		if t == nil {
			t = &metadata.Topic{Name: p.Topic, ID: p.TopicID}
			if t.ID == (model.TopicID{}) { // from before Kafka 2.8
				t.ID = model.TopicID{0: byte(len(img.Topics.ByName) >> 8), 1: byte(len(img.Topics.ByName)), 15: 1}
			}
			img.Topics.ByName[p.Topic], img.Topics.ByID[t.ID] = t, t
		}
		t.Partitions = append(t.Partitions, &metadata.Partition{Replicas: p.Replicas, ISR: p.ISR, Adding: p.Adding, Removing: p.Removing,
			Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Dirs: make([]model.DirectoryID, len(p.Replicas))})
	}
	return img, topicSettings(ctx, cl, img)
}

// topicSettings reads the topic configs that affect elections. A failure is an error, because
// guessed values would give a wrong forecast.
func topicSettings(ctx context.Context, cl *kgo.Client, img *metadata.Image) error {
	if len(img.Topics.ByName) == 0 {
		return nil
	}
	all, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, slices.Sorted(maps.Keys(img.Topics.ByName))...)
	if err != nil {
		return err
	}
	for _, topic := range all {
		if topic.Err != nil {
			return fmt.Errorf("describing the configs of topic %s: %w", topic.Name, topic.Err)
		}
		set := map[string]string{}
		for _, c := range topic.Configs {
			if c.Value != nil && (c.Key == "min.insync.replicas" || c.Key == "unclean.leader.election.enable") {
				set[c.Key] = *c.Value
			}
			img.SetDescribedRackConfig(img.Topics.ByName[topic.Name].ID, c.Key, c.MaybeValue())
		}
		img.Configs[metadata.Resource{Type: metadata.TopicResource, Name: topic.Name}] = set
	}
	return nil
}
