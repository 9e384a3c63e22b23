package commitlog

import (
	"errors"
	"fmt"
	"sort"

	"tidemark/internal/model"
)

// An index that lost whole entries at its end is still well-formed, so only the batches
// reveal the loss. These checks run before an index from disk is first used, and read
// only the batches that a missing entry could describe.

// checkNoLaterStamp verifies that last, the final time index entry, has the largest
// timestamp below position end. It reads the headers from that entry on, which are few
// when timestamps increase.
func (s *segment) checkNoLaterStamp(last stamp, end int64) error {
	return s.headers(func(scan *headerScan) error {
		pos, err := s.lookup(scan, s.base+model.Offset(last.rel))
		if err != nil {
			return err
		}
		for pos = scan.over(pos); pos < end; pos = scan.over(pos) {
			b, next, err := scan.header(pos)
			if err != nil {
				return err
			}
			if b.MaxTimestamp() > last.ts {
				return fmt.Errorf("time index ends at timestamp %d, but offset %d has %d: %w",
					last.ts, b.LastOffset(), b.MaxTimestamp(), errMisplaced)
			}
			pos = next
		}
		return nil
	})
}

// One record with a future timestamp must not make startup read a whole segment, so a
// range longer than stampCheckBytes is only sampled. The first search by timestamp checks all of it.
const (
	stampCheckBytes   = 16 << 20
	stampCheckSamples = 64
)

// checkActiveStamps verifies that the time index loaded for the active segment covers
// the batches before the last offset index entry. The caller rescans the rest.
func (s *segment) checkActiveStamps() error {
	x := s.mem.Load()
	places, stamps := x.places.view(), x.stamps.view()
	if len(places) == 0 {
		return nil
	}
	last, end := stamp{ts: -1}, places[len(places)-1]
	if len(stamps) > 0 {
		last = stamps[len(stamps)-1]
	}
	if last.rel >= end.rel() {
		return nil
	}
	places = places[sort.Search(len(places), func(i int) bool { return places[i].rel() > last.rel }):]
	if end.pos()-places[0].pos() <= stampCheckBytes {
		return s.checkNoLaterStamp(last, end.pos())
	}
	for i := 1; i < len(places); i += 1 + len(places)/stampCheckSamples {
		if err := s.checkNoLaterStamp(stamp{last.ts, places[i-1].rel()}, places[i].pos()); err != nil {
			return err
		}
	}
	s.sampled.Store(&sampledRange{last: last, end: end.pos()})
	return nil
}

// sampledRange lies between the last time index entry that startup found and the position end.
type sampledRange struct {
	last       stamp
	end        int64
	incomplete bool // it has a later timestamp than last
}

// stampsComplete finishes the check that startup has only sampled. If it returns false, a search must read
// the whole segment: entries that were added since, and its largest timestamp, ignore the lost entry.
func (s *segment) stampsComplete() (bool, error) {
	r := s.sampled.Load()
	if r == nil || r.incomplete {
		return r == nil, nil
	}
	err := s.checkNoLaterStamp(r.last, min(r.end, s.size()))
	switch {
	case errors.Is(err, ErrCorrupt):
		s.sampled.CompareAndSwap(r, &sampledRange{incomplete: true}) // unless the index was rebuilt meanwhile
		s.doubt(err)
		return false, nil
	case err != nil:
		return false, err
	}
	s.sampled.Store(nil)
	return true, nil
}
