package commitlog

import (
	"errors"
	"fmt"
	"sort"

	"tidemark/internal/model"
	"tidemark/internal/record"
)

// maxDecompressed bounds what one batch may decompress to in a lookup, bytes.
const maxDecompressed = 256 << 20

// OffsetForTimestamp finds the first record at or after Start and below limit
// whose timestamp (ms) isn't below ts; ok is false if there is none. Safe for
// concurrent use.
func (l *Log) OffsetForTimestamp(ts int64, limit model.Offset) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	return l.MeteredOffsetForTimestamp(ts, limit, nil)
}

// MeteredOffsetForTimestamp is OffsetForTimestamp for a request: m grants the memory for decompression.
func (l *Log) MeteredOffsetForTimestamp(ts int64, limit model.Offset, m record.Meter) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	for {
		cuts := l.cuts.Load()
		off, at, epoch, ok, err = l.findTimestamp(ts, limit, m)
		if cuts%2 == 0 && cuts == l.cuts.Load() {
			return off, at, epoch, ok, err
		}
	}
}

func (l *Log) findTimestamp(ts int64, limit model.Offset, m record.Meter) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	start := l.Start()
	limit = min(limit, l.End())
	v := l.segments()
	for i, s := range v {
		if l.upperOf(v, i, limit) <= start || s.base >= limit {
			continue
		}
		from, skip, err := s.beforeTimestamp(ts, i == len(v)-1)
		if err != nil {
			return 0, 0, 0, false, err
		}
		if skip {
			continue
		}
		err = l.scanFrom(max(from, start), l.upperOf(v, i, limit), func(b record.Batch) error {
			if b.MaxTimestamp() < ts {
				return nil
			}
			// The batch may have the time in a record below the log start or beyond the limit.
			for r, err := range b.Skim(maxDecompressed, m) {
				if err != nil {
					return err
				}
				if r.Timestamp >= ts && r.Offset >= start && r.Offset < limit {
					off, at, epoch, ok = r.Offset, r.Timestamp, b.LeaderEpoch(), true
					return errStop
				}
			}
			return nil
		})
		if ok || err != nil {
			return off, at, epoch, ok, err
		}
	}
	return 0, 0, model.NoLeaderEpoch, false, nil
}

// beforeTimestamp returns an offset below which no record has the timestamp,
// or skip if the whole (closed) segment is older.
func (s *segment) beforeTimestamp(ts int64, active bool) (from model.Offset, skip bool, err error) {
	complete, err := s.stampsComplete()
	if !complete {
		return s.base, false, err
	}
	if st, _, err := s.largestStamp(); err != nil || (!active && s.mem.Load() == nil && st.ts < ts) {
		return 0, err == nil, err
	}
	stamps, err := s.stampsAround(ts)
	if err == nil {
		// An entry beyond the log end is being appended, or is corrupt. No batch can confirm it.
		end, growing := place(s.tail.Load()).rel(), active && s.mem.Load() != nil
		n := sort.Search(len(stamps), func(i int) bool { return stamps[i].ts > ts || growing && stamps[i].rel >= end })
		if n == 0 {
			return s.base, false, nil
		}
		// Records of the batch that ends at its offset may already have ts, earlier
		// ones can't: a stamp is the first batch with its timestamp.
		from, err = s.base+model.Offset(stamps[n-1].rel), s.checkStamp(stamps[n-1])
	}
	if errors.Is(err, ErrCorrupt) || s.lacksIndex(err) {
		s.doubt(err)
		return s.base, false, nil
	}
	return from, false, err
}

// headers opens the segment for a walk over its headers.
func (s *segment) headers(fn func(*headerScan) error) error {
	h, err := s.file()
	if err != nil {
		return err
	}
	defer h.release()
	var scan headerScan
	scan.aim(h.f, s.size(), s.base)
	scan.damage = s.damaged()
	defer scan.close()
	return fn(&scan)
}

// checkStamp compares an entry of the time index with its batch. errMisplaced: it is wrong.
func (s *segment) checkStamp(t stamp) error {
	at := s.base + model.Offset(t.rel)
	return s.headers(func(scan *headerScan) error {
		pos, err := s.lookup(scan, at)
		if err != nil {
			return err
		}
		for pos = scan.over(pos); pos < scan.size; pos = scan.over(pos) {
			b, end, err := scan.header(pos)
			if err != nil {
				return err
			}
			if b.LastOffset() < at {
				pos = end
				continue
			}
			if b.MaxTimestamp() == t.ts {
				return nil
			}
			return fmt.Errorf("timestamp %d at %d, the batch has %d: %w", t.ts, at, b.MaxTimestamp(), errMisplaced)
		}
		if s.mem.Load() != nil { // just being appended
			return nil
		}
		return fmt.Errorf("timestamp %d at %d: %w", t.ts, at, errMisplaced)
	})
}

