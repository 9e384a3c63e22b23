package txncoord

import (
	"context"
	"errors"
	"sync"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/txn"
)

// Peer is a connection to another broker; *peer.Conn is one.
type Peer interface {
	WriteTxnMarkers(context.Context, []txn.Markers) ([][]error, error)
	AddPartitionsToTxn(context.Context, []txn.Add) ([][]error, error)
	DescribeProducers(context.Context, []model.TopicPartition) ([]txn.Observation, []error, error)
	ListTransactions(context.Context, []model.ProducerID) ([]model.ProducerID, error)
	Coordinates(ctx context.Context, ids []string) ([]string, error)
	// Err is not nil once the connection is broken.
	Err() error
	Close() error
}

const (
	// connectionsMax is the number of requests in flight to one broker. Each has its own
	// connection, so that one slow partition doesn't delay all transactions.
	connectionsMax = 4
	// queuedMax bounds the items that wait for one broker; more fail, and are retried.
	queuedMax = 1 << 16
	// batchWeight bounds a request that has more than one item.
	batchWeight = 10_000
	// requestTimeout is above the time for which a Tidemark broker waits for replication.
	requestTimeout = 10 * time.Second
)

var errQueueFull = errors.New("too many requests are queued for the broker")

// item is one transaction's part of a request.
type item interface{ Fail(error) []error }

// sender batches the items of one API by destination broker. It doesn't retry.
type sender[T item] struct {
	dial func(context.Context, model.BrokerID) (Peer, error)
	call func(Peer, context.Context, []T) ([][]error, error)
	// measure returns an item's weight, and the key that identifies it in a response.
	measure func(T) (key any, weight int)
	ctx     context.Context
	cancel  context.CancelFunc

	mu struct {
		sync.Mutex
		to map[model.BrokerID]*destination[T]
	}
}

// destination is guarded by sender.mu.
type destination[T item] struct {
	queue   []queued[T]
	workers int
	idle    []Peer
}

type queued[T item] struct {
	item T
	done func([]error)
}

func newSender[T item](dial func(context.Context, model.BrokerID) (Peer, error),
	call func(Peer, context.Context, []T) ([][]error, error), measure func(T) (any, int),
) *sender[T] {
	s := &sender[T]{dial: dial, call: call, measure: measure}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.to = map[model.BrokerID]*destination[T]{}
	return s
}

func (s *sender[T]) send(to model.BrokerID, x T, done func([]error)) {
	s.mu.Lock()
	d := s.mu.to[to]
	if d == nil {
		d = &destination[T]{}
		s.mu.to[to] = d
	}
	if len(d.queue) >= queuedMax {
		s.mu.Unlock()
		done(x.Fail(errQueueFull))
		return
	}
	d.queue = append(d.queue, queued[T]{x, done})
	if d.workers < connectionsMax {
		d.workers++
		var conn Peer
		if n := len(d.idle); n > 0 {
			conn, d.idle = d.idle[n-1], d.idle[:n-1]
		}
		go s.work(to, d, conn)
	}
	s.mu.Unlock()
}

// work sends batches until the queue is empty. conn may be nil.
func (s *sender[T]) work(to model.BrokerID, d *destination[T], conn Peer) {
	s.mu.Lock()
	for len(d.queue) > 0 {
		batch := s.takeLocked(d)
		s.mu.Unlock()
		results, err := s.exchange(to, &conn, batch)
		for i, q := range batch {
			if err != nil {
				q.done(q.item.Fail(err))
			} else {
				q.done(results[i])
			}
		}
		s.mu.Lock()
	}
	d.workers, d.queue = d.workers-1, nil
	if conn != nil && s.ctx.Err() == nil {
		d.idle, conn = append(d.idle, conn), nil
	}
	s.mu.Unlock()
	disconnect(&conn)
}

// takeLocked removes the longest prefix of the queue that fits one request.
func (s *sender[T]) takeLocked(d *destination[T]) (batch []queued[T]) {
	keys, total := map[any]bool{}, 0
	for _, q := range d.queue {
		key, weight := s.measure(q.item)
		if total += weight; keys[key] || total > batchWeight && len(keys) > 0 {
			break
		}
		keys[key] = true
	}
	batch, d.queue = d.queue[:len(keys)], d.queue[len(keys):]
	return batch
}

// exchange sends one request on *conn, which it replaces if necessary.
func (s *sender[T]) exchange(to model.BrokerID, conn *Peer, batch []queued[T]) ([][]error, error) {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	if *conn == nil || (*conn).Err() != nil {
		disconnect(conn)
		fresh, err := s.dial(ctx, to)
		if err != nil {
			return nil, err
		}
		*conn = fresh
	}
	items := make([]T, len(batch))
	for i, q := range batch {
		items[i] = q.item
	}
	results, err := s.call(*conn, ctx, items)
	if err != nil {
		disconnect(conn)
	}
	return results, err
}

func disconnect(conn *Peer) {
	if *conn != nil {
		_ = (*conn).Close() // nothing is in flight
		*conn = nil
	}
}

func (s *sender[T]) close() {
	s.cancel()
	var idle []Peer
	s.mu.Lock()
	for _, d := range s.mu.to {
		idle, d.idle = append(idle, d.idle...), nil
	}
	s.mu.Unlock()
	for i := range idle {
		disconnect(&idle[i])
	}
}
