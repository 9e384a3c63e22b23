package txncoord

import (
	"context"

	"tidemark/internal/model"
	"tidemark/internal/partition"
	"tidemark/internal/txn"
)

// link queries one broker, which may be this one. It connects on first use.
type link struct {
	c    *Coordinator
	to   model.BrokerID
	conn Peer
}

func (l *link) connect() error {
	if l.conn != nil || l.to == l.c.cfg.Self {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.c.ctx, requestTimeout)
	defer cancel()
	conn, err := l.c.cfg.Dial(ctx, l.to)
	if err == nil {
		l.conn = conn
	}
	return err
}

// call runs fn with a connection to the other broker.
func (l *link) call(fn func(context.Context, Peer) error) error {
	if err := l.connect(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(l.c.ctx, requestTimeout)
	defer cancel()
	return fn(ctx, l.conn)
}

func (l *link) close() { disconnect(&l.conn) }

func (l *link) describeProducers(partitions []model.TopicPartition) (seen []txn.Observation, errs []error, err error) {
	if l.to != l.c.cfg.Self {
		err = l.call(func(ctx context.Context, p Peer) (err error) {
			seen, errs, err = p.DescribeProducers(ctx, partitions)
			return err
		})
		return seen, errs, err
	}
	errs = make([]error, len(partitions))
	for i, tp := range partitions {
		p, err := l.c.cfg.Partition(tp)
		if errs[i] = err; err != nil {
			continue
		}
		if leads, _ := p.Leads(); !leads {
			errs[i] = partition.ErrNotLeader
			continue
		}
		for _, s := range p.ProducerStates() {
			seen = txn.AppendTransactional(seen, txn.Observation{Partition: tp, Producer: txn.Producer{ID: s.ID, Epoch: s.Epoch},
				TxnStart: s.TxnStart, CoordinatorEpoch: s.CoordinatorEpoch})
		}
	}
	return seen, errs, nil
}
