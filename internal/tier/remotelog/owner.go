package remotelog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"tidemark/internal/feature"
	"tidemark/internal/objstore"
	"tidemark/internal/tier"
	"tidemark/internal/tier/layout"
)

// ownership shares the checks of the bucket's marker among all partitions. While the store is down, that check fails
// first, so no segment is read and no attempt is recorded in vain.
type ownership struct {
	turn    chan struct{} // guards checked and err
	checked time.Time
	err     error

	stale    atomic.Bool               // a request has failed since
	rejected atomic.Pointer[rejection] // the last upload that failed for a lasting reason
}

type rejection struct {
	err   error
	until time.Time
}

// uploadFailed lets other uploads fail early. Without write permission, every retry would read a whole segment.
func (m *Manager) uploadFailed(err error) {
	m.owner.stale.Store(true)
	if class := objstore.ClassOf(err); class == objstore.Permissions || class == objstore.Full {
		m.owner.rejected.Store(&rejection{err, time.Now().Add(10 * m.cfg.Backoff)})
	}
}

func (m *Manager) mayUpload(ctx context.Context) error {
	// A topic from Apache Kafka is tiered before a rolling restart has enabled tiered storage on every broker.
	if id, lacks := feature.TieredStorage.LackingBroker(m.image.Load()); lacks {
		return classified{ClassBroker, fmt.Errorf("broker %d has no tiered storage, and could not replicate uploaded segments", id)}
	}
	if r := m.owner.rejected.Load(); r != nil && time.Now().Before(r.until) {
		return r.err
	}
	return m.checkOwner(ctx, tier.MarkerAgeForUpload)
}

// checkOwner returns nil if the marker named this cluster at most maxAge ago.
func (m *Manager) checkOwner(ctx context.Context, maxAge time.Duration) error {
	o := &m.owner
	select {
	case o.turn <- struct{}{}:
		defer func() { <-o.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if o.err != nil {
		maxAge = min(maxAge, m.cfg.Backoff)
	}
	if o.stale.Swap(false) || time.Since(o.checked) >= maxAge {
		o.err, o.checked = m.claim(m.ctx), time.Now()
	}
	return o.err
}

// claim writes the marker if the bucket has none.
func (m *Manager) claim(ctx context.Context) error {
	b := m.cfg.Bucket
	owner, err := m.readOwner(ctx)
	if err == nil && owner == "" {
		if err = m.checkKnownSegment(ctx); err == nil {
			err = b.SetOwner(ctx, m.cfg.ClusterID)
		}
		if err == nil {
			owner, err = m.readOwner(ctx)
		}
	}
	if err == nil && owner != m.cfg.ClusterID {
		return m.foreignOwner(owner)
	}
	return err
}

func (m *Manager) readOwner(ctx context.Context) (string, error) {
	owner, err := m.cfg.Bucket.Owner(ctx)
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.owner = owner
	}
	return owner, err
}

func (m *Manager) foreignOwner(owner string) error {
	b := m.cfg.Bucket
	return classified{ClassOwnership, fmt.Errorf("%s names cluster %.40q, but this is cluster %s, so nothing is uploaded or deleted; "+
		"give each cluster its own rsm.config.key.prefix, or run tidemark tiered recover if this cluster replaces that one",
		objstore.Locate(b.Store, b.Prefix+layout.MarkerKey), owner, m.cfg.ClusterID)}
}

// checkKnownSegment detects a changed bucket or prefix, where deletions would succeed and leave the real objects behind.
func (m *Manager) checkKnownSegment(ctx context.Context) error {
	const witnesses = 3 // of different partitions, because one could be missing for another reason
	img := m.image.Load()
	var names []layout.Name
	for _, s := range m.topic.Load().all() {
		s.mu.RLock()
		for p, x := range s.mu.catalog {
			if len(names) == witnesses || img.Topics.ByID[p.TopicID] == nil {
				continue
			}
			var newest tier.Segment
			for segment := range x.All() {
				if segment.State == tier.CopyFinished {
					newest = segment
				}
			}
			if newest.State == tier.CopyFinished {
				names = append(names, m.cfg.Bucket.Name(p, newest))
			}
		}
		s.mu.RUnlock()
	}
	var err error
	for _, name := range names {
		if _, err = m.cfg.Bucket.Manifest(ctx, name); !objstore.IsNotFound(err) {
			return err
		}
	}
	if err != nil {
		return classified{ClassOwnership, fmt.Errorf("%s does not hold this cluster's segments; restore the previous bucket and "+
			"rsm.config.key.prefix, or copy the objects: %w", m.cfg.Bucket, err)}
	}
	return nil
}

// probeStore reports wrong settings at startup, before any topic needs the store. It writes nothing.
func (m *Manager) probeStore() error {
	owner, err := m.readOwner(m.ctx)
	switch {
	case err != nil || owner == m.cfg.ClusterID:
		return err
	case owner == "":
		return m.checkKnownSegment(m.ctx)
	}
	return m.foreignOwner(owner)
}

// explainMissing distinguishes a wrong bucket or prefix from a lost object.
func (m *Manager) explainMissing(err error) error {
	if wrong, ok := errors.AsType[classified](m.checkOwner(m.ctx, tier.MarkerAgeForDeletion)); ok {
		return wrong
	}
	return err
}
