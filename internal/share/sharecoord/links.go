package sharecoord

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/coreio"
	"tidemark/internal/model"
	"tidemark/internal/share/sharestate"
)

// Peer is a connection to another broker; *peer.Conn is one. The entries of a state request belong to one
// group. Each method returns a result for each entry.
type Peer interface {
	InitializeShareState(context.Context, []sharestate.Initialize) ([]sharestate.Result, error)
	DeleteShareState(context.Context, []sharestate.Key) ([]sharestate.Result, error)
	SummarizeShareState(context.Context, []sharestate.Key) ([]sharestate.Result, error)
	HighWatermarks(context.Context, []model.TopicPartition) ([]model.Offset, []error, error)
	Close() error
}

const (
	connectionsPerBroker = 4
	dialTimeout          = 3 * time.Second
)

// errUnanswered marks a request that the other broker may still receive.
var errUnanswered = errors.New("the broker did not respond")

// links shares a few connections between concurrent operations, and closes them after the last one. // invariant 3
type links struct {
	dial func(context.Context, model.BrokerID) (Peer, error)
	mu   struct {
		sync.Mutex
		users int
		slots map[model.BrokerID]chan Peer // nil elements are not connected
	}
}

// use must enclose calls.
func (l *links) use() (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.users++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.mu.users--; l.mu.users > 0 {
			return
		}
		for _, slots := range l.mu.slots {
			for range connectionsPerBroker {
				if conn := <-slots; conn != nil {
					_ = conn.Close() // nothing is in flight
				}
			}
		}
		l.mu.slots = nil
	}
}

func (l *links) slotsOf(to model.BrokerID) chan Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.slots == nil {
		l.mu.slots = map[model.BrokerID]chan Peer{}
	}
	if l.mu.slots[to] == nil {
		l.mu.slots[to] = make(chan Peer, connectionsPerBroker)
		for range connectionsPerBroker {
			l.mu.slots[to] <- nil
		}
	}
	return l.mu.slots[to]
}

// call runs fn with a connection. Its errors wrap coreio.ErrNotAvailable, and errUnanswered if fn failed.
func (l *links) call(ctx context.Context, to model.BrokerID, fn func(Peer) error) (err error) {
	slots := l.slotsOf(to)
	var conn Peer
	select {
	case conn = <-slots:
		defer func() { slots <- conn }()
	case <-ctx.Done():
		return fmt.Errorf("%w: broker %d is busy", coreio.ErrNotAvailable, to)
	}
	if conn == nil {
		dialing, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		fresh, err := l.dial(dialing, to)
		if err != nil {
			return fmt.Errorf("%w: connecting to broker %d: %s", coreio.ErrNotAvailable, to, err.Error())
		}
		conn = fresh
	}
	if err := fn(conn); err != nil {
		_ = conn.Close() // the error of the request says more
		conn = nil
		return fmt.Errorf("%w: broker %d: %w: %s", coreio.ErrNotAvailable, to, errUnanswered, err.Error())
	}
	return nil
}
