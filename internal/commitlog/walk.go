package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"

	"tidemark/internal/model"
	"tidemark/internal/record"
)

// walk reads the batches of one segment in order and checks each. Where one is
// bad it can go on behind the damage.
type walk struct {
	scan   *batchScan
	base   model.Offset      // of the segment
	next   model.Offset      // no batch begins below it
	upper  model.Offset      // none reaches it
	epoch  model.LeaderEpoch // nor is any of an earlier one
	then   *segment          // the next one; nil: not to be looked at
	epochs []EpochEntry      // of the checkpoint; see mayResetEpoch
	bad    int64             // position of what step has refused
}

// walk begins at a batch boundary; upper is where the segment ends.
func (s *segment) walk(f io.ReaderAt, from resumeAt, size int64, upper model.Offset) *walk {
	return &walk{scan: newBatchScan(f, from.pos, size), base: s.base, next: max(from.at, s.base), upper: upper, epoch: model.NoLeaderEpoch,
		epochs: s.env.epochs.entries()}
}

var errHole = fmt.Errorf("records are missing before the next segment: %w", ErrCorrupt)

// step returns the next batch and its position; io.EOF at the end. ErrCorrupt:
// it isn't what was written; skip goes on behind it. The batch is valid until
// the next call.
func (w *walk) step() (b record.Batch, pos int64, err error) {
	b, pos, err = w.scan.next()
	if err == io.EOF || errors.Is(err, ErrIO) {
		return nil, 0, err
	}
	if err == nil {
		err = w.check(b, w.scan.pos)
	} else {
		pos = w.scan.pos
	}
	if err != nil {
		w.bad = pos
		if !errors.Is(err, ErrCorrupt) {
			err = fmt.Errorf("position %d: %w: %w", pos, ErrCorrupt, err)
		}
		return nil, pos, err
	}
	w.next = b.NextOffset()
	if e := b.LeaderEpoch(); e >= 0 {
		w.epoch = e
	}
	return b, pos, nil
}

var errOverlap = errors.New("batch overlaps the next segment")

// check looks at a batch that ends at position end.
func (w *walk) check(b record.Batch, end int64) error {
	if err := b.CheckCRC(); err != nil {
		return err
	}
	base, epoch := b.BaseOffset(), b.LeaderEpoch()
	switch {
	case base < w.next || b.LastOffset() < base:
		return ErrOffsetOrder
	case b.LastOffset()-w.base > maxIndexedOffset && w.upper == math.MaxInt64:
		return ErrOffsetOrder
	case b.LastOffset() >= w.upper:
		return errOverlap
	case epoch < w.epoch && epoch != model.NoLeaderEpoch && !mayResetEpoch(w.epochs, b): // a topic's format may have been downgraded
		return fmt.Errorf("leader epoch %d after %d: %w", epoch, w.epoch, ErrCorrupt)
	case base > w.next || epoch > w.epoch:
		return w.checkJump(b, end)
	}
	return nil
}

// checkJump looks at the batch behind one that leaves a gap before it, as
// compaction does, or begins a leader epoch. Base offset and epoch lie outside the
// checksum, and a flipped bit in them looks just so, but for the next batch, which
// goes on from the old ones.
func (w *walk) checkJump(b record.Batch, end int64) error {
	next := batchScan{f: w.scan.f, size: w.scan.size, pos: end}
	if end == w.scan.size && w.then != nil {
		h, err := w.then.file()
		if err != nil {
			return nil // it is leaving the log
		}
		defer h.release()
		next = batchScan{f: h.f, size: w.then.size()}
	}
	var p [record.MinSize]byte
	if next.pos+int64(len(p)) > next.size {
		return nil
	}
	if err := readFull(next.f, p[:], next.pos); errors.Is(err, ErrCorrupt) {
		return nil
	} else if err != nil {
		return err
	}
	h := record.Batch(p[:])
	contradicts := func(base model.Offset) bool {
		if base < b.NextOffset() {
			return base >= w.next
		}
		return h.LeaderEpoch() >= max(w.epoch, 0) && h.LeaderEpoch() < b.LeaderEpoch() && !predatesEpochs(w.epochs, b)
	}
	if !h.Wrapper() && !contradicts(h.HeaderOffset()) {
		return nil
	}
	n, _, err := next.next()
	if errors.Is(err, ErrIO) {
		return err
	} else if err != nil || n.CheckCRC() != nil || !contradicts(n.BaseOffset()) {
		return nil // it proves nothing
	}
	return fmt.Errorf("batch [%d, %d] of epoch %d is followed by one at %d of epoch %d: %w",
		b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), n.BaseOffset(), n.LeaderEpoch(), ErrOffsetOrder)
}

// skip finds the next intact batch behind the one that step has refused, and
// returns what lies in between. If there is none, the damage reaches to the end of
// the segment.
func (w *walk) skip(why error) (Damage, error) {
	d := Damage{Segment: w.base, Position: w.bad, End: w.scan.size, After: w.next, Next: w.upper, Err: why}
	p := probe{w: w, buf: make([]byte, min(loadBlock, d.End-d.Position))}
	next, ok, err := p.at(w.scan.pos) // a frame that is intact leads there
	if !ok && err == nil {
		next, ok, err = p.search(d.Position + 1)
	}
	if err != nil {
		return d, err
	}
	if ok {
		d.End, d.Next = next.pos, next.at
	}
	w.scan.pos, w.scan.p, w.next = d.End, nil, d.Next
	return d, nil
}

// probe looks for an intact batch at places where none need begin.
type probe struct {
	w   *walk
	buf []byte
}

// search tries every position from pos on.
func (p *probe) search(pos int64) (resumeAt, bool, error) {
	block := make([]byte, len(p.buf))
	for size := p.w.scan.size; pos+record.MinSize <= size; {
		n := min(int64(len(block)), size-pos)
		if err := readFull(p.w.scan.f, block[:n], pos); errors.Is(err, ErrCorrupt) {
			break // the file was cut
		} else if err != nil {
			return resumeAt{}, false, err
		}
		last := n - record.MinSize
		for i := int64(0); i <= last; i++ {
			if !p.plausible(block[i:n], size-pos-i) {
				continue
			}
			if at, ok, err := p.at(pos + i); ok || err != nil {
				return at, ok, err
			}
		}
		pos += last + 1
	}
	return resumeAt{}, false, nil
}

// plausible looks at a header with left bytes from its begin to the end of the
// file. What a record's value holds can look like a batch, too: therefore offset
// and leader epoch have to fit in here.
func (p *probe) plausible(h record.Batch, left int64) bool {
	if uint8(h.Magic()) > 2 || h.HeaderOffset() < p.w.next || h.HeaderOffset() >= p.w.upper ||
		h.LeaderEpoch() < p.w.epoch || frameSize(h) < record.MinSize || frameSize(h) > left {
		return false
	}
	_, err := record.FrameSize(h)
	return err == nil
}

// at tells whether an intact batch lies at pos, and where it begins.
func (p *probe) at(pos int64) (resumeAt, bool, error) {
	if pos <= p.w.bad || pos+record.MinSize > p.w.scan.size {
		return resumeAt{}, false, nil
	}
	scan := batchScan{f: p.w.scan.f, size: p.w.scan.size, pos: pos, buf: p.buf}
	b, _, err := scan.next()
	if errors.Is(err, ErrIO) {
		return resumeAt{}, false, err
	}
	p.buf = scan.buf
	if err != nil || p.w.check(b, scan.pos) != nil {
		return resumeAt{}, false, nil
	}
	return resumeAt{b.BaseOffset(), pos}, true, nil
}
