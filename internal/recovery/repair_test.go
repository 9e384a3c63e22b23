package recovery

import (
	"slices"
	"testing"
	"time"

	"tidemark/internal/metadata"
	"tidemark/internal/model"
)

var (
	ownDir    = model.DirectoryID{9}
	corrupt   = Defect{Kind: Corrupt, From: 15, To: 16, RefetchFrom: 10}
	lostStart = Defect{Kind: LostStart, To: 5, First: 5, Peers: PeerHas}
)

// repairStory is the corrupt follower 2 of three replicas, with a minimum ISR of 2.
type repairStory struct {
	Repair
	Facts
	t   *testing.T
	now time.Time
}

func newRepairStory(t *testing.T) *repairStory {
	img := &metadata.Image{Features: map[string]int16{metadata.MetadataVersionFeature: levelDirs},
		Brokers: map[model.BrokerID]*metadata.Broker{1: {}, 2: {}, 3: {}}}
	p := &metadata.Partition{Leader: 1, Replicas: []model.BrokerID{1, 2, 3}, ISR: []model.BrokerID{1, 2, 3},
		Dirs: []model.DirectoryID{ownDir, ownDir, ownDir}}
	return &repairStory{t: t, now: time.Unix(1e9, 0), Facts: Facts{Self: 2, Image: img, Partition: p, MinISR: 2,
		Controller: Arbitrates, Defects: Defects{corrupt}, Fits: true, LogEnd: 30}}
}

func (s *repairStory) after(d time.Duration, step Step, state State) Want {
	s.t.Helper()
	s.now = s.now.Add(d)
	got := s.Next(s.Facts, s.now)
	if got.Step != step || s.Progress().State != state {
		s.t.Fatalf("step %d in state %q, want %d in %q", got.Step, s.Progress().State, step, state)
	}
	return got
}

func (s *repairStory) leaves(id model.BrokerID, dir model.DirectoryID) {
	s.Partition.ISR = slices.DeleteFunc(s.Partition.ISR, func(other model.BrokerID) bool { return other == id })
	s.Partition.Dirs[id-1] = dir
}

func (s *repairStory) untilPermitted() {
	s.t.Helper()
	s.after(0, CheckSource, CheckingSource)
	s.SourceChecked(true, s.now)
	s.after(Tick, Withdraw, LeavingISR)
	s.Withdrawal = Accepted
	s.leaves(2, model.DamagedDir)
}

func (s *repairStory) untilTruncated() {
	s.t.Helper()
	s.untilPermitted()
	s.LogEnd = s.after(0, Truncate, Refetching).From
	s.Defects = Defects{{Kind: LostTail, From: s.LogEnd, To: 30}}
	s.after(0, NoStep, Refetching)
}

func TestFirstStepOfARepair(t *testing.T) {
	type story = *repairStory
	leads := func(s story) { s.Partition.Leader = 2 }
	needed := func(s story) { s.MinISR = 3 }
	kafka := func(s story) { s.Controller = ChecksNothing }
	other := func(s story) { s.MinISR = 1; s.leaves(3, model.DamagedDir) }
	fenced := func(s story) { s.Image.Brokers[3].Fenced = true }
	startsLate := func(s story) { s.Defects = Defects{lostStart} }
	out := func(id model.BrokerID) func(story) { return func(s story) { s.leaves(id, ownDir) } }
	for name, c := range map[string]struct {
		given []func(story)
		step  Step
		state State
	}{
		"a spare follower":                  {nil, CheckSource, CheckingSource},
		"a needed follower":                 {[]func(story){needed}, NoStep, NeededInISR},
		"needed, and yet to rejoin":         {[]func(story){out(2), out(3)}, NoStep, NeededInISR},
		"another repair":                    {[]func(story){other}, NoStep, OtherRepair},
		"another repair on a fenced broker": {[]func(story){other, fenced}, CheckSource, CheckingSource},
		"a spare leader":                    {[]func(story){leads}, Withdraw, LeavingISR},
		"a needed leader yields":            {[]func(story){leads, needed}, Withdraw, NeededInISR},
		"but not under Apache Kafka":        {[]func(story){leads, needed, kafka}, NoStep, NeededInISR},
		"unless consumers would skip":       {[]func(story){leads, needed, kafka, startsLate}, Withdraw, NeededInISR},
		"the source of another repair":      {[]func(story){leads, other, kafka}, Withdraw, OtherRepair},
		"the only replica":                  {[]func(story){leads, out(1), out(3)}, NoStep, OnlyReplica},
		"a late start":                      {[]func(story){startsLate}, Withdraw, LeavingISR},
		"a late start with one other copy":  {[]func(story){startsLate, other, fenced}, NoStep, TooFewCopies},
		"a late start on a full disk":       {[]func(story){startsLate, func(s story) { s.Fits = false }}, NoStep, NoSpace},
		"no leader":                         {[]func(story){func(s story) { s.Partition.Leader = model.NoBroker }}, NoStep, NoLeader},
		"no directories in the metadata":    {[]func(story){func(s story) { clear(s.Image.Features) }}, NoStep, OldMetadata},
		"files that may be restored":        {[]func(story){func(s story) { s.Defects[0].Kind = Removed }}, NoStep, ""},
		"withdrawn as the last in the ISR": {[]func(story){out(1), out(3), func(s story) {
			s.Partition.Leader, s.Partition.Dirs[1] = model.NoBroker, model.DamagedDir
		}}, NoStep, LastInISR},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRepairStory(t)
			for _, change := range c.given {
				change(s)
			}
			s.after(0, c.step, c.state)
		})
	}
}

