package logdir

import (
	"errors"
	"fmt"
	"io"

	"tidemark/internal/commitlog"
	"tidemark/internal/journal"
	"tidemark/internal/lostfound"
)

// KeepDamaged copies the bytes that a patch replaces to lost-found. A failure does not stop the patch.
func (r *Replica) KeepDamaged(patch *commitlog.Patch) {
	ds, tp := r.Dir().ds, r.P.TP()
	for _, d := range patch.Damages() {
		if d.Position == d.End || !ds.canKeep(tp) {
			continue
		}
		size := min(d.End-d.Position, ds.cfg.LostFound.Limit())
		item := lostfound.Item{At: ds.cfg.Now(), Topic: tp.Topic, Partition: tp.Partition, TopicID: r.P.TopicID(),
			From: d.After, To: d.Next, Cut: d.After, HighWatermark: r.P.HighWatermark(), Whole: size == d.End-d.Position,
			Reason: "damaged", Why: fmt.Sprint("corrupt on disk: ", d)}
		item, err := ds.cfg.LostFound.Keep(item, size, func(w io.Writer, item *lostfound.Item) error {
			err := patch.CopyDamaged(w, d, size)
			if errors.Is(err, io.ErrUnexpectedEOF) { // the file was shortened
				item.Whole, err = false, nil
			}
			return err
		})
		if err != nil {
			ds.cfg.Log.Warn("failed to save corrupt records to lost-found",
				"partition", tp.String(), "offset", int64(d.After), "error", err)
			continue
		}
		e := eventOf(journal.Note, tp, journal.KeptInLostFound, item.ID)
		e.Offset, e.LogEnd = d.After, d.Next
		ds.cfg.Events.Emit(e)
	}
}

// ReviewDamage records and reports the damage that a read or a patch has found, and forgets what a patch has removed.
func (r *Replica) ReviewDamage() {
	if !r.Dir().ds.hosts(r) {
		return
	}
	r.checkpointDamage()
	r.ReportCorruption()
	if r.P.Log().Damages() == nil {
		r.Dir().ds.cleaners.forget(r) // the damage may have suspended compaction
	}
}