// findLargest is largestStamp without the time index.
func (s *segment) findLargest() (stamp, error) { return s.scanStamps(&memIndex{}) }

// errStop ends a scan early.
var errStop = stop{}

type stop struct{}

func (stop) Error() string { return "stop" }

// scanFrom is Batches within [from, limit): fn may return errStop.
func (l *Log) scanFrom(from, limit model.Offset, fn func(record.Batch) error) error {
	for from < limit {
		sl, err := l.Read(from, l.End(), loadBlock, true)
		if err != nil {
			return err
		}
		next, err := sl.each(from, fn)
		sl.Release()
		if err == errStop {
			return nil
		}
		if err != nil {
			return err
		}
		if next <= from {
			return nil
		}
		from = next
	}
	return nil
}

// MaxTimestampOffset finds the first record with the largest timestamp below
// limit (KIP-734); ok is false if the log is empty. Safe for concurrent use.
func (l *Log) MaxTimestampOffset(limit model.Offset) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	return l.MeteredMaxTimestampOffset(limit, nil)
}

// MeteredMaxTimestampOffset is MaxTimestampOffset for a request: m grants the memory for decompression.
func (l *Log) MeteredMaxTimestampOffset(limit model.Offset, m record.Meter) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	for {
		cuts := l.cuts.Load()
		off, at, epoch, ok, err = l.findMaxTimestamp(limit, m)
		if cuts%2 == 0 && cuts == l.cuts.Load() {
			return off, at, epoch, ok, err
		}
	}
}

func (l *Log) findMaxTimestamp(limit model.Offset, m record.Meter) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	limit = min(limit, l.End())
	start := l.Start()
	largest := int64(-1)
	v := l.segments()
	from := start
	for i, s := range v {
		if s.base >= limit || l.upperOf(v, i, limit) <= start {
			continue
		}
		complete, err := s.stampsComplete() // first, because a concurrent rebuild replaces the largest stamp
		if err != nil {
			return 0, 0, 0, false, err
		}
		st, found, err := s.largestStamp()
		if err != nil {
			return 0, 0, 0, false, err
		}
		// The last segments may hold newer records than their index says, or
		// records beyond the limit: those are scanned below.
		if found && complete && s.mem.Load() == nil && l.upperOf(v, i, l.End()) <= limit && s.base >= start {
			if st.ts > largest {
				largest, from = st.ts, s.base+model.Offset(st.rel)
			}
			continue
		}
		at, o, err := l.largestIn(max(s.base, start), l.upperOf(v, i, limit), limit)
		if err != nil {
			return 0, 0, 0, false, err
		}
		if at > largest {
			largest, from = at, o
		}
	}
	if largest < 0 { // no record has a time: the first of those counts, as in Kafka
		return l.findTimestamp(record.NoTimestamp, limit, m)
	}
	return l.firstAtOrAfter(largest, from, limit, m)
}

// largestIn scans headers for the largest timestamp of the batches that lie
// below limit, and returns the last offset of the first batch that has it.
func (l *Log) largestIn(from, upper, limit model.Offset) (ts int64, off model.Offset, err error) {
	ts = -1
	err = l.scanFrom(from, upper, func(b record.Batch) error {
		if b.LastOffset() < limit && b.MaxTimestamp() > ts {
			ts, off = b.MaxTimestamp(), b.LastOffset()
		}
		return nil
	})
	return ts, off, err
}

// firstAtOrAfter is OffsetForTimestamp from a given offset on.
func (l *Log) firstAtOrAfter(ts int64, from, limit model.Offset, m record.Meter) (
	off model.Offset, at int64, epoch model.LeaderEpoch, ok bool, err error) {
	start := l.Start()
	err = l.scanFrom(from, limit, func(b record.Batch) error {
		for r, err := range b.Skim(maxDecompressed, m) {
			if err != nil {
				return err
			}
			if r.Timestamp >= ts && r.Offset >= start && r.Offset < limit {
				off, at, epoch, ok = r.Offset, r.Timestamp, b.LeaderEpoch(), true
				return errStop
			}
		}
		return nil
	})
	return off, at, epoch, ok, err
}
