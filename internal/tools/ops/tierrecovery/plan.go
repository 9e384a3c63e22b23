package tierrecovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/model"
	"tidemark/internal/kraft/controller"
	"tidemark/internal/kraft/metadata"
	"tidemark/internal/protocol/wire"
	"tidemark/internal/security/acl"
	"tidemark/internal/tier"
	"tidemark/internal/tier/inventory"
	"tidemark/internal/tier/layout"
	"tidemark/internal/tools/ops"
)

// Topics names topics in a bucket as NAME or NAME:ID. An empty one selects all.
type Topics []string

// Includes reports whether the selection names a topic.
func (s Topics) Includes(name string, id model.TopicID) bool {
	return len(s) == 0 || slices.Contains(s, name) || slices.Contains(s, name+":"+id.String())
}

// ScanBucket lists the selected topics. A name that the bucket lacks is an error.
func ScanBucket(ctx context.Context, b layout.Bucket, s Topics) (*inventory.Inventory, error) {
	inv, err := inventory.Scan(ctx, b, s.Includes)
	if err != nil {
		return nil, err
	}
	for i, name := range s {
		if !slices.ContainsFunc(inv.Topics, func(t *inventory.Topic) bool { return s[i:i+1].Includes(t.Name, t.ID) }) {
			return nil, fmt.Errorf("%s has no segment of topic %q; tidemark tiered list shows its topics", b, name)
		}
	}
	return inv, nil
}

// Options describes the recovery of topics from the bucket of a cluster that is gone, or of offline
// partitions from the cluster's own bucket.
type Options struct {
	Bucket            layout.Bucket
	Endpoint          string // of an S3-compatible store
	Topics            Topics
	Partitions        int32 // 0 for as many as the bucket shows
	ReplicationFactor int16 // -1 for three, or one on each registered broker of a smaller cluster
	Configs           map[string]string
	AllowLoss         bool // recover partitions that are not intact
}

// Plan is the result of validating Options.
type Plan struct {
	Location  string            `json:"location"`
	Owner     string            `json:"owner"` // before the recovery
	ClusterID string            `json:"clusterId"`
	Topics    []*RecoveredTopic `json:"topics"`
	Skipped   []string          `json:"skipped"` // topics that the cluster already serves

	InPlace []*OfflinePartition `json:"inPlace,omitempty"`
	Offline []*OfflinePartition `json:"offline,omitempty"` // those that cannot be recovered
	// Rewound and MaySkip are the groups with offsets beyond the ends of InPlace. Those in MaySkip have members, and stay unchanged.
	Rewound []string `json:"rewound,omitempty"`
	MaySkip []string `json:"maySkip,omitempty"`
	// Groups could have written the lost records of InPlace, and would not write them again. The cluster cannot tell which did.
	Groups []string `json:"groups,omitempty"`
	// Rewinds is set by PlanRewinds.
	Rewinds []GroupRewind `json:"rewinds,omitempty"`
	// Removed names the uploaded offsets that the bucket lacks, of topics that the cluster does not serve yet.
	Removed []string `json:"removed,omitempty"`

	request  Options
	stranded map[string]ops.Offsets // see findStranded
}

// RecoveredTopic is one topic of a Plan.
type RecoveredTopic struct {
	*inventory.Topic
	PartitionCount    int32             `json:"partitionCount"`
	ReplicationFactor int16             `json:"replicationFactor"`
	Configs           map[string]string `json:"configs,omitempty"` // of a topic that is not resumed
	Resumed           bool              `json:"resumed"`
}

