package partition

import (
	"errors"
	"slices"

	"tidemark/internal/commitlog"
	"tidemark/internal/model"
	"tidemark/internal/producer"
	"tidemark/internal/record"
)

// RepairOptions are the surroundings of a repair.
type RepairOptions struct {
	Sources []Source // all other replicas, the preferred one first
	// Replacing is called before the patch removes its damaged bytes from the log. It may be nil.
	Replacing func(*commitlog.Patch)
}

func (p *Partition) damagedSegments() (bases []model.Offset) {
	for _, d := range p.log.Damages() {
		bases = append(bases, d.Segment)
	}
	return slices.Compact(bases)
}

// fillExactly looks for the records that the log had in a damaged range.
func fillExactly(patch *commitlog.Patch, d commitlog.Damage, sources []Source) error {
	own := patch.Fill(d, commitlog.SameChecksums)
	if err := own.Reread(); err != nil || own.Complete() {
		return err
	}
	why := complete(patch.Fill(d, commitlog.EveryOffset), sources)
	if errors.Is(why, ErrNoSource) {
		if err := complete(patch.Fill(d, commitlog.SameChecksums), sources); !errors.Is(err, ErrNoSource) {
			return err
		}
	}
	return why
}

// install swaps in a patch whose fills are complete.
func (p *Partition) install(patch *commitlog.Patch, o RepairOptions) error {
	if err := patch.Prepare(&patchedProducers{p: p}); err != nil {
		return err
	}
	if o.Replacing != nil {
		o.Replacing(patch)
	}
	return patch.Install()
}

// checkLogFailure takes the replica offline if a patch has failed its log. Other errors leave the log as it was.
func (p *Partition) checkLogFailure() {
	if err := p.log.Failed(); err != nil {
		_ = p.failed(err) // Perform reports it
	}
}

// patchedProducers implements commitlog.Producers.
type patchedProducers struct {
	p *Partition
	*producer.Table
}

func (r *patchedProducers) Restore(snapshot []byte) (err error) {
	r.Table, err = producer.Restore(snapshot)
	return err
}

func (r *patchedProducers) Append(b record.Batch) {
	r.Appended(b)
	r.LastStable(r.p.HighWatermark()) // forgets the completed transactions
}

func (r *patchedProducers) Adopt() {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.producers = r.Table
	p.countProducersLocked()
	p.publishLocked(p.HighWatermark())
}
