package fetcher

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/peer"
	"tidemark/internal/record"
)

// scriptedSource repeats its last response.
type scriptedSource struct {
	Leader
	responses []peer.ReplicaFetchResult
}

func (s *scriptedSource) Close() error { return nil }

func (s *scriptedSource) ReplicaFetch(_ context.Context, _ peer.ReplicaFetch, out *peer.ReplicaFetchResult) error {
	if *out = s.responses[0]; len(s.responses) > 1 {
		s.responses = s.responses[1:]
	}
	return nil
}

func sourceBatch(at model.Offset, flip byte) []byte {
	var builder record.Builder
	builder.Add(1, nil, []byte("value"))
	b := builder.Build()
	b.Stamp(at, 0)
	b[len(b)-2] ^= flip
	return b
}

func TestCheckSource(t *testing.T) {
	type responses = []peer.ReplicaFetchResult
	sends := func(batches ...[]byte) peer.ReplicaFetchResult {
		return peer.ReplicaFetchResult{Partitions: []peer.FetchedPartition{{Records: slices.Concat(batches...)}}}
	}
	fails := func(code peer.Code) peer.ReplicaFetchResult {
		return peer.ReplicaFetchResult{Partitions: []peer.FetchedPartition{{Code: code}}}
	}
	first, second, throttled := sourceBatch(0, 0), sourceBatch(1, 0), peer.ReplicaFetchResult{Throttle: time.Second}
	for name, c := range map[string]struct {
		responses responses
		passes    bool
	}{
		"in two responses":       {responses{sends(first, second[:20]), sends(second)}, true},
		"corrupt":                {responses{sends(first, sourceBatch(1, 4))}, false},
		"corrupt after the end":  {responses{sends(first, second, sourceBatch(2, 4))}, true},
		"no progress":            {responses{sends(first)}, false},
		"known to be corrupt":    {responses{fails(peer.CodeStorageError)}, false},
		"not authorized":         {responses{fails(peer.CodeTopicAuthorization)}, true},
		"just elected":           {responses{fails(peer.CodeUnknownLeaderEpoch), sends(first, second)}, true},
		"never elected":          {responses{fails(peer.CodeNotLeader)}, false},
		"throttled":              {responses{throttled, sends(first, second)}, true},
		"throttled, and corrupt": {responses{throttled, sends(sourceBatch(0, 4))}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := New(Config{Version: func() int16 { return 17 }, Dial: func(context.Context, string, string) (Leader, error) {
				return &scriptedSource{responses: c.responses}, nil
			}})
			if err := f.CheckSource(t.Context(), Assignment{}, 0, 2); (err == nil) != c.passes {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
