package txncoord

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"tidemark/internal/acl"
	"tidemark/internal/coreio"
	"tidemark/internal/group"
	"tidemark/internal/metadata"
	"tidemark/internal/mirror"
	"tidemark/internal/model"
	"tidemark/internal/txn"
)

// An orphan is an open transaction whose producer id belongs to no transactional id, because its
// coordinator lost the whole id or the record that assigned the producer id. It can never commit.
// The proof has three steps in this order (invariant 5):
//
//  1. The transaction is open.
//  2. Every partition of __transaction_state is loaded somewhere, and none has the producer id.
//  3. The same transaction is still open.
//
// An id gets its producer id before the first batch, and gives it up only after the last marker.

// orphanBackoffMax paces a search that waits for an offline coordinator or partition.
const orphanBackoffMax = 2 * time.Second

// orphanSearch aborts the orphans among open transactions, on at most one goroutine.
type orphanSearch struct {
	c      *Coordinator
	active func() bool // false once the leaderships that need the search have ended

	mu      sync.Mutex
	queue   []txn.Observation
	running bool
}

func (s *orphanSearch) add(open []txn.Observation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue = append(s.queue, open...); len(s.queue) > 0 && !s.running {
		s.running = true
		go s.run()
	}
}

func (s *orphanSearch) run() {
	var open []txn.Observation
	for backoff := surveyBackoffMin; s.active(); backoff = min(2*backoff, orphanBackoffMax) {
		s.mu.Lock()
		open, s.queue = append(open, s.queue...), nil
		s.running = len(open) > 0
		s.mu.Unlock()
		if len(open) == 0 {
			return
		}
		open = s.c.abortOrphans(open)
		select {
		case <-time.After(backoff):
		case <-s.c.ctx.Done():
		}
	}
}

// abortOrphans returns the transactions that need another attempt.
func (c *Coordinator) abortOrphans(open []txn.Observation) (retry []txn.Observation) {
	unknown, err := c.unknownProducers(open)
	open = slices.DeleteFunc(open, func(o txn.Observation) bool { return !unknown[o.Producer.ID] })
	switch {
	case len(open) == 0:
		return nil
	case errors.Is(err, txn.ErrNotAuthorized):
		if c.deniedLog.allow() {
			c.cfg.Logger.Warn("cannot check whether open transactions have a coordinator; " +
				"grant this broker's principal DESCRIBE on all transactional IDs")
		}
		return nil
	case err != nil:
		return open
	}
	aborted := map[txn.Producer][]model.TopicPartition{}
	for _, o := range open {
		if done, err := c.abortOrphan(o); err != nil {
			retry = append(retry, o)
		} else if done {
			aborted[o.Producer] = append(aborted[o.Producer], o.Partition)
		}
	}
	for p, partitions := range aborted {
		c.reportRecovery(txn.Recovered{Producer: p, PartitionEpoch: p.Epoch, Aborted: txn.Union(partitions)})
	}
	return retry
}

// abortOrphan writes the abort marker, unless the transaction has ended.
func (c *Coordinator) abortOrphan(o txn.Observation) (aborted bool, err error) {
	m := o.Abort()
	_, p, exists := c.cfg.Image().Partition(o.Partition)
	if !exists || mirror.IsReadOnly(c.cfg.Image(), o.Partition.Topic) {
		return false, nil
	}
	if p.Leader == model.NoBroker {
		return false, errNoLeader
	}
	link := link{c: c, to: p.Leader}
	defer link.close()
	seen, errs, err := link.describeProducers(m.Partitions)
	if err = errors.Join(append(errs, err)...); err != nil || !slices.Contains(seen, o) {
		return false, err
	}
	result := make(chan error, 1)
	if p.Leader == c.cfg.Self {
		c.WriteMarkers([]txn.Markers{m}, func(errs [][]error) { result <- errs[0][0] })
	} else {
		c.markers.send(p.Leader, m, func(errs []error) { result <- errs[0] })
	}
	// A marker that was appended ends the transaction even if its replication times out.
	if err = <-result; err != nil {
		seen, errs, checkErr := link.describeProducers(m.Partitions)
		if errors.Join(append(errs, checkErr)...) != nil || slices.Contains(seen, o) {
			return false, err
		}
	}
	return true, nil
}