// NewPlan validates a recovery without changing the bucket or the cluster.
func NewPlan(ctx context.Context, a *ops.Admin, r Options) (*Plan, error) {
	extents, err := inventory.ReadExtents(ctx, r.Bucket, r.Topics.Includes)
	if err != nil {
		return nil, err
	}
	inv, err := scanForRecovery(ctx, r.Bucket, r.Topics)
	if err != nil {
		return nil, err
	}
	plan := &Plan{Location: inv.Location, Owner: inv.Owner, Topics: []*RecoveredTopic{}, Skipped: []string{}, request: r}
	if plan.ClusterID, err = a.ClusterID(ctx); err != nil {
		return nil, err
	}
	brokers, err := a.LiveBrokers(ctx)
	if err == nil {
		err = requireStore(ctx, a, brokers, strings.TrimSpace(inv.Location+" "+strings.TrimRight(r.Endpoint, "/")))
	}
	if err == nil && plan.Owner != "" && plan.Owner != plan.ClusterID {
		err = rejectFormerOwner(ctx, a, plan)
	}
	if err != nil {
		return nil, err
	}
	if r.ReplicationFactor < 0 { // the cluster's default is often 1
		registered := metadata.Empty() // a broker that is offline for a moment must not cost the topics a replica
		if err := a.AddBrokers(ctx, registered); err != nil {
			return nil, err
		}
		plan.request.ReplicationFactor = int16(min(3, len(registered.Brokers)))
	}
	if err := requireUniqueNames(inv); err != nil {
		return nil, err
	}
	for _, t := range inv.Topics {
		if err := planTopicRecovery(ctx, a, plan, t); err != nil {
			return nil, fmt.Errorf("cannot recover topic %q: %w", t.Name, err)
		}
	}
	if err := plan.nameRemoved(ctx, extents, inv); err != nil {
		return nil, err
	}
	if len(plan.Skipped) > 0 {
		findStranded(ctx, a, plan)
	}
	if len(plan.InPlace) > 0 {
		_ = capGroups(ctx, a, plan, ops.ConsumerType, true) // only names the groups; Recover reports a failure
	}
	return plan, nil
}

// nameRemoved sets Removed. That stops no recovery, because an older release may have deleted those segments for a good
// reason. For a topic that the cluster serves, its metadata decides instead.
func (plan *Plan) nameRemoved(ctx context.Context, extents inventory.Extents, inv *inventory.Inventory) error {
	served := map[model.TopicID]bool{}
	for _, t := range inv.Topics {
		served[t.ID] = true
	}
	for _, t := range plan.Topics {
		delete(served, t.ID)
	}
	removed, _, err := extents.Compare(ctx, plan.request.Bucket, inv.Topics)
	for _, r := range removed {
		if !served[r.Partition.TopicID] {
			plan.Removed = append(plan.Removed, r.String())
		}
	}
	return err
}

func scanForRecovery(ctx context.Context, b layout.Bucket, topics Topics) (*inventory.Inventory, error) {
	inv, err := ScanBucket(ctx, b, topics)
	if err == nil && len(inv.Topics) == 0 {
		return nil, fmt.Errorf("%s has no segments; check the bucket and the prefix", b)
	}
	return inv, err
}

func requireUniqueNames(inv *inventory.Inventory) error {
	for i, t := range inv.Topics {
		if i > 0 && inv.Topics[i-1].Name == t.Name {
			return fmt.Errorf("the bucket has several topics named %q, because it was deleted and created again; compare their "+
				"last uploads with tidemark tiered list, and select one, such as --topic %s:%s", t.Name, t.Name, t.ID)
		}
	}
	return nil
}

