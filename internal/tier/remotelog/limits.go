package remotelog

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// slots bounds concurrent work. After a resize, running work still counts against the old limit.
type slots struct {
	taken     atomic.Pointer[chan struct{}]
	contended atomic.Pointer[time.Time] // since when every acquire has had to wait; nil if the last one did not
}

func (s *slots) resize(n int) {
	if old := s.taken.Load(); old == nil || cap(*old) != n {
		s.taken.Store(new(make(chan struct{}, n)))
	}
}

func (s *slots) acquire(ctx context.Context) (release func(), err error) {
	taken := *s.taken.Load()
	if len(taken) < cap(taken) {
		s.contended.Store(nil)
	} else {
		s.contended.CompareAndSwap(nil, new(time.Now()))
	}
	select {
	case taken <- struct{}{}:
		return func() { <-taken }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *slots) usage() Usage {
	taken := *s.taken.Load()
	return Usage{int64(len(taken)), int64(cap(taken))}
}

// busySince returns the time since which no slot has been free, or the zero time if no work has had to wait.
func (s *slots) busySince() time.Time {
	if since, u := s.contended.Load(), s.usage(); since != nil && u.Used == u.Limit {
		return *since
	}
	return time.Time{}
}

// pacer is a quota in bytes per second. Work is admitted while there is no debt, and is then charged in full. Unlike
// a sampled rate, it does not forget a segment that takes longer than the sampling window to pay for.
type pacer struct {
	mu   sync.Mutex
	rate int64
	paid time.Time // when the debt ends
}

// pacerBurst is how much unused quota accumulates.
const pacerBurst = time.Second

func (p *pacer) setRate(rate int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if rate != p.rate {
		p.rate, p.paid = rate, time.Time{}
	}
}

// admit charges bytes and returns 0, or returns how long the debt lasts.
func (p *pacer) admit(bytes int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	debt := max(time.Until(p.paid), 0)
	if debt == 0 {
		p.chargeLocked(bytes)
	}
	return debt
}

func (p *pacer) charge(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chargeLocked(bytes)
}

func (p *pacer) chargeLocked(bytes int64) {
	if oldest := time.Now().Add(-pacerBurst); p.paid.Before(oldest) {
		p.paid = oldest
	}
	p.paid = p.paid.Add(time.Duration(float64(bytes) / float64(p.rate) * float64(time.Second)))
}
