package logdir

import (
	"time"

	"tidemark/internal/commitlog"
)

// evictKept removes deleted segments that mirror topics have kept, the oldest first, until it has freed that many bytes.
// It reports whether it has removed any.
func (d *Dir) evictKept(bytes int64) (removed bool) {
	for bytes > 0 {
		var oldest *commitlog.Log
		var oldestAt time.Time
		for r := range d.replicas() {
			if at, ok := r.P.Log().OldestKept(); ok && (oldest == nil || at.Before(oldestAt)) {
				oldest, oldestAt = r.P.Log(), at
			}
		}
		if oldest == nil {
			break
		}
		freed, err := oldest.EvictKept()
		if err != nil {
			d.ds.cfg.Log.Warn("failed to remove a deleted segment", "dir", oldest.Dir(), "error", err)
			break
		}
		d.ds.cfg.Log.Info("removed a deleted segment of a mirror topic early to free disk space", "dir", oldest.Dir(), "bytes", freed)
		bytes, removed = bytes-freed, true
	}
	return removed
}

// askAfterEviction is ask, but first gives up kept segments if the disk is close to its reserve, or a write has found no space.
// The caller holds mu.
func (s *space) askAfterEviction(incoming int) (free, total uint64, err error) {
	free, total, err = s.ask()
	wanted := s.kept(total) + 2*s.of(total) + int64(incoming) - int64(free)
	if s.suspect {
		wanted = max(wanted, maxUnasked)
	}
	if err == nil && wanted > 0 && s.evict != nil && s.evict(wanted) {
		return s.ask()
	}
	return free, total, err
}
