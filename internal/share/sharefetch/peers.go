package sharefetch

import (
	"context"
	"sync"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/peer"
	"tidemark/internal/share/sharestate"
)

// Peer is a connection to a broker; *peer.Conn is one.
type Peer interface {
	ReadShareState(context.Context, []sharestate.Read) ([]sharestate.Result, error)
	WriteShareState(context.Context, []sharestate.Write) ([]sharestate.Result, error)
	Produce(ctx context.Context, t peer.Topic, partition int32, batch []byte, limit time.Duration) (model.Offset, error)
	// Err is not nil once the connection is broken.
	Err() error
	Close() error
}

// requestTimeout is above the time for which a share coordinator waits for replication.
const requestTimeout = 10 * time.Second

// peers keeps the connections between requests. Each request has its own, because a broker responds in order.
type peers struct {
	dial func(context.Context, model.BrokerID) (Peer, error)

	mu     sync.Mutex
	idle   map[model.BrokerID][]Peer
	closed bool
}

// call runs fn with a connection, which is closed if fn fails.
func (p *peers) call(ctx context.Context, to model.BrokerID, fn func(context.Context, Peer) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn := p.take(to)
	if conn == nil {
		if conn, err = p.dial(ctx, to); err != nil {
			return err
		}
	}
	if err = fn(ctx, conn); err != nil || !p.keep(to, conn) {
		_ = conn.Close() // nothing is in flight
	}
	return err
}

func (p *peers) take(to model.BrokerID) Peer {
	for {
		p.mu.Lock()
		n := len(p.idle[to])
		if n == 0 {
			p.mu.Unlock()
			return nil
		}
		conn := p.idle[to][n-1]
		p.idle[to] = p.idle[to][:n-1]
		p.mu.Unlock()
		if conn.Err() == nil {
			return conn
		}
		_ = conn.Close()
	}
}

func (p *peers) keep(to model.BrokerID, conn Peer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	if p.idle == nil {
		p.idle = map[model.BrokerID][]Peer{}
	}
	p.idle[to] = append(p.idle[to], conn)
	return true
}

func (p *peers) closeIdle(final bool) {
	p.mu.Lock()
	idle := p.idle
	p.idle, p.closed = nil, p.closed || final
	p.mu.Unlock()
	for _, conns := range idle {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
}
