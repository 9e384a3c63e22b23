package mirrorfetch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tidemark/internal/mirror"
)

const (
	idleTick      = 250 * time.Millisecond
	busyTick      = 25 * time.Millisecond
	reportTimeout = 10 * time.Second
)

// link is this broker's part of one mirror.
type link struct {
	m      *Mirrors
	name   string
	ctx    context.Context
	cancel context.CancelFunc

	locate, maintain signal

	mu       sync.Mutex
	mirror   mirror.Mirror
	tasks    map[*Task]*session // nil until the task is located
	sessions map[string]*session
}

// signal wakes one goroutine.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns false once ctx has ended. A nil signal only sleeps.
func (s signal) wait(ctx context.Context, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-s:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func sleep(ctx context.Context, d time.Duration) bool { return signal(nil).wait(ctx, d) }

func startLink(m *Mirrors, of mirror.Mirror) *link {
	l := &link{m: m, name: of.Name, mirror: of, locate: make(signal, 1), maintain: make(signal, 1), tasks: map[*Task]*session{},
		sessions: map[string]*session{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	m.running.Go(l.runMaintenance)
	m.running.Go((&locator{link: l}).run)
	return l
}

// configure follows any change of the mirror's metadata.
func (l *link) configure(of mirror.Mirror) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !sameAccess(of, l.mirror) {
		for t := range l.tasks {
			l.routeLocked(t, "")
			t.reconnect()
		}
	}
	l.mirror = of
	l.locate.raise()
	l.maintain.raise()
}

func sameAccess(a, b mirror.Mirror) bool {
	return slices.Equal(a.Source, b.Source) && a.Credentials == b.Credentials
}

func (l *link) add(t *Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tasks[t] = nil
}

func (l *link) remove(t *Task) (empty bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.routeLocked(t, "")
	delete(l.tasks, t)
	return len(l.tasks) == 0
}

// route moves a task to the session of a source broker, or with an empty address to none. The address came from the source
// of the settings of: it must never receive the credentials of later ones.
func (l *link) route(t *Task, addr string, of mirror.Mirror) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !sameAccess(of, l.mirror) {
		t.reconnect()
		return
	}
	l.routeLocked(t, addr)
}

func (l *link) routeLocked(t *Task, addr string) {
	s, known := l.tasks[t]
	if !known {
		return
	}
	if s != nil && s.addr != addr {
		if delete(s.members, t); len(s.members) == 0 {
			s.cancel()
			delete(l.sessions, s.addr)
		}
		l.tasks[t] = nil
	}
	if addr == "" {
		return
	}
	if s = l.sessions[addr]; s == nil {
		s = startSession(l, addr)
		l.sessions[addr] = s
	}
	l.tasks[t], s.members[t] = s, true
	s.rescan.Store(true)
	s.wake.raise()
}

func (l *link) snapshot() (mirror.Mirror, []*Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mirror, slices.Collect(maps.Keys(l.tasks))
}

func (l *link) runMaintenance() {
	for tick := idleTick; l.maintain.wait(l.ctx, tick); {
		tick = idleTick
		var reports []mirror.Report
		_, tasks := l.snapshot()
		for _, t := range tasks {
			r, busy := t.Maintain()
			if busy {
				tick = busyTick
			}
			if r != nil {
				reports = append(reports, *r)
			}
			if l.ctx.Err() != nil {
				return
			}
		}
		for part := range slices.Chunk(reports, mirror.MaxReports) {
			ctx, cancel := context.WithTimeout(l.ctx, reportTimeout)
			if err := l.m.cfg.Report(ctx, part); err != nil {
				l.m.cfg.Log.Debug("failed to report mirror partitions to the controller", "mirror", l.name, "error", err)
			}
			cancel()
			tick = idleTick // the metadata that follows raises the signal
		}
	}
}