func TestSourceCheckCoversWhatCannotBeRestored(t *testing.T) {
	for compaction, want := range map[model.Compaction]Want{
		{Cleaned: 10}: {CheckSource, 15, 16}, {Cleaned: 20}: {CheckSource, 10, 20}, {Cleaned: 20, Purged: 3}: {CheckSource, 0, 20},
	} {
		s := newRepairStory(t)
		s.Compaction = compaction
		if got := s.after(0, CheckSource, CheckingSource); got != want {
			t.Errorf("%+v: %+v", compaction, got)
		}
		s.after(Tick, NoStep, CheckingSource)
		s.SourceChecked(false, s.now)
		s.after(failedCheckFor, NoStep, NoSource)
		s.after(checkShare*Tick, CheckSource, NoSource)
	}
}

func TestConditionsHoldUntilTheTruncation(t *testing.T) {
	s := newRepairStory(t)
	s.untilPermitted()
	s.Partition.Dirs[1] = ownDir // the metadata lags
	s.after(Tick, NoStep, LeavingISR)
	s.Partition.Dirs[1] = model.DamagedDir
	s.Partition.LeaderEpoch++
	s.after(0, CheckSource, LeavingISR)
	s.SourceChecked(true, s.now)
	s.after(0, Withdraw, LeavingISR)
	s.leaves(3, ownDir)
	if s.after(0, NoStep, NeededInISR); s.Dir(ownDir) != ownDir {
		t.Error("the replica cannot rejoin")
	}
}

func TestRepairUnderApacheKafkaTakesTurnsAndLeavesAgain(t *testing.T) {
	s := newRepairStory(t)
	s.Controller, s.Defects = ChecksNothing, Defects{lostStart}
	s.after(0, NoStep, LeavingISR)
	s.after(turnLength, NoStep, LeavingISR)
	s.after(turnLength, Withdraw, LeavingISR)
	s.Withdrawal, s.Partition.Dirs[1] = Accepted, model.DamagedDir // and it has rejoined
	s.after(Tick, Withdraw, LeavingISR)
	s.leaves(2, model.DamagedDir)
	s.after(0, Truncate, Refetching)
}

func TestRestoreBelowTheAcknowledgedEndWaitsForAFetch(t *testing.T) {
	s := newRepairStory(t)
	s.LogEnd = 35 // the leader may have committed this, although the replica's high watermark is 30
	s.untilTruncated()
	s.LogEnd = 30
	s.after(0, NoStep, Refetching)
	s.after(stalledAfter, NoStep, Stalled)
	s.Partition.Leader = model.NoBroker
	s.Partition.LeaderEpoch++
	s.after(Tick, Finish, Stalled)
}

func TestStalledRefetchRestoresAndBacksOff(t *testing.T) {
	s := newRepairStory(t)
	s.untilTruncated()
	s.SetAside = true
	s.after(Tick, Restore, Refetching)
	s.Restored(true, s.now)
	s.Restored(false, s.now)
	s.LogEnd, s.SetAside = 30, false
	s.after(0, NoStep, Refetching)
	s.after(stalledAfter, Finish, Refetching)
	s.Recovered(true, s.now)
	if p := s.Progress(); !p.Restored || p.Finished.IsZero() || p.Defect != corrupt || s.Dir(ownDir) != ownDir {
		t.Errorf("%+v", p)
	}
	s.Defects = Defects{corrupt}
	s.after(backoffMin-Tick, NoStep, BackingOff)
	s.after(Tick, CheckSource, CheckingSource)
}

func TestRefetchEndsBelowItsTargetOnlyIfTheLeaderDoes(t *testing.T) {
	s := newRepairStory(t)
	s.untilTruncated()
	s.after(stalledAfter, NoStep, Stalled)
	s.CaughtUp = true
	s.after(Tick, Finish, Stalled)
}

// Release 0.5 could truncate two replicas at once.
func TestResumedRefetchWaitsForNoOtherReplica(t *testing.T) {
	s := newRepairStory(t)
	s.leaves(2, model.DamagedDir)
	s.leaves(3, model.DamagedDir)
	s.Defects = Defects{{Kind: LostTail, From: 10, To: 30}}
	s.Resume(s.Defects[0])
	s.after(0, NoStep, Refetching)
	if s.Recovered(true, s.now); s.Dir(ownDir) != ownDir {
		t.Error("the replica cannot rejoin")
	}
}
