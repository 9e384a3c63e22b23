package partition

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/commitlog"
	"tidemark/internal/journal"
	"tidemark/internal/model"
	"tidemark/internal/record"
)

// lossGivenUp is the cause of the loss that GiveUp reports.
const lossGivenUp = "given-up"

// GiveUp makes reads skip the damaged offsets that no source supplies. It first copies what the sources have of the same
// segments. After an error, the result has the segments that were finished. Call Perform afterwards.
func (p *Partition) GiveUp(r model.GiveUp, o RepairOptions) (model.GiveUpResult, error) {
	defer p.checkLogFailure()
	all := model.GiveUpResult{Compacted: p.log.Config().Compact}
	for _, base := range p.damagedSegments() {
		if _, err := p.log.Verify(base); err != nil { // the scrub may not have reached the segment's end
			return all, err
		}
		found, err := p.giveUpIn(base, r, o)
		if err != nil {
			return all, err
		}
		all.Lost, all.Objections = append(all.Lost, found.Lost...), append(all.Objections, found.Objections...)
	}
	slices.Sort(all.Objections)
	all.Objections = slices.Compact(all.Objections)
	return all, nil
}

func (p *Partition) giveUpIn(segment model.Offset, r model.GiveUp, o RepairOptions) (found model.GiveUpResult, err error) {
	patch, err := p.log.PatchSegment(segment, &p.appendMu)
	if err != nil {
		return found, err
	}
	defer patch.Close()
	for _, d := range patch.Damages() {
		err := fillExactly(patch, d, o.Sources)
		if errors.Is(err, ErrNoSource) {
			err = salvage(patch.Fill(d, commitlog.EveryOffset), o.Sources, &found)
		}
		if err != nil {
			return found, err
		}
	}
	if len(r.Confirmed) == 0 || len(found.Lost) == 0 {
		return found, nil
	}
	if err := checkConsent(r, found); err != nil {
		return found, err
	}
	if err := p.install(patch, o); err != nil {
		return found, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, lost := range found.Lost {
		p.tellLocked(journal.Loss(p.tp, p.topicID, lost.From, lost.To, lossGivenUp))
	}
	return found, nil
}

// salvage completes a fill with what the sources have, and adds the rest to found.
func salvage(f *commitlog.Fill, sources []Source, found *model.GiveUpResult) error {
	for {
		if err := complete(f, sources); !errors.Is(err, ErrNoSource) {
			return err
		}
		if err := skipUnavailable(f, sources, found); err != nil {
			return err
		}
	}
}

// skipUnavailable gives up a fill's offsets up to the next record that a source has. If that is the record which the fill
// has rejected, it gives up all of them.
func skipUnavailable(f *commitlog.Fill, sources []Source, found *model.GiveUpResult) error {
	from, end := f.Missing()
	to := end
	for _, s := range sources {
		err := s.scan(from, end, func(b record.Batch) error {
			switch {
			case b.Count() == 0:
				return nil
			case b.BaseOffset() <= from:
				return commitlog.ErrUnproven
			}
			to = min(to, b.BaseOffset())
			return errScanned
		})
		if err != nil {
			found.Objections = append(found.Objections, err.Error())
		}
	}
	found.Lost = append(found.Lost, model.OffsetRange{From: from, To: to})
	return f.GiveUp(to)
}

func checkConsent(r model.GiveUp, found model.GiveUpResult) error {
	if len(found.Objections) > 0 && !r.Force {
		return fmt.Errorf("another replica may have the records (%s); restore that replica, or use --force", found.Objections[0])
	}
	for _, lost := range found.Lost {
		if !slices.ContainsFunc(r.Confirmed, func(c model.OffsetRange) bool { return c.From <= lost.From && lost.To <= c.To }) {
			return fmt.Errorf("offsets %d to %d were not in the plan; run the command again", lost.From, lost.To-1)
		}
	}
	return nil
}
