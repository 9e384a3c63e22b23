package txncoord

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/txn"
)

// PartialCommit is a transaction that was aborted because its coordinator had lost records. Those
// may have committed it, and other partitions may have got that commit. It is stored as JSON under these field names.
type PartialCommit struct {
	At         time.Time
	ID         string // abbreviated; empty if the transactional id was lost
	ProducerID model.ProducerID
	Aborted    []model.TopicPartition // at most partitionsListed
	Partitions int
}

const (
	partialCommitsMax = 100
	partitionsListed  = 20
)

// partialCommits keeps the latest partialCommitsMax.
type partialCommits struct {
	mu                      sync.Mutex
	list                    []PartialCommit
	unsaved, saving, closed bool
	saver                   sync.WaitGroup
}

// PartialCommits returns the latest ones, oldest first.
func (c *Coordinator) PartialCommits() []PartialCommit {
	c.partial.mu.Lock()
	defer c.partial.mu.Unlock()
	return slices.Clone(c.partial.list)
}

// reportRecovery logs and counts a recovery. Without an ID, r describes an orphan.
func (c *Coordinator) reportRecovery(r txn.Recovered) {
	c.stats.recoveries.Add(1)
	log := c.cfg.Logger.With("producer", int64(r.Producer.ID), "partition.epoch", int(r.PartitionEpoch))
	cause := "no coordinator knows the producer"
	if r.ID != "" {
		log = log.With("transactional.id", abbreviate(r.ID), "state", r.State.String(), "epoch", int(r.Producer.Epoch),
			"new.epoch", int(r.NewEpoch))
		cause = "the coordinator was behind a partition and has raised the producer epoch"
	}
	if len(r.Aborted) == 0 {
		log.Warn(metadata.TransactionStateTopic + " may have lost records: " + cause + "; no transaction was open")
		return
	}
	c.stats.partialCommits.Add(1)
	p := PartialCommit{At: time.Now(), ID: abbreviate(r.ID), ProducerID: r.Producer.ID, Partitions: len(r.Aborted),
		Aborted: slices.Clone(r.Aborted[:min(len(r.Aborted), partitionsListed)])}
	log.Warn("aborted a transaction that may be partially committed: "+cause, "partitions", p.Partitions, "aborted", fmt.Sprint(p.Aborted))
	c.partial.mu.Lock()
	defer c.partial.mu.Unlock()
	c.partial.list = append(c.partial.list[max(len(c.partial.list)+1-partialCommitsMax, 0):], p)
	c.partial.unsaved = true
	if c.cfg.SavePartialCommits != nil && !c.partial.saving && !c.partial.closed {
		c.partial.saving = true
		c.partial.saver.Go(func() { c.partial.save(c.cfg.SavePartialCommits) })
	}
}

// save runs in the background, so that thousands of recoveries share a few writes and wait for none.
func (p *partialCommits) save(write func([]PartialCommit)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.unsaved {
		list := slices.Clone(p.list)
		p.unsaved = false
		p.mu.Unlock()
		write(list)
		p.mu.Lock()
	}
	p.saving = false
}

// close waits until the list is saved.
func (p *partialCommits) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.saver.Wait()
}
