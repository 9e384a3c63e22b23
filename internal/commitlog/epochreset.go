package commitlog

import (
	"tidemark/internal/model"
	"tidemark/internal/record"
)

// Leader epochs decrease in a log over which the cluster's metadata was recreated. Apache Kafka serves such a log, and drops
// the higher epochs from the checkpoint. No checksum covers a batch's epoch, so only the checkpoint tells this from corruption.

// predatesEpochs reports whether b lies before the first entry of a checkpoint.
func predatesEpochs(epochs []EpochEntry, b record.Batch) bool {
	return len(epochs) > 0 && b.LastOffset() < epochs[0].Start
}

// mayResetEpoch reports whether a checkpoint allows b to have a lower epoch than the previous batch.
func mayResetEpoch(epochs []EpochEntry, b record.Batch) bool {
	return predatesEpochs(epochs, b) || epochAt(epochs, b.LastOffset()) == b.LeaderEpoch()
}

// followsDeleted reports whether all records before off are below the log start offset. A follower that truncates to that offset
// keeps them in its segment, and its new leader's epochs may be lower. A crash can precede the checkpoint that would confirm that.
func (w *walk) followsDeleted(off model.Offset) bool { return off <= w.start }
