package commitlog

import (
	"errors"
	"io"

	"tidemark/internal/model"
)

// ReadVerified returns about maxBytes of the first batches in [from, to), or else the next batch. It checks them as the scrub
// does, because a corrupt base offset would look like a gap. Errors as for Read.
func (l *Log) ReadVerified(from, to model.Offset, maxBytes int) (batches []byte, err error) {
	err = l.quietly("read", from, func() (err error) {
		if batches = nil; from < l.Start() || from > l.End() {
			return l.outOfRange("read at", from)
		}
		v := l.segments()
		for i := max(floorSegment(v, from), 0); i < len(v) && batches == nil && err == nil; i++ {
			batches, err = v[i].readVerified(l.extentOf(v, i), from, to, maxBytes)
			if d := v[i].damageFrom(from); d != nil && batches == nil && err == nil {
				err = unreadable(from, d)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return batches, nil
}

func (s *segment) readVerified(x extent, from, to model.Offset, maxBytes int) (batches []byte, err error) {
	at := resumeAt{at: s.base}
	if from > s.base {
		err = s.headers(func(scan *headerScan) (err error) {
			at.pos, err = s.lookup(scan, from-1) // an earlier batch shows whether the first one is in order
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	for _, d := range s.damaged() {
		if d.Next <= from && d.End > at.pos {
			at = resumeAt{d.Next, d.End}
		}
	}
	if d := s.damageFrom(from); d != nil {
		x.size, x.then = min(x.size, d.Position), nil
	}
	h, err := s.file()
	if err != nil {
		return nil, err
	}
	defer h.release()
	w := s.walk(h.f, at, max(x.size, at.pos), x.upper)
	for w.then = x.then; batches == nil || len(batches) < maxBytes && w.next < to; {
		switch b, _, err := w.step(); {
		case err == io.EOF, errors.Is(err, ErrCorrupt) && batches != nil:
			return batches, nil
		case errors.Is(err, ErrCorrupt):
			s.doubt(err)
			return nil, err
		case err != nil:
			return nil, err
		case b.NextOffset() > from:
			batches = append(batches, b...)
		}
	}
	return batches, nil
}
