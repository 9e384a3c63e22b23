package metasync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"tidemark/internal/controller"
	"tidemark/internal/diagnosis/report"
	"tidemark/internal/mirror"
	"tidemark/internal/ops"
)

// originTimeout bounds the requests for the source's own mirrors.
const originTimeout = 3 * time.Second

// replicasOf takes the smallest partition, because one that is being reassigned lists more replicas than it will keep.
func replicasOf(t ops.TopicState) (n int) {
	for i, p := range t.Partitions {
		if i == 0 || len(p.Replicas) < n {
			n = len(p.Replicas)
		}
	}
	return n
}

// replicationFactor returns that of a new mirror topic; 0 for the default.
func (r *round) replicationFactor(t ops.TopicState) int16 {
	if r.mirror.SourceReplication {
		return int16(min(replicasOf(t), len(r.img.Brokers)))
	}
	return r.mirror.ReplicationFactor
}

// compareTopics finds what the copy lacks. The result outlasts the round, because a failover needs it without the source.
func (r *round) compareTopics() {
	c, topics := &report.MirrorCoverage{}, map[string]ops.TopicState{}
	for _, t := range r.selection.topicsOf(r.catalog) {
		topics[t.Name] = t
	}
	for name := range r.topics { // it may no longer match
		if t, ok := r.catalog.Topics[name]; ok {
			topics[name] = t
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		source, partitions := topics[name], 0
		state, mirrored := r.topics[name]
		if mirrored && !state.Follows() {
			continue
		}
		if mirrored && sameTopic(state, r.catalog, name) {
			local, wanted := r.img.Topics.ByName[name].Partitions, replicasOf(source)
			replicas := wanted
			for _, p := range local {
				replicas = min(replicas, len(p.Replicas))
			}
			if replicas < wanted {
				c.FewerReplicas = append(c.FewerReplicas, report.MirrorShortfall{Topic: name, Here: replicas, Source: wanted})
			}
			partitions = len(local)
		}
		if partitions < len(source.Partitions) {
			c.Uncopied = append(c.Uncopied, report.MirrorShortfall{Topic: clip(name), Here: partitions, Source: len(source.Partitions)})
		}
	}
	c.UncopiedCount, c.FewerReplicasCount = len(c.Uncopied), len(c.FewerReplicas)
	c.Uncopied, c.FewerReplicas = bounded(c.Uncopied), bounded(c.FewerReplicas)
	r.coverage = c
}

func unknownOrigin(why string) *report.MirrorOrigin {
	return &report.MirrorOrigin{Unknown: clip(why), LagMs: -1, LagRecords: -1}
}

// traceOrigin finds the lag behind the first cluster of a chain. Mirror topics have high leader epochs, so most sources
// need no request.
func (r *round) traceOrigin(ctx context.Context) {
	r.origin, r.originAt = nil, r.began
	if r.catalog.HighestEpoch < int32(controller.EpochHeadroom) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	listed, err := r.source.Mirrors(ctx)
	upstream := slices.DeleteFunc(listed, func(m report.Mirror) bool { return m.State == mirror.Promoted })
	for i := 0; i < len(upstream) && err == nil; i++ {
		upstream[i], err = r.source.Mirror(ctx, upstream[i].Name)
	}
	switch {
	case errors.Is(err, ops.ErrNoMirrors):
	case err != nil:
		r.origin = unknownOrigin("cannot check whether the source mirrors another cluster: " + err.Error())
	default:
		r.origin = originOf(r.described, upstream)
	}
}

// originOf adds the lag of the source's mirrors to that of the own topics. It returns nil if none of them copies these topics.
func originOf(own report.Mirror, upstream []report.Mirror) (origin *report.MirrorOrigin) {
	lags := map[string]report.MirrorLag{}
	for _, t := range own.Topics {
		lags[t.Topic] = t.MirrorLag
	}
	follows := func(l report.MirrorLag) bool { return mirror.Topic{State: l.State}.Follows() }
	for _, m := range upstream {
		further := report.MirrorOrigin{ClusterID: m.SourceClusterID}
		if m.Sync != nil && m.Sync.Origin != nil {
			further = *m.Sync.Origin
		}
		for _, t := range m.Topics {
			here := lags[t.Topic]
			if !follows(here) || !follows(t.MirrorLag) {
				continue
			}
			if m.Sync == nil || m.Sync.Coverage == nil || further.Unknown != "" || t.Unknown+here.Unknown > 0 {
				return unknownOrigin("a mirror of the chain does not report its lag")
			}
			if origin == nil {
				origin = &report.MirrorOrigin{}
			}
			if lag := here.LagMs + t.LagMs + further.LagMs; lag >= origin.LagMs {
				origin.LagMs, origin.ClusterID = lag, clip(further.ClusterID)
			}
			origin.LagRecords += here.LagRecords + t.LagRecords + further.LagRecords
			further.LagRecords = 0 // it is the sum over all topics
		}
	}
	return origin
}
