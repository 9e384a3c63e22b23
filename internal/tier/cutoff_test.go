package tier

import "testing"

func TestSegmentThatAPurgeMayDeleteReplacesNoCopy(t *testing.T) {
	var x Index
	old := Segment{ID: [16]byte{1}, End: 10, EventTime: 100, Epochs: []Epoch{{}}}
	x.Apply(Started(Partition{}, old))
	cutoff := CutoffFor([]Segment{old})
	x.Apply(Updated(Partition{}, old, CopyFinished, 1, 200)) // after the purge was planned

	again := Segment{ID: [16]byte{2}, End: 10, EventTime: cutoff.Stamp(50), Epochs: old.Epochs} // with a slow clock
	x.Apply(Started(Partition{}, again))
	l := Leader{Log: Log{Epochs: old.Epochs, End: 20, Cutoff: cutoff}, Retention: -1, RetentionBytes: -1}
	if end, extent := x.Lineage(l.Log).RemoteEnd(), x.Extent(l); end != 0 || extent != (Extent{}) {
		t.Errorf("the remote end is %d, and the extent %+v", end, extent)
	}
	if plan := x.Expire(l); len(plan.Begin) > 0 {
		t.Errorf("the new upload counts as a duplicate: %+v", plan)
	}
	if _, ok := x.Lookup(0, 4, nil, cutoff); ok {
		t.Error("a follower would skip offsets 5 to 9")
	}
	_, starts := x.Lookup(0, 9, nil, cutoff)
	if _, reads := x.Lineage(l.Log).At(0); !reads || !starts {
		t.Error("the segment is unusable, although an older release may have relied on it")
	}

	x.Apply(Updated(Partition{}, again, CopyFinished, 1, 60))
	if end := x.Lineage(l.Log).RemoteEnd(); end != 10 {
		t.Errorf("the remote end after the new upload is %d", end)
	}
}

func TestRemoteRangeBelowTheCutoffStaysUsable(t *testing.T) {
	var x Index
	epochs := []Epoch{{}}
	for _, s := range []Segment{
		{ID: [16]byte{1}, End: 10, EventTime: 100, Epochs: epochs},
		{ID: [16]byte{2}, Start: 5, End: 15, EventTime: 101, Epochs: []Epoch{{Start: 5}}},
	} {
		x.Apply(Started(Partition{}, s))
		x.Apply(Updated(Partition{}, s, CopyFinished, 1, 200))
	}
	if _, ok := x.Lookup(0, 4, nil, 100); !ok {
		t.Error("a follower cannot start, although offsets 5 to 9 were uploaded again")
	}
	l := Leader{Log: Log{Epochs: epochs, LocalStart: 5, End: 20, Cutoff: 100}, Retention: -1, RetentionBytes: -1}
	if extent := x.Extent(l); extent.End != 15 {
		t.Errorf("the extent is %+v", extent)
	}
}
