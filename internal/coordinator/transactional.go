package coordinator

import (
	"log/slog"
	"sync"
	"time"

	"tidemark/internal/group"
	"tidemark/internal/model"
)

// refusalQuiet limits how often a rejection is logged, because clients may retry in a loop.
const refusalQuiet = time.Minute

// transactional rate-limits the warning about rejected transactional producers.
type transactional struct {
	now func() time.Time
	log *slog.Logger
	mu  struct {
		sync.Mutex
		quiet time.Time // until then
	}
}

// LogTransactionsDisabled logs why transactions are not enabled, because many clients show only
// the error code.
func (c *Coordinator) LogTransactionsDisabled(id, client string, reason error) {
	t, now := &c.transactional, time.Now()
	if t.now != nil {
		now = t.now()
	}
	t.mu.Lock()
	loud := !now.Before(t.mu.quiet)
	if loud {
		t.mu.quiet = now.Add(refusalQuiet)
	}
	t.mu.Unlock()
	if loud && t.log != nil {
		t.log.Warn("rejected a transactional producer: "+reason.Error(), "transactional.id", id[:min(len(id), 200)], "client", client)
	}
}

// PendingProducers is group.Core.PendingProducers for the partitions that are loaded here.
func (c *Coordinator) PendingProducers(topics map[string]bool) (ids []model.ProducerID) {
	for _, l := range c.host.Leaderships() {
		_ = l.Read(func(core *group.Core, _ time.Time) { ids = append(ids, core.PendingProducers(topics)...) })
	}
	return ids
}
