package remotelog

import (
	"tidemark/internal/tier"
)

// A leader extends the partition's tier.Extent after an upload, and shrinks it before a deletion.
// So the extent never names an offset that the cluster has itself removed.

// storedExtent is what the store holds, as known in one leadership.
type storedExtent struct {
	term *term
	tier.Extent
}

// recordsExtents is false until every node has run a release that shrinks extents.
func (m *Manager) recordsExtents() bool { return m.image.Load().StoreID() != "" }

// refreshExtent reports no failure, because a lagging extent is still true, and uploads report the store's faults.
func (r *replica) refreshExtent(t *term, s survey) {
	if !s.view.Settings.Enabled { // only a confirmed purge removes the extent
		return
	}
	if !r.m.recordsExtents() || s.MetadataCount == 0 || r.extent == (storedExtent{t, s.extent}) {
		return
	}
	release, err := r.m.expirers.acquire(t.ctx)
	if err != nil {
		return
	}
	defer release()
	err = r.m.mayDelete(t.ctx)
	if err == nil {
		err = r.storeExtent(t, s.extent)
	}
	if err != nil {
		r.m.kickAfter(&r.expire, r.m.cfg.Interval)
	}
}

// shrinkExtent removes an extent that it cannot replace, because a full store must still allow expiry.
func (r *replica) shrinkExtent(t *term, s survey) error {
	if !r.m.recordsExtents() {
		return nil
	}
	if err := r.storeExtent(t, s.extent); err != nil {
		return r.m.cfg.Bucket.SetExtent(t.ctx, r.id, tier.Extent{})
	}
	return nil
}

func (r *replica) storeExtent(t *term, e tier.Extent) error {
	if r.extent == (storedExtent{t, e}) {
		return nil
	}
	r.extent = storedExtent{} // a failed request can still take effect
	err := r.m.cfg.Bucket.SetExtent(t.ctx, r.id, e)
	if err == nil {
		r.extent = storedExtent{t, e}
	}
	return err
}
