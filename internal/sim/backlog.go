package sim

import "strings"

// backlogPause is the longest wait of a throttled follower or a consumer between two reads.
const backlogPause = 12 * second

// consumerLags begins the reason for unrest once all partitions have recovered.
const consumerLags = "consumer of"

// backlog follows the readers whose speed the simulation limits: consumers and throttled followers.
// After a long outage, they can need more than restMax although the cluster has recovered.
type backlog struct {
	offsets    int64 // the highest sum of their positions
	advancedAt int64
}

// drains reports whether these readers still advance. The time is bounded, so that a livelock fails too.
func (b *backlog) drains(w *World) bool {
	var offsets int64
	for _, k := range w.clients.consumers {
		offsets += int64(k.offset)
	}
	for _, broker := range w.brokers {
		if w.cfg.Throttle == 0 || !broker.up {
			continue
		}
		for _, h := range broker.hosted {
			offsets += int64(h.p.LogEnd())
		}
	}
	if offsets > b.offsets {
		b.offsets, b.advancedAt = offsets, w.now
	}
	return w.now-b.advancedAt < backlogPause && w.now < w.cfg.Heal+10*restMax
}

// waitsForReader reports whether a backlog can explain the reason for unrest.
func (w *World) waitsForReader(why string) bool {
	underReplicated := strings.Contains(why, ", isr [") && !strings.Contains(why, "leader -1")
	return strings.HasPrefix(why, consumerLags) || w.cfg.Throttle > 0 && underReplicated
}