// checkPartitions rejects defects that the operator has not accepted. AllowLoss cannot choose between two histories in one epoch.
func (r Options) checkPartitions(ctx context.Context, partitions []*inventory.Partition) error {
	if err := inventory.CompareOverlaps(ctx, r.Bucket, partitions); err != nil {
		return err
	}
	for _, p := range partitions {
		switch {
		case len(p.Conflicts) > 0 && p.Conflicts[0].LowerEpoch:
			if !r.AllowLoss {
				return fmt.Errorf("partition %d has %s. If the cluster was restored from a copy of its disks, move the segments that "+
					"tidemark tiered verify -o json lists as earlierHistory out of the bucket. After an unclean election, add "+
					"--allow-loss instead, which recovers the higher leader epoch", p.Index, defects(p))
			}
		case len(p.Conflicts) > 0:
			return fmt.Errorf("partition %d has %s; to recover the later one, move the segments that tidemark tiered verify "+
				"-o json lists as earlierHistory out of the bucket", p.Index, defects(p))
		}
	}
	// Gaps come last, because their advice would also choose between two histories.
	for _, p := range partitions {
		if !p.Intact() && !r.AllowLoss {
			return fmt.Errorf("partition %d has %s; restore the objects, or add --allow-loss to recover %s", p.Index, defects(p),
				extent(p))
		}
	}
	return nil
}

func planTopicRecovery(ctx context.Context, a *ops.Admin, plan *Plan, found *inventory.Topic) error {
	r, needed := plan.request, found.Partitions[len(found.Partitions)-1].Index+1
	t := &RecoveredTopic{Topic: found, PartitionCount: max(needed, r.Partitions), ReplicationFactor: r.ReplicationFactor,
		Configs: recoveredConfigs(r.Configs)}
	state, err := recoverTopic(ctx, a, t.creation(true))
	switch {
	case err != nil:
		return err
	case state.Finished:
		return planInPlace(ctx, a, plan, found)
	case r.Partitions > 0 && r.Partitions < needed || state.Partitions < needed:
		return fmt.Errorf("the bucket has segments of partition %d, so the topic needs at least %d partitions", needed-1, needed)
	}
	if err := r.checkPartitions(ctx, t.Partitions); err != nil {
		return err
	}
	if t.PartitionCount, t.ReplicationFactor, t.Resumed = state.Partitions, state.ReplicationFactor, state.Exists; t.Resumed {
		t.Configs = nil
	}
	plan.Topics = append(plan.Topics, t)
	_, err = knownSegments(ctx, a, found)
	return err
}

func defects(p *inventory.Partition) string {
	if len(p.Conflicts) > 0 {
		return fmt.Sprintf("two histories (%v)", p.Conflicts[0])
	}
	if len(p.Problems) > 0 {
		return fmt.Sprintf("an unreadable segment (%s)", p.Problems[0].Error)
	}
	return fmt.Sprintf("no segment for offsets %v", p.Gaps[len(p.Gaps)-1])
}

func extent(p *inventory.Partition) string {
	if p.End == 0 {
		return "it empty"
	}
	return fmt.Sprintf("only offsets %v", p.Range)
}

// recoveredConfigs disables expiry unless the operator chooses a retention. The bucket does not record the former
// one, and the cluster's default could delete the only copy.
func recoveredConfigs(chosen map[string]string) map[string]string {
	configs := map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}
	if _, limited := chosen["retention.ms"]; !limited && !strings.EqualFold(chosen["remote.log.copy.disable"], "true") {
		configs["local.retention.ms"] = "86400000" // or it would be unlimited too
	}
	maps.Copy(configs, chosen)
	return configs
}

func (t *RecoveredTopic) creation(validateOnly bool) controller.RecoverTopic {
	r := controller.RecoverTopic{Name: t.Name, TopicID: t.ID, Partitions: t.PartitionCount, ReplicationFactor: t.ReplicationFactor,
		Configs: t.Configs, ValidateOnly: validateOnly}
	for _, p := range t.Partitions {
		r.HighestProducerID = max(r.HighestProducerID, p.HighestProducerID())
	}
	return r
}

