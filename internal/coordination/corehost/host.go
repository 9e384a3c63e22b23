package corehost

import (
	"maps"
	"slices"
	"sync"
	"time"

	"tidemark/internal/base/backoff"
	"tidemark/internal/base/coreio"
	"tidemark/internal/base/model"
	"tidemark/internal/replication/partition"
	"tidemark/internal/replication/purgatory"
)

// Host has a core for every partition of one topic that this broker leads. Safe
// for concurrent use.
type Host[C Core] struct {
	o      Options[C]
	waits  *purgatory.Purgatory
	meters meters

	mu struct {
		sync.Mutex
		led    map[int32]*Leadership[C]
		closed bool
	}
}

// waitsMax bounds the appends that wait for their commit, over all partitions.
const waitsMax = 1 << 20

// New returns a Host without cores.
func New[C Core](o Options[C]) *Host[C] {
	o.setDefaults()
	h := &Host[C]{o: o, waits: purgatory.New(waitsMax)}
	h.mu.led = map[int32]*Leadership[C]{}
	return h
}

// Elected begins to load the core of a partition that this broker now leads;
// partitions of other topics are ignored.
func (h *Host[C]) Elected(p *partition.Partition, epoch model.LeaderEpoch) {
	if p.TP().Topic != h.o.Topic {
		return
	}
	h.Lead(p.TP().Partition, epoch, replicaLog{p, h.waits, h.o.CommitTimeout, h.o.Now})
}

// Resigned drops the core of a partition that this broker leads no more.
func (h *Host[C]) Resigned(tp model.TopicPartition, epoch model.LeaderEpoch) {
	if tp.Topic == h.o.Topic {
		h.Resign(tp.Partition, epoch)
	}
}

// Lead is Elected for any log.
func (h *Host[C]) Lead(partition int32, epoch model.LeaderEpoch, log Log) {
	l := &Leadership[C]{host: h, partition: partition, epoch: epoch, log: log, retry: backoff.New(h.o.Retry, loadRetryMax)}
	l.mu.mutex = make(mutex, 1)
	l.mu.replies = map[coreio.Ticket]func(any, error){}
	h.mu.Lock()
	old := h.mu.led[partition]
	// An election that is told late doesn't replace the core of a newer one.
	if h.mu.closed || old != nil && old.epoch >= epoch {
		h.mu.Unlock()
		return
	}
	h.mu.led[partition] = l
	h.mu.Unlock()
	if old != nil {
		old.end()
	}
	go l.load()
}

// Resign ends the leadership of that epoch, or an earlier one.
func (h *Host[C]) Resign(partition int32, epoch model.LeaderEpoch) {
	h.mu.Lock()
	l := h.mu.led[partition]
	if l == nil || l.epoch > epoch { // told late: this broker was elected again
		h.mu.Unlock()
		return
	}
	delete(h.mu.led, partition)
	h.mu.Unlock()
	l.end()
}

// Close ends all leaderships: what waits is refused with ErrNotCoordinator.
func (h *Host[C]) Close() {
	h.mu.Lock()
	h.mu.closed = true
	all := h.leadershipsLocked()
	h.mu.led = map[int32]*Leadership[C]{}
	h.mu.Unlock()
	for _, l := range all {
		l.end()
	}
	h.waits.Close()
}

// Leaderships returns those that are hosted now, in partition order.
func (h *Host[C]) Leaderships() []*Leadership[C] {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leadershipsLocked()
}

func (h *Host[C]) leadershipsLocked() []*Leadership[C] {
	out := make([]*Leadership[C], 0, len(h.mu.led))
	for _, partition := range slices.Sorted(maps.Keys(h.mu.led)) {
		out = append(out, h.mu.led[partition])
	}
	return out
}

func (h *Host[C]) leadership(partition int32) (*Leadership[C], error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.closed {
		return nil, coreio.ErrNotAvailable
	}
	if l := h.mu.led[partition]; l != nil {
		return l, nil
	}
	return nil, coreio.ErrNotCoordinator
}

// Do runs fn on the core of a partition, or says why there is none to ask.
func (h *Host[C]) Do(partition int32, fn func(core C, now time.Time) coreio.Effects) error {
	l, err := h.leadership(partition)
	if err != nil {
		return err
	}
	return l.do(l.unavailable, fn)
}

// Ask sends a request whose answer may wait to the core of a partition. reply
// runs exactly once, in any goroutine, under no lock, maybe before Ask returns:
// with what the core answers, which must be an R, or with a refusal of the host.
func Ask[C Core, R any](h *Host[C], partition int32, reply func(R, error),
	fn func(core C, t coreio.Ticket, now time.Time) coreio.Effects,
) {
	var none R
	l, err := h.leadership(partition)
	if err == nil {
		err = l.do(l.unavailable, func(core C, now time.Time) coreio.Effects {
			t := l.ticketLocked(func(response any, err error) {
				if err != nil {
					reply(none, err)
					return
				}
				reply(response.(R), nil)
			})
			return fn(core, t, now)
		})
	}
	if err != nil {
		reply(none, err)
	}
}
