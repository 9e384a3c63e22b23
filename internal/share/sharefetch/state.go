package sharefetch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"tidemark/internal/coreio"
	"tidemark/internal/model"
	"tidemark/internal/partition"
	"tidemark/internal/share/sharestate"
)

// Coordinator is this broker's share coordinator; *sharecoord.Coordinator is one.
type Coordinator interface {
	Read(sharestate.Read, func(sharestate.Result))
	Write(sharestate.Write, func(sharestate.Result))
	EnsureTopic()
}

const (
	// stateTimeout is how long a state request is retried. With requestTimeout it is below a client's request.timeout.ms.
	stateTimeout = 15 * time.Second
	// The pause between attempts is short, because delivery waits for it after a failover.
	retryPauseMin = 10 * time.Millisecond
	retryPauseMax = 100 * time.Millisecond
	// sendersMax is the number of requests in flight to one coordinator.
	sendersMax = 4
	// combinedMax is how many queued calls are considered for one request.
	combinedMax = 256
)

// stateClient sends state requests to the share coordinators, and retries them across failovers. A window
// has at most one read and one write here, which bounds the queues.
type stateClient struct {
	l *Leader

	mu     sync.Mutex
	queues map[model.BrokerID]*stateQueue
}

type stateQueue struct {
	calls   []*stateCall
	senders int
}

// stateCall is a read or a write of one share partition.
type stateCall struct {
	w        *window
	write    *sharestate.Write // nil for a read
	done     func(sharestate.Result)
	deadline time.Time
	pause    time.Duration
}

func (c *stateClient) read(w *window, done func(sharestate.Result)) {
	c.route(&stateCall{w: w, done: done, deadline: time.Now().Add(stateTimeout)})
}

func (c *stateClient) write(w *window, write sharestate.Write) {
	c.route(&stateCall{w: w, write: &write, done: w.written, deadline: time.Now().Add(stateTimeout)})
}

func (c *stateClient) route(call *stateCall) {
	cfg := &c.l.cfg
	index, to := cfg.Locate(cfg.Image(), call.w.read.Key)
	switch {
	case to == model.NoBroker:
		if index < 0 {
			cfg.Coordinator.EnsureTopic()
		}
		c.finish(call, sharestate.Result{Err: coreio.ErrNotAvailable})
	case to != cfg.Self:
		c.enqueue(to, call)
	case call.write != nil:
		cfg.Coordinator.Write(*call.write, func(r sharestate.Result) { c.finish(call, r) })
	default:
		cfg.Coordinator.Read(call.w.read, func(r sharestate.Result) { c.finish(call, r) })
	}
}

// finish reports the result, or schedules another attempt. Repeating a write is harmless: the coordinator merges it.
func (c *stateClient) finish(call *stateCall, r sharestate.Result) {
	call.noteAttempt(r.Err)
	// The coordinator's metadata may not have a new partition yet.
	temporary := unavailable(r.Err) || errors.Is(r.Err, sharestate.ErrUnknownPartition)
	if temporary && !call.w.dropped.Load() && time.Now().Before(call.deadline) {
		call.pause = min(max(2*call.pause, retryPauseMin), retryPauseMax)
		time.AfterFunc(call.pause, func() { c.route(call) })
		return
	}
	if r.Err != nil && !invalidatesWindow(r.Err) && !call.w.dropped.Load() {
		c.l.stats.stateFailures.Add(1)
		if c.l.stats.stateWarning.due() {
			c.l.cfg.Logger.Warn("share coordinator request failed", "group", call.w.group.id, "partition", call.w.p.TP(), "error", r.Err)
		}
	}
	call.done(r)
}

func (c *stateClient) enqueue(to model.BrokerID, call *stateCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queues == nil {
		c.queues = map[model.BrokerID]*stateQueue{}
	}
	q := c.queues[to]
	if q == nil {
		q = &stateQueue{}
		c.queues[to] = q
	}
	if q.calls = append(q.calls, call); q.senders < sendersMax {
		q.senders++
		go c.send(to, q)
	}
}

// send runs until the queue is empty.
func (c *stateClient) send(to model.BrokerID, q *stateQueue) {
	for {
		calls := c.take(q)
		if len(calls) == 0 {
			return
		}
		var results []sharestate.Result
		err := c.l.peers.call(c.l.ctx, to, func(ctx context.Context, p Peer) (err error) {
			results, err = request(ctx, p, calls)
			return err
		})
		if err != nil {
			// The others would wait for the same broker, although their coordinator may have moved.
			err, calls = fmt.Errorf("broker %d: %w: %s", to, coreio.ErrNotAvailable, err.Error()), append(calls, c.takeAll(q)...)
			results = slices.Repeat([]sharestate.Result{{Err: err}}, len(calls))
		}
		for i, call := range calls {
			c.finish(call, results[i])
		}
	}
}

// take removes the calls that fit one request: of one kind, for distinct partitions of one group.
func (c *stateClient) take(q *stateQueue) (calls []*stateCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(q.calls) == 0 {
		q.calls, q.senders = nil, q.senders-1
		return nil
	}
	first, n := q.calls[0], min(len(q.calls), combinedMax)
	var others []*stateCall
	for _, call := range q.calls[:n] {
		if call.w.group == first.w.group && (call.write == nil) == (first.write == nil) &&
			!slices.ContainsFunc(calls, func(x *stateCall) bool { return x.w.id == call.w.id }) {
			calls = append(calls, call)
		} else {
			others = append(others, call)
		}
	}
	q.calls = q.calls[len(calls):]
	copy(q.calls, others)
	return calls
}

func (c *stateClient) takeAll(q *stateQueue) (calls []*stateCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	calls, q.calls = q.calls, nil
	return calls
}

func request(ctx context.Context, p Peer, calls []*stateCall) ([]sharestate.Result, error) {
	if calls[0].write == nil {
		reads := make([]sharestate.Read, len(calls))
		for i, call := range calls {
			reads[i] = call.w.read
		}
		return p.ReadShareState(ctx, reads)
	}
	writes := make([]sharestate.Write, len(calls))
	for i, call := range calls {
		writes[i] = *call.write
	}
	return p.WriteShareState(ctx, writes)
}

func unavailable(err error) bool {
	return errors.Is(err, coreio.ErrNotAvailable) || errors.Is(err, coreio.ErrLoading) || errors.Is(err, coreio.ErrNotCoordinator)
}

func fenced(err error) bool {
	return errors.Is(err, sharestate.ErrFencedLeaderEpoch) || errors.Is(err, sharestate.ErrFencedStateEpoch)
}

// invalidatesWindow reports whether the stored state has another leader, or was reset or deleted.
func invalidatesWindow(err error) bool { return fenced(err) || errors.Is(err, sharestate.ErrInvalid) }

// clientError translates the coordinator's error, whose own code would misdirect a client.
func clientError(err error) error {
	switch {
	case err == nil:
		return nil
	case unavailable(err):
		return fmt.Errorf("%w: %s", ErrCoordinator, err.Error())
	case fenced(err):
		return fmt.Errorf("%w: %s", partition.ErrNotLeader, err.Error())
	case errors.Is(err, sharestate.ErrUnknownPartition):
		return partition.ErrUnknownPartition
	}
	return errors.New("the share coordinator rejected the request: " + err.Error())
}
