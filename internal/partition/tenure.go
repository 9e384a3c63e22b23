package partition

import "tidemark/internal/model"

type tenure struct {
	model.Tenure
	latest model.LeaderEpoch
}

// Tenure returns where this replica's latest leadership began. Safe for concurrent use.
func (p *Partition) Tenure() model.Tenure {
	if t := p.tenure.Load(); t != nil {
		return t.Tenure
	}
	return model.Tenure{}
}

func (p *Partition) noteTenureLocked(s State, end model.Offset) {
	next, previous := tenure{latest: s.LeaderEpoch}, p.tenure.Load()
	switch {
	case s.Mirror.Copies: // the source may have served the records that follow
	case previous != nil && s.LeaderEpoch <= previous.latest+1: // no other broker can have led in between
		next.Tenure = previous.Tenure
	default:
		next.Tenure = model.Tenure{Epoch: s.LeaderEpoch, Start: end, Since: p.now()}
	}
	p.tenure.Store(&next)
}
