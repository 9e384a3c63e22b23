package backup

import (
	"context"
	"fmt"
	"slices"
)

// A trimmed backup is stored as a partial one in which every partition of the removed topics has failed. Release 0.5
// therefore reports what it lacks, restores the rest, and keeps it as a last copy.
const trimmedError = "removed by tidemark backup prune"

// trimmed reports whether a prune has removed topics from the backup.
func (m *Manifest) trimmed() bool {
	return slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.Trimmed })
}

// holds reports whether the backup has a topic that no prune has removed.
func (m *Manifest) holds(topic string) bool {
	return slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.Name == topic && !t.Trimmed })
}

// trimTo removes the records and offsets of all other topics, and reports whether there were any such topics.
// A restore creates whole topics, so a topic keeps all of its partitions. topics is sorted.
func (m *Manifest) trimTo(topics []string) (changed bool) {
	for i := range m.Topics {
		t := &m.Topics[i]
		if _, keep := slices.BinarySearch(topics, t.Name); keep || t.Trimmed {
			continue
		}
		t.Trimmed = true
		t.Partitions = slices.Repeat([]Partition{{Error: trimmedError}}, len(t.Partitions))
		m.Complete, m.Partial = false, true
		changed = true
	}
	return changed
}

// trim replaces a stored backup. Readers ignore the new checkpoint until the manifest is deleted, so an interruption
// leaves the backup whole.
func (l Location) trim(ctx context.Context, e entry, topics []string) error {
	m, err := l.load(ctx, e)
	if err != nil || !m.trimTo(topics) {
		return err
	}
	if err := l.save(ctx, m); err != nil || !e.complete {
		return err
	}
	return retryStore(ctx, func() error { return l.Store.Delete(ctx, e.key()) })
}

// checkTrimmed rejects a restore that expects more than a trimmed backup still has.
func (m *Manifest) checkTrimmed(wanted []string) error {
	for _, t := range m.Topics {
		if t.Trimmed && (len(wanted) == 0 || slices.Contains(wanted, t.Name)) {
			return fmt.Errorf("a prune has removed topic %s from backup %s; use --topic to select from its remaining topics: %s",
				t.Name, m.ID, someOf(m.summary().Topics))
		}
	}
	return nil
}
