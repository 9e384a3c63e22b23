package driver

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Reassign moves partition 0 of each topic to the given replicas, and waits for completion.
func (b Brokers) Reassign(ctx context.Context, targets map[string][]int32) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(b...), dialOption())
	if err != nil {
		return err
	}
	defer admin.Close()
	var req kadm.AlterPartitionAssignmentsReq
	var moving kadm.TopicsSet
	for topic, replicas := range targets {
		req.Assign(topic, 0, replicas)
		moving.Add(topic, 0)
	}
	res, err := admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return err
	}
	if err := res.Error(); err != nil {
		return err
	}
	for {
		left, err := admin.ListPartitionReassignments(ctx, moving)
		if err != nil || len(left.Sorted()) == 0 {
			return err
		}
		<-time.After(100 * time.Millisecond)
	}
}

// ProduceDuring produces on a schedule with acks=all while work runs. Latency is the time from
// when a record was due to its acknowledgement.
func (b Brokers) ProduceDuring(ctx context.Context, topic string, perSecond, valueBytes int, work func() error) (*Result, error) {
	next := func() *kgo.Record { return &kgo.Record{} }
	return b.produceDuring(ctx, kgo.DefaultProduceTopic(topic), next, 1, perSecond, valueBytes, work)
}

// produceDuring takes the destinations from next. The first warmUps records are not measured.
func (b Brokers) produceDuring(ctx context.Context, routing kgo.Opt, next func() *kgo.Record, warmUps, perSecond, valueBytes int,
	work func() error) (*Result, error) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(b...), dialOption(), kgo.ProducerLinger(0), routing,
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return nil, err
	}
	defer producer.Close()
	var first []*kgo.Record
	for range warmUps {
		first = append(first, next())
	}
	if err := producer.ProduceSync(ctx, first...).FirstErr(); err != nil { // connects
		return nil, err
	}
	sending, stop := context.WithCancel(ctx)
	f := &Flow{c: &counter{stop: stop}, r: &Result{}}
	f.c.phase.Store(measuring)
	begin, done := time.Now(), make(chan error, 1)
	go func() {
		defer stop()
		done <- work()
	}()
	_ = f.Send(sending, perSecond, func(_ int, due []time.Time) error {
		for _, at := range due {
			record := next()
			record.Value = Value(at, valueBytes)
			producer.Produce(ctx, record, func(r *kgo.Record, err error) {
				if f.Received(r.Value, time.Now()); err != nil {
					f.Fail(fmt.Errorf("producing: %w", err))
				}
			})
		}
		return nil
	})
	f.r.Took = time.Since(begin)
	if err = <-done; err == nil {
		err = producer.Flush(ctx)
	}
	if failed := f.c.err.Load(); failed != nil {
		err = *failed
	}
	return f.r, err
}