// rejectFormerOwner fails if this cluster serves any topic of a bucket that another one owns. Taking the bucket back
// would apply this cluster's retention to the other's only copy.
func rejectFormerOwner(ctx context.Context, a *ops.Admin, plan *Plan) error {
	listed, err := plan.request.Bucket.List(ctx, "")
	if err != nil {
		return err
	}
	topics, err := a.Kadm().ListTopics(ctx)
	if err != nil {
		return err
	}
	for _, l := range listed {
		name, id := l.Partition.Topic, l.Partition.TopicID
		if t, ok := topics[name]; !ok || model.TopicID(t.ID) != id {
			continue
		}
		delete(topics, name)
		if state, err := recoverTopic(ctx, a, controller.RecoverTopic{Name: name, TopicID: id, ValidateOnly: true}); err != nil {
			return err
		} else if state.Finished {
			return fmt.Errorf("cluster %s has taken over %s from this cluster, which still has topic %q; nothing was changed. "+
				"Stop this cluster, or recover into a new one", plan.Owner, plan.Location, name)
		}
	}
	return rejectPendingDeletions(ctx, a, plan)
}

// rejectPendingDeletions covers the topics that are not selected. Only the marker keeps a former owner from deleting
// the segments of topics that were deleted there.
func rejectPendingDeletions(ctx context.Context, a *ops.Admin, plan *Plan) error {
	if len(plan.request.Topics) == 0 {
		return nil
	}
	inv, err := ScanBucket(ctx, plan.request.Bucket, nil)
	if err != nil {
		return err
	}
	for _, t := range inv.Topics {
		if _, err := knownSegments(ctx, a, t); err != nil {
			return fmt.Errorf("cannot take %s from cluster %s because of topic %q: %w", plan.Location, plan.Owner, t.Name, err)
		}
	}
	return nil
}

// requireStore keeps a mistyped location from taking the bucket of a running cluster.
func requireStore(ctx context.Context, a *ops.Admin, brokers []int32, location string) error {
	for _, id := range brokers {
		switch result, err := restoreReplicas(ctx, a, id, nil); {
		case err != nil:
			return err
		case result.Store == "":
			return fmt.Errorf("tiered storage is disabled on broker %d; set remote.log.storage.system.enable=true and "+
				"the rsm.config.* settings for %s", id, location)
		case result.Store != location:
			return fmt.Errorf("broker %d uses %s, not %s; the brokers' rsm.config.* settings must name the location to recover from",
				id, result.Store, location)
		}
	}
	return nil
}

func recoverTopic(ctx context.Context, a *ops.Admin, r controller.RecoverTopic) (state controller.RecoverTopicResponse, err error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	field, _ := json.Marshal(r) // strings and numbers only
	req.UnknownTags.Set(wire.TagRecoverTopic, field)
	resp, err := req.RequestWith(ctx, a.Requestor())
	if err != nil {
		return state, err
	}
	if err := ops.ResponseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return state, ops.Requires(ops.OnCluster(err, acl.Alter), acl.Create, acl.Topic, r.Name)
	}
	if err := ops.DecodeTag(&resp.UnknownTags, wire.TagRecoverTopic, &state); err != nil {
		return state, fmt.Errorf("the active controller: %w", err)
	}
	return state, nil
}

func restoreReplicas(ctx context.Context, a *ops.Admin, broker int32, all []tier.Restore) (result tier.RestoreResult, err error) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	field, _ := json.Marshal(all) // strings and numbers only
	req.UnknownTags.Set(wire.TagRestoreReplicas, field)
	resp, err := req.RequestWith(ctx, a.Node(broker))
	if err == nil {
		if err = ops.DecodeTag(&resp.UnknownTags, wire.TagRestoreReplicas, &result); errors.Is(err, ops.ErrRecoveryUnsupported) {
			err = fmt.Errorf("the principal lacks ALTER on the cluster, or %w", err) // a denial has no error code of its own
		}
	}
	if err == nil && len(result.Errors) != len(all) {
		err = fmt.Errorf("the response has %d results for %d replicas", len(result.Errors), len(all))
	}
	if err != nil {
		return result, fmt.Errorf("broker %d: %w", broker, err)
	}
	return result, nil
}
