package sharestate

import (
	"testing"
	"time"

	"tidemark/internal/model"
)

func TestRewindIsStoredAndHappensOnce(t *testing.T) {
	h := newHost(t, 100)
	h.want(send(h, h.core.Initialize, Initialize{Key: key, StateEpoch: 1}), nil)
	h.want(h.read(0), nil)
	h.want(h.write(1, 0, 10, 0), nil)
	h.wait(time.Second)
	read := Read{Key: key, LeaderEpoch: 2, Tenure: model.Tenure{Epoch: 2, Start: 4, Since: h.now}}
	wantStart := func(start model.Offset, rewound bool) {
		t.Helper()
		if r := send(h, h.core.Read, read); r.Err != nil || r.Start != start || r.Rewound != rewound {
			t.Fatalf("got %+v, want start offset %d and rewound %v", r, start, rewound)
		}
	}
	wantStart(4, true)
	h.failover()
	h.want(h.write(1, 0, 12, 0), ErrFencedLeaderEpoch)
	wantStart(4, false)
	h.want(h.write(1, 2, 8, 0), nil)
	h.failover()
	wantStart(8, false)
}

func TestOnlyAResetBeforeTheElectionIsRewound(t *testing.T) {
	for electedAfter, want := range map[time.Duration]model.Offset{-time.Second: 10, time.Second: 4} {
		h := newHost(t, 100)
		tenure := model.Tenure{Epoch: 2, Start: 4, Since: h.now.Add(electedAfter)}
		h.want(send(h, h.core.Initialize, Initialize{Key: key, StateEpoch: 1, Start: 10}), nil)
		h.wait(2 * time.Second)
		if r := send(h, h.core.Read, Read{Key: key, LeaderEpoch: 2, Tenure: tenure}); r.Err != nil || r.Start != want {
			t.Errorf("elected %v after the reset: got %+v, want start offset %d", electedAfter, r, want)
		}
	}
}
