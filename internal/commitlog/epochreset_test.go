package commitlog

import (
	"fmt"
	"slices"
	"testing"

	"tidemark/internal/model"
)

// After an unclean election, a follower truncates to its log start offset and copies records of an earlier epoch.
func TestCrashAfterATruncationToTheLogStartKeepsLowerEpochs(t *testing.T) {
	for _, start := range []model.Offset{1, 3} {
		for _, checkpointed := range []model.Offset{0, start} {
			t.Run(fmt.Sprintf("start %d, checkpoint %d", start, checkpointed), func(t *testing.T) {
				o := memOptions(newMem(t))
				o.RecordStart = true
				failOnWarnings(t, &o)
				l := open(t, o)
				for off := range start + 2 {
					must2(l.Append(batch(off, 5, 1, 0, 10)))
				}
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

func TestRecoveryRejectsALowerEpochAfterTheLogStart(t *testing.T) {
	o := memOptions(newMem(t))
	l := open(t, o)
	for off, epoch := range []model.LeaderEpoch{5, 5, 3} {
		must2(l.Append(batch(model.Offset(off), epoch, 1, 0, 10)))
	}
	o.LogStart = 1
	if l = open(t, o); l.End() != 2 {
		t.Errorf("the log ends at %d, want 2", l.End())
	}
}