var errCoordinatorMissing = errors.New("not every partition of " + metadata.TransactionStateTopic + " has a loaded coordinator")

// unknownProducers returns the producers that no coordinator listed. With an error, a coordinator
// may know them all the same.
func (c *Coordinator) unknownProducers(open []txn.Observation) (unknown map[model.ProducerID]bool, err error) {
	unknown = map[model.ProducerID]bool{}
	for _, o := range open {
		unknown[o.Producer.ID] = true
	}
	img := c.cfg.Image()
	probes := map[model.BrokerID][]string{}
	if t := img.Topics.ByName[metadata.TransactionStateTopic]; t != nil {
		for _, id := range txn.ProbeIDs(len(t.Partitions)) {
			leader := t.Partitions[group.PartitionOf(id, int32(len(t.Partitions)))].Leader
			probes[leader] = append(probes[leader], id)
		}
	}
	if len(probes) == 0 {
		return unknown, errCoordinatorMissing
	}
	for leader, ids := range probes {
		if len(unknown) == 0 {
			break
		}
		link := link{c: c, to: leader}
		known, failed := link.knownProducers(slices.Sorted(maps.Keys(unknown)), ids, aclProbes(img))
		link.close()
		for _, id := range known {
			delete(unknown, id)
		}
		err = errors.Join(err, failed)
	}
	return unknown, err
}

// aclProbes returns one transactional id for each ACL, and one that no ACL names. A principal that
// may describe these may describe all ids, so ListTransactions hides none from it.
func aclProbes(img *metadata.Image) []string {
	unnamed := rand.Text()
	ids := map[string]bool{unnamed: true}
	for _, a := range img.ACLs {
		if acl.ResourceType(a.ResourceType) != acl.TransactionalID {
			continue
		}
		if acl.Pattern(a.PatternType) == acl.Prefixed {
			ids[a.ResourceName+unnamed] = true
		} else {
			ids[a.ResourceName] = true
		}
	}
	return slices.Collect(maps.Keys(ids))
}

// knownProducers lists the broker's producers. It fails unless the broker coordinates the probes
// both before and afterwards, and permits the ids in visible.
func (l *link) knownProducers(producers []model.ProducerID, probes, visible []string) (known []model.ProducerID, err error) {
	if l.to == model.NoBroker {
		return nil, errCoordinatorMissing
	}
	if err := l.coordinatesAll(probes); err != nil {
		return nil, err
	}
	if l.to == l.c.cfg.Self {
		var found []txn.Description
		found, err = l.c.List(func(d txn.Description) bool {
			_, ok := slices.BinarySearch(producers, d.Producer.ID)
			return ok
		})
		for _, d := range found {
			known = append(known, d.Producer.ID)
		}
	} else {
		err = l.call(func(ctx context.Context, p Peer) (err error) {
			known, err = p.ListTransactions(ctx, producers)
			for ids := range slices.Chunk(visible, surveyBatch) {
				if err == nil {
					_, err = p.Coordinates(ctx, ids)
				}
			}
			return err
		})
	}
	if err != nil {
		return known, err
	}
	return known, l.coordinatesAll(probes)
}

func (l *link) coordinatesAll(ids []string) error {
	if l.to == l.c.cfg.Self {
		for _, id := range ids {
			if l.c.read(id, func(*txn.Core) {}) != nil {
				return coreio.ErrLoading
			}
		}
		return nil
	}
	return l.call(func(ctx context.Context, p Peer) error {
		served, err := p.Coordinates(ctx, ids)
		if err == nil && len(served) < len(ids) {
			return errCoordinatorMissing
		}
		return err
	})
}
