package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/bench/driver"
)

const (
	flushRate = 5000 // records/s
	// flushRetainedBytes is what a topic at full speed keeps, unless its partitions need more for a segment each.
	flushRetainedBytes = 400e6
	flushSegmentMin    = 2 << 20
)

// flushScenarios compare flush.messages=1 with the opt-out, on one cluster. They need -dir on a real disk.
func flushScenarios() []scenario { return flushGrid("flush", "") }

// volumeFlushScenarios are the same on limited volumes.
func volumeFlushScenarios() []scenario { return flushGrid("volume-flush", volumeSuite) }

// volumeFlushGroup selects volumeFlushScenarios, which would double the time of the volume suite.
const volumeFlushGroup = "flush-volume"

func isVolumeFlush(scenario string) bool { return strings.HasPrefix(scenario, "volume-flush-") }

func flushGrid(prefix, suite string) (out []scenario) {
	for _, partitions := range []int{6, 100, 1000} {
		name := fmt.Sprintf("%s-%dp", prefix, partitions)
		title := fmt.Sprintf("flush.messages=1 and the opt-out, 16 producers, keyed 1 KiB records, %d partitions, RF 3", partitions)
		out = append(out,
			scenario{name: name, title: title + ", at 5,000 records/s", extra: true, suite: suite, tidemarkOnly: true,
				brokers: besideOptOut(partitions, flushRate)},
			scenario{name: name + "-full", title: title + ", at full speed", extra: true, suite: suite, tidemarkOnly: true,
				brokers: besideOptOut(partitions, 0)})
	}
	return out
}

// besideOptOut reports both settings and their ratios. A rate of 0 is full speed.
func besideOptOut(partitions, rate int) measurement {
	return func(ctx context.Context, t *turn) (metrics, error) {
		optOut, err := t.keyedWrites(ctx, partitions, rate, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		durable, err := t.keyedWrites(ctx, partitions, rate, 1)
		if err != nil {
			return nil, err
		}
		var out metrics
		for i, m := range durable {
			out = append(out, m, metric{m.Name + ", opt-out", optOut[i].Value})
			if optOut[i].Value > 0 {
				out = append(out, metric{m.Name + ", ratio", m.Value / optOut[i].Value})
			}
		}
		return out, nil
	}
}

func (t *turn) keyedWrites(ctx context.Context, partitions, rate int, flushMessages int64) (metrics, error) {
	w := application(kgo.NoCompression())
	w.Topic.Partitions, w.Topic.Configs = partitions, map[string]string{}
	if rate == 0 {
		retained := max(flushRetainedBytes/int64(partitions), flushSegmentMin)
		w.Topic = rolling(w.Topic, retained, retained)
	}
	w.Topic.Configs["flush.messages"] = strconv.FormatInt(flushMessages, 10)
	return t.withClients(ctx, w, func(c *driver.Clients) (metrics, error) {
		measure := func() (metrics, error) {
			m := t.timed()
			r, err := c.Run(ctx, rate, m.Window)
			if err != nil {
				return nil, err
			}
			load := metrics{{"records/s", r.PerSecond()}, cpuPerRecord(m.cpu, r.Records)}
			return append(load, percentiles("produce", &r.Latency)...), nil
		}
		if t.opt.suite() == volumeSuite {
			return t.limited(measure)
		}
		return measure()
	})
}
