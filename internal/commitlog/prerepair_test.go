package commitlog

import (
	"slices"
	"strings"
	"testing"

	"tidemark/internal/model"
	"tidemark/internal/record"
	"tidemark/internal/vfs"
)

func tenAt(base model.Offset) record.Batch { return batch(base, 0, 10, 0, 10) }

// truncatedForRepair opens a log whose offsets 10 to 39 release 0.6 has set aside.
func truncatedForRepair(t *testing.T) (*Log, Options, *vfs.Mem) {
	l, o, mem := recordedLog(t)
	dir := l.file(preRepairPrefix + "40")
	must(t, mem.MkdirAll(dir))
	for _, name := range []string{epochFileName, segmentFile(10, logSuffix), segmentFile(20, logSuffix), segmentFile(30, logSuffix)} {
		must(t, vfs.WriteFileAtomic(mem, dir+"/"+name, must2(vfs.ReadFile(mem, l.file(name)))))
	}
	must2(l.TruncateTo(10))
	must(t, l.Close(true))
	return open(t, o), o, mem
}

func wantPreRepair(t *testing.T, l *Log, caughtUp bool, want ...model.Offset) {
	t.Helper()
	must(t, l.TrimPreRepair(func() bool { return caughtUp }))
	var got []model.Offset
	for _, s := range l.preRepairSegments() {
		got = append(got, s.base)
	}
	hasDir := slices.ContainsFunc(must2(l.fs.Names(l.Dir())), func(name string) bool { return strings.HasPrefix(name, preRepairPrefix) })
	if !slices.Equal(got, want) || hasDir != (want != nil) {
		t.Fatalf("kept segments %v, want %v; directory: %v", got, want, hasDir)
	}
}

func TestTruncatedSegmentsStayUntilRefetched(t *testing.T) {
	l, o, mem := truncatedForRepair(t)
	wantPreRepair(t, l, false, 10, 20, 30)
	must2(l.Append(tenAt(10)))
	wantPreRepair(t, l, false, 20, 30)
	o.FS = mem.CrashClone(0, 1)
	if l = open(t, o); l.End() != 20 {
		t.Fatalf("the refetched segment was not flushed: the log ends at %d", l.End())
	}
	must2(l.Append(batch(20, 1, 30, 0, 10))) // as the leader after an unclean election
	wantPreRepair(t, l, false, 20, 30)
	must(t, l.AdvanceStart(30))
	wantPreRepair(t, l, false, 30)
	wantPreRepair(t, l, true)
}

func TestTruncatedSegmentStaysWhileItsReplacementIsCorrupt(t *testing.T) {
	for _, caughtUp := range []bool{false, true} {
		l, _, mem := truncatedForRepair(t)
		for l.End() < 40 {
			must2(l.Append(tenAt(l.End())))
		}
		v := l.segments()
		base := v[floorSegment(v, 20)].base
		f := must2(mem.Open(l.path(base, logSuffix)))
		must2(f.WriteAt([]byte{^tenAt(20)[70]}, int64(20-base)/10*int64(len(tenAt(20)))+70))
		must(t, f.Close())
		wantPreRepair(t, l, caughtUp, 20)
		wantPreRepair(t, l, caughtUp, 20)
	}
}
