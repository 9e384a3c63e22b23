package partition

import (
	"fmt"

	"tidemark/internal/commitlog"
	"tidemark/internal/model"
	"tidemark/internal/record"
	"tidemark/internal/replica"
)

// Prepend is commitlog.Log.Prepend within the log directory's free space.
func (p *Partition) Prepend(prefix commitlog.Prefix) error {
	next := prefix.Next
	prefix.Next = func() (record.Batch, error) {
		b, err := next()
		if err == nil && p.space != nil {
			err = p.space.Take(len(b))
		}
		return b, err
	}
	return p.log.Prepend(prefix)
}

// SkipExpired raises the log start offset over remote segments that have expired, in any role. It deletes no local record.
// lineage is the log's Lineage from before off was determined.
func (p *Partition) SkipExpired(lineage uint64, off model.Offset) error {
	defer p.performNow()
	p.appendMu.Lock()
	defer p.appendMu.Unlock()
	if lineage != p.log.Lineage() || p.log.LacksRemoteEpochs() || off > min(p.LocalStart(), p.HighWatermark()) {
		return fmt.Errorf("%s: skip the expired offsets below %d: %w", p.tp, off, commitlog.ErrInterrupted)
	}
	if err := p.advanceStart(CauseRetention, off); err != nil {
		return p.writeFailed(err)
	}
	p.logStartMoved()
	return nil
}

// RebuildUntiered restarts a follower at its log start offset, so that it fetches its former remote range from the leader.
// The old segments stay until it has caught up. No leader may count on the replica. Call Perform afterwards.
func (p *Partition) RebuildUntiered(epoch model.LeaderEpoch) error {
	p.appendMu.Lock()
	defer p.appendMu.Unlock()
	if err := p.followsUnder(epoch); err != nil {
		return err
	}
	p.caughtUp.Store(false)
	return p.truncateFully(p.log.LogStart(), replica.ReasonUntiered)
}
