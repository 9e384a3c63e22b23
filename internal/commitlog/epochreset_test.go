package commitlog

import (
	"fmt"
	"slices"
	"testing"

	"tidemark/internal/model"
)

// After an unclean election, a follower truncates to its log start offset and copies records of an earlier epoch.
func TestCrashAfterATruncationToTheLogStartKeepsLowerEpochs(t *testing.T) {
	for _, start := range []model.Offset{1, 2, 3, 5} { // 3 is inside a batch, and 5 is the log end
		for _, checkpointed := range []model.Offset{0, start} {
			t.Run(fmt.Sprintf("start %d, checkpoint %d", start, checkpointed), func(t *testing.T) {
				o := memOptions(newMem(t))
				o.RecordStart = true
				failOnWarnings(t, &o)
				l := open(t, o)
				must2(l.Append(slices.Concat(batch(0, 5, 1, 0, 10), batch(1, 5, 1, 0, 10), batch(2, 5, 3, 0, 10))))
				must(t, l.AdvanceStart(start))
				must(t, l.SetStartCause(StartCause{Name: "leader", Permitted: start}))
				must2(l.TruncateTo(start))
				must2(l.Append(slices.Concat(batch(start, 3, 1, 0, 10), batch(start+1, 3, 1, 0, 10))))

				o.LogStart = checkpointed
				for range 2 {
					l = open(t, o)
					if l.Start() != start || l.End() != start+2 || !slices.Equal(l.Epochs(), []EpochEntry{{3, start}}) {
						t.Fatalf("the log has [%d, %d) and the epochs %v", l.Start(), l.End(), l.Epochs())
					}
					if found := must2(l.Verify(start)); found != nil {
						t.Fatalf("the log counts as corrupt: %v", found)
					}
				}
			})
		}
	}
}

// Kafka Streams deletes all records of its repartition topics every few seconds.
func TestAppendToAnEmptiedLogDoesNotRoll(t *testing.T) {
	l := open(t, memOptions(newMem(t)))
	for off := range model.Offset(3) {
		if must2(l.Append(batch(off, 5, 1, 0, 10))).Rolled {
			t.Errorf("the append at offset %d has rolled the segment", off)
		}
		must(t, l.AdvanceStart(l.End()))
	}
}
