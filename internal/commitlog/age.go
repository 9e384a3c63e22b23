package commitlog

import "time"

// Retention goes by the records' timestamps, which producers choose. A segment whose records had already expired when
// they were written, as after an import, is backdated: it rolls by the clock, and ages from its last write. That time is
// the file's modification time, so whatever rewrites a segment must keep it.

// modTimeLeadMax is how far a file server's clock may be ahead. A later modification time is from a wrong clock.
const modTimeLeadMax = 24 * time.Hour

// expiredAt reports whether retention had passed for a timestamp at a time. Both are in ms.
func (c *Config) expiredAt(timestamp, at int64) bool {
	return c.Delete && c.Retention >= 0 && timestamp >= 0 && at-timestamp > c.Retention.Milliseconds()
}

// ageOrigin returns the time (ms) from which a segment ages, given its largest timestamp.
func (l *Log) ageOrigin(s *segment, newest int64) (int64, error) {
	cfg, now := l.config.Load(), l.now()
	if !cfg.expiredAt(newest, now.UnixMilli()) { // saves reading the file's time
		return newest, nil
	}
	written, err := s.modified()
	if err == nil && cfg.expiredAt(newest, written) && written <= now.Add(modTimeLeadMax).UnixMilli() {
		return written, nil
	}
	return newest, err
}

// isBackdated reports whether a closed segment ages from its last write. In doubt it returns false.
func (l *Log) isBackdated(s *segment) bool {
	if cfg := l.config.Load(); !cfg.Delete || cfg.Retention < 0 {
		return false
	}
	newest, err := s.newest()
	origin, originErr := l.ageOrigin(s, newest)
	return err == nil && originErr == nil && origin != newest
}

// tooOld compares the incoming batch's time with that of the segment's first batch. Without timestamps, or with expired
// ones, it compares the clock with the file's creation.
func (l *Log) tooOld(cfg *Config, s *segment, incoming int64) bool {
	age := cfg.rollAge(l.Dir(), s.base)
	if s.firstTS < 0 || s.beganExpired {
		return l.now().Sub(s.created) > age
	}
	// An expired batch begins a segment, or it would be deleted with the records before it, which may be about to expire.
	return incoming-s.firstTS > age.Milliseconds() || cfg.expiredAt(incoming, l.now().UnixMilli())
}

// keepingModTime runs a change to the segment's file that adds no records.
func (s *segment) keepingModTime(change func() error) error {
	name := s.env.path(s.base, logSuffix)
	before, statErr := s.env.fs.Stat(name)
	err := change()
	if err == nil && statErr == nil {
		_ = s.env.fs.SetModTime(name, before.ModTime) // only the file's owner may; the segment then stays longer
	}
	return err
}
