package server

import (
	"errors"
	"math"
	"time"

	"tidemark/internal/diagnosis/report"
)

const (
	// unauthenticatedMin is how many unauthenticated connections a listener keeps, however short of memory or slots.
	unauthenticatedMin = 1000
	// spareSlots are the connection slots that further ones leave free.
	spareSlots = 128
	// The approximate memory of a connection in a SASL exchange, and in a TLS handshake.
	saslBytes, tlsBytes = 16 << 10, 32 << 10
	// handshakeStall is how long a client may take for its next step before a new connection can replace it.
	handshakeStall = 5 * time.Second
	// neverStalled is Conn.stalledAt while the connection waits for this node.
	neverStalled = math.MaxInt64
)

// ErrTooManyHandshakes closes a connection once the listener's limit of unauthenticated ones is reached.
var ErrTooManyHandshakes = report.TooManyHandshakes.Wrap(
	errors.New("too many connections are waiting to complete a TLS or SASL handshake"))

// unauthenticatedMax follows the memory for requests.
func (c *Config) unauthenticatedMax() int {
	each := int64(saslBytes)
	if c.Security != nil {
		each = tlsBytes
	}
	return int(max(c.Memory.limit/each, unauthenticatedMin))
}

// nearlyFull reports whether fewer than spareSlots of a listener's connection slots are free.
func (g *Gate) nearlyFull(listener string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	near := func(open, limit int) bool { return exceeds(open+spareSlots, limit) }
	return near(g.mu.open, g.most) || near(g.mu.open, g.mu.limits.Max) ||
		near(g.listenerLocked(listener).open, g.mu.limits.Listeners[listener].Max)
}

// begin counts a new connection of a secured listener as unauthenticated. At the limit it closes another one, or rejects c.
func (e *authTracker) begin(c *Conn) error {
	cfg := &c.srv.cfg
	if cfg.Security == nil && cfg.Login == nil {
		return nil
	}
	limit := e.limit
	if cfg.Gate.nearlyFull(cfg.Listener) { // idle sockets must not take the last slots
		limit = min(limit, unauthenticatedMin)
	}
	c.stalledAt.Store(int64(moment())) // no work is lost with a client that has sent nothing
	e.mu.Lock()
	var victim *Conn
	if e.conns.Len() >= limit {
		victim = e.victimLocked(c)
	}
	e.conns.Put(c, c.Owner())
	e.conns.Remove(victim)
	e.mu.Unlock()
	if victim == c {
		return ErrTooManyHandshakes
	}
	if victim != nil {
		victim.Close(ErrTooManyHandshakes)
	}
	return nil
}

// victimLocked returns a connection of the address that has the most, or the new one. A handshake that makes progress
// yields only to an address with far fewer: if each arrival evicted one, none would complete under overload.
func (e *authTracker) victimLocked(arrived *Conn) *Conn {
	c, found := e.conns.Victim(func(c *Conn) int64 { return c.stalledAt.Load() })
	if found && (c.stalledAt.Load() <= int64(moment()) || e.conns.MayEvict(arrived.Owner())) {
		return c
	}
	return arrived
}

func (e *authTracker) end(c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.conns.Remove(c)
}

// handshakeAdvanced records that the client has completed a step.
func (c *Conn) handshakeAdvanced() { c.stalledAt.Store(int64(moment() + handshakeStall)) }
