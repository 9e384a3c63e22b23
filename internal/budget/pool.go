package budget

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

var (
	// ErrBusy means that a request gave up waiting for memory.
	ErrBusy = errors.New("the node's memory for request processing is in use; retry")
	// ErrTooLarge means that a request needs more memory than the node can ever give it.
	ErrTooLarge = errors.New("the request needs too much memory")
)

// Pool is a number of bytes that requests share. It is safe for concurrent use.
type Pool struct {
	name           string
	limit, largest int64
	brief          atomic.Int64 // bytes held outside the queue
	granted        atomic.Int64 // mu.held + mu.large, for readers that hold another allocator's lock
	inTotal        *Account     // nil outside a Budget

	mu struct {
		sync.Mutex
		held, large     int64 // large is the one reservation above half of the limit
		owners          map[Owner]account
		queue           []*claim // by turn
		turn            uint64   // of the latest grant
		waits, rejected uint64
	}
}

// account exists while an owner has claims.
type account struct {
	claims int
	held   int64
	turn   uint64 // of its latest claim
}

// claim is a reservation, or the wait for one.
type claim struct {
	owner   Owner
	n       int64
	turn    uint64
	granted bool
	ready   chan struct{} // closed when a claim that had to wait is granted
}

// NewPool returns a pool of limit bytes that rejects reservations above largest. If largest is 0, it rejects none.
func NewPool(name string, limit, largest int64) *Pool {
	p := &Pool{name: name, limit: limit, largest: largest}
	p.mu.owners = map[Owner]account{}
	return p
}

// Clamp limits an estimate to the largest reservation that the pool accepts. p may be nil.
func (p *Pool) Clamp(n int64) int64 {
	if p == nil || p.largest == 0 {
		return n
	}
	return p.clampToTotal(min(n, p.largest))
}

// clampToTotal limits a reservation to the memory that stored state leaves.
func (p *Pool) clampToTotal(n int64) int64 {
	if p.inTotal == nil || n <= p.inTotal.total.requestShare() {
		return n
	}
	return min(n, p.inTotal.total.besideState())
}

func (p *Pool) used() int64 { return p.granted.Load() + p.brief.Load() }

// takeBrief reserves n bytes without the lock, which would cost a small compressed batch a twentieth of its time.
func (p *Pool) takeBrief(n int64) bool {
	if p.brief.Add(n) <= p.limit/4 {
		return true
	}
	p.brief.Add(-n)
	return false
}

func (p *Pool) isLarge(c *claim) bool { return c.n > p.limit/2 }

// claim reserves n bytes. If they are not free, the claim stays in the queue only if wait is set.
func (p *Pool) claim(owner Owner, n int64, wait bool) (c *claim, granted bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.largest > 0 && n > p.largest {
		p.mu.rejected++
		return nil, false, fmt.Errorf("%w: about %d MiB, and this node allows %d MiB", ErrTooLarge, n>>20, p.largest>>20)
	}
	if left := p.Clamp(n); left < n { // not ErrTooLarge, which clients do not retry
		p.mu.rejected++
		return nil, false, fmt.Errorf("%w (%d MiB needed): stored state leaves %d MiB of the node's total memory limit",
			ErrBusy, n>>20, left>>20)
	}
	a := p.mu.owners[owner]
	a.claims, a.turn = a.claims+1, max(a.turn, p.mu.turn)+1 // invariant 3
	p.mu.owners[owner] = a
	c = &claim{owner: owner, n: n, turn: a.turn}
	at := len(p.mu.queue)
	for at > 0 && p.mu.queue[at-1].turn > c.turn {
		at--
	}
	p.mu.queue = slices.Insert(p.mu.queue, at, c)
	p.grantLocked()
	switch {
	case c.granted:
	case wait:
		c.ready = make(chan struct{})
		p.mu.waits++
	default:
		p.removeLocked(c)
	}
	return c, c.granted, nil
}

// grantLocked serves the queue in order. A claim that does not fit holds up those behind it, or smaller
// ones would starve it, unless it waits only for its own owner or for another large claim.
func (p *Pool) grantLocked() {
	full := false
	p.mu.queue = slices.DeleteFunc(p.mu.queue, func(c *claim) bool {
		if p.isLarge(c) { // invariant 4
			if p.mu.large > 0 {
				return false
			}
			p.mu.large = c.n
		} else {
			a := p.mu.owners[c.owner]
			if full || a.held+c.n > p.limit/2 {
				return false
			}
			full = p.mu.held+c.n > p.limit || !p.inTotal.Fits(p.mu.held+c.n)
			if full {
				return false
			}
			a.held, p.mu.held = a.held+c.n, p.mu.held+c.n
			p.mu.owners[c.owner] = a
		}
		c.granted = true
		p.mu.turn = max(p.mu.turn, c.turn)
		if c.ready != nil {
			close(c.ready)
		}
		return true
	})
	p.granted.Store(p.mu.held + p.mu.large)
}

func (p *Pool) release(c *claim) {
	if !p.isLarge(c) {
		p.remove(c)
		return
	}
	// Otherwise the next large claim would allocate on top of this one's garbage.
	go func() {
		runtime.GC()
		p.remove(c)
	}()
}

func (p *Pool) abandon(c *claim) {
	p.mu.Lock()
	p.mu.rejected++
	p.mu.Unlock()
	p.remove(c)
}

func (p *Pool) remove(c *claim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeLocked(c)
}

func (p *Pool) removeLocked(c *claim) {
	a := p.mu.owners[c.owner]
	switch {
	case !c.granted:
		p.mu.queue = slices.DeleteFunc(p.mu.queue, func(o *claim) bool { return o == c })
	case p.isLarge(c):
		p.mu.large = 0
	default:
		a.held, p.mu.held = a.held-c.n, p.mu.held-c.n
	}
	a.claims--
	if a.claims == 0 {
		delete(p.mu.owners, c.owner)
	} else {
		p.mu.owners[c.owner] = a
	}
	p.grantLocked()
}

// Stats are the numbers of a Pool.
type Stats struct {
	Pool        string
	Limit, Held int64
	Waiting     int
	Waits       uint64 // reservations that had to wait
	Rejected    uint64 // reservations that were too large, or gave up waiting
}

// Stats returns the current numbers.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Stats{p.name, p.limit, p.used(), len(p.mu.queue), p.mu.waits, p.mu.rejected}
}
