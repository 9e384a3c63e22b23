package sim

import (
	"math/rand/v2"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/partition"
	"tidemark/internal/tier"
)

// storeScript is what happens once to the tiered storage of a world. A zero time means never.
type storeScript struct {
	EnableAt               int64 // the earliest time at which tiering is enabled again
	LoseAt                 int64 // the metadata topic loses its newest records, or all
	ForeignFrom, ForeignTo int64 // the marker names another cluster
	// Down means that neither the store nor the metadata topic responds until everything else has come to rest.
	Down bool
}

// storeState is the progress of a storeScript.
type storeState struct {
	enabledAt int64
	lost, up  bool
	ignored   bool          // unrest leaves out the uploads
	mayWait   bool          // the running code may block on the store
	ownedAt   map[int]int64 // when each broker last found this cluster in the marker
}

func (s *Swarm) addStoreScript(r *rand.Rand) {
	at := s.Heal/4 + r.Int64N(s.Heal/2)
	switch n := r.IntN(10); {
	case s.DisableAt > 0:
		if n < 7 {
			s.Store.EnableAt = s.DisableAt + r.Int64N(4*second)
		}
	case n < 3:
		s.Store.LoseAt = at
	case n < 5:
		s.Store.ForeignFrom, s.Store.ForeignTo = at, min(at+5*second+r.Int64N(10*second), s.Heal)
	case n == 5:
		s.Store.Down = true
	}
}

func (w *World) runStoreScript() {
	script, s := w.cfg.Store, &w.store
	switch {
	case script.LoseAt > 0 && w.now >= script.LoseAt && w.now < w.cfg.Heal && !s.lost:
		w.loseMetadata()
	case script.EnableAt > 0 && w.now >= script.EnableAt && w.now < w.cfg.Heal && s.enabledAt == 0 && w.allUntiered():
		w.logf(nil, "tiering is enabled again")
		s.enabledAt = w.now
	case w.storeIsDown() && w.now > w.cfg.Heal:
		// NothingWaitsForTheStore: if anything but an upload depends on the store, the world never comes to rest.
		if s.up = w.check.unrestBesidesUploads() == ""; s.up {
			w.logf(nil, "the store is up")
			s.counts.outages++
			w.nemesis.faultLasts(0)
		}
	}
}

func (w *World) storeIsDown() bool { return w.cfg.Store.Down && !w.store.up }

// allowWait marks code that a real broker runs in a goroutine of its own.
func (w *World) allowWait() (end func()) {
	w.store.mayWait = true
	return func() { w.store.mayWait = false }
}

func (w *World) allUntiered() bool {
	for _, b := range w.brokers {
		if !b.up || !b.published || !b.untiered || b.disk.failed != nil {
			return false
		}
		for _, h := range b.hosted {
			if h.p.Settings().Tier.Enabled || h.p.Log().HasRemoteRange() {
				return false
			}
		}
	}
	return true
}

// applyEnabling follows remote.storage.enable=true after a disabling. A running broker learns of it within two seconds.
func (b *broker) applyEnabling(h *hosted) {
	w := b.w
	if at := w.store.enabledAt; at == 0 || b.untiered && w.now < at+2*second && !w.chance(30) {
		return
	}
	if b.untiered = false; h.p.Settings().Tier.Enabled {
		return
	}
	cfg := h.p.Log().Config()
	cfg.Tier.Enabled = true
	h.p.Log().UpdateConfig(cfg)
	h.p.UpdateSettings(b.settings())
	w.store.counts.enabled++
	b.perform(h)
}

func (r *remoteLog) trustedEnd(end model.Offset, p *partition.Partition) model.Offset {
	w, settings := r.b.w, p.Settings().Tier
	deletes := settings.DeleteOnDisable || w.store.enabledAt > 0 // the enabling leaves that config set
	end, wait := r.purge.RemoteEnd(tier.Replica{RemoteEnd: end, Segments: r.index.Len(), HasRemoteRange: p.Log().HasRemoteRange(),
		Enabled: settings.Enabled, Disabling: settings.Disabling, DeleteOnDisable: deletes}, epoch0.Add(dur(w.now)))
	r.changed = r.changed || wait > 0
	return end
}

func (w *World) bucketIsForeign() bool {
	return w.now >= w.cfg.Store.ForeignFrom && w.now < w.cfg.Store.ForeignTo
}

// ownsBucket reads the marker, unless it named this cluster at most maxAge ago.
func (b *broker) ownsBucket(maxAge time.Duration) bool {
	w, s := b.w, &b.w.store
	if !b.usesTheStore() {
		return false
	}
	if at, ok := s.ownedAt[b.id]; ok && dur(w.now-at) < maxAge {
		return true
	}
	delete(s.ownedAt, b.id)
	if w.storeFails() {
		return false
	}
	if w.bucketIsForeign() {
		s.counts.foreign++
		return false
	}
	if s.ownedAt == nil {
		s.ownedAt = map[int]int64{}
	}
	s.ownedAt[b.id] = w.now
	return true
}

// bucketIsOurs is ForeignBucketIsLeftAlone: no deletion is sent once the new owner has scanned the bucket.
func (c *checker) bucketIsOurs(b *broker, of part) {
	if since := dur(c.w.now - c.w.cfg.Store.ForeignFrom); c.w.bucketIsForeign() && since >= tier.TakeoverPause {
		c.w.fail("ForeignBucketIsLeftAlone: %s %s: deletes an object %v after the takeover", b.name, of, since)
	}
}
