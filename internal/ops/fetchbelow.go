package ops

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	emptyFetchPause = 100 * time.Millisecond
	// gapFetches is the number of empty responses after which a reader checks for a compacted end of the log.
	gapFetches = 10
)

// DecodeError is a failure to decode fetched batches, which another leader would not resolve.
type DecodeError struct{ error }

// Unwrap returns the cause.
func (e DecodeError) Unwrap() error { return e.error }

// Below is Do for an offset below end, an end offset that the partition has reported before. It advances or fails.
//
// An empty response does not mean that the records are gone. A new leader's high watermark can be behind its
// predecessor's, and a broker returns nothing while it verifies a segment or downloads it from tiered storage.
func (f Fetch) Below(ctx context.Context, cl *kgo.Client, end int64) ([]*kgo.Record, int64, error) {
	for attempt := 1; ; attempt++ {
		p, err := f.request(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(p.ErrorCode)
		}
		if err != nil {
			return nil, f.Offset, err
		}
		records, next, err := f.decode(cl, p)
		switch {
		case err != nil:
			return nil, f.Offset, DecodeError{err}
		case next > f.Offset:
			return records, next, nil
		case p.HighWatermark < end:
			return nil, f.Offset, codeErrorf(kerr.OffsetNotAvailable,
				"the high watermark is %d, but was %d: a new leader is catching up, or records were lost", p.HighWatermark, end)
		case f.ReadCommitted && p.LastStableOffset <= f.Offset:
			return nil, f.Offset, codeErrorf(kerr.OffsetNotAvailable, "the leader has no stable records at offset %d", f.Offset)
		case attempt%gapFetches == 0 && f.endsInGap(ctx, cl, p.HighWatermark):
			return nil, end, nil
		}
		select {
		case <-ctx.Done():
			return nil, f.Offset, fmt.Errorf("the leader returned no records at offset %d: %w", f.Offset, ctx.Err())
		case <-time.After(emptyFetchPause):
		}
	}
}

// endsInGap reports whether compaction explains an empty response: no batch holds the last offset of the log either.
func (f Fetch) endsInGap(ctx context.Context, cl *kgo.Client, highWatermark int64) bool {
	f.Offset, f.ReadCommitted = highWatermark-1, false
	p, err := f.request(ctx, cl)
	if err != nil || p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.HighWatermark != highWatermark {
		return false
	}
	described, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, f.Topic)
	for _, topic := range described {
		err = errors.Join(err, topic.Err)
		for _, c := range topic.Configs {
			if c.Key == "cleanup.policy" {
				return strings.Contains(c.MaybeValue(), "compact")
			}
		}
	}
	return errors.Is(err, kerr.TopicAuthorizationFailed) // reading does not require DESCRIBE_CONFIGS
}
