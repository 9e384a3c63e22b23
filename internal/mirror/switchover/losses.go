package switchover

import (
	"context"
	"fmt"
	"time"

	"tidemark/internal/mirror"
	"tidemark/internal/model"
	"tidemark/internal/ops"
)

// countTimeout limits how long a preview reads the records that a failback discards.
const countTimeout = time.Minute

// CountLosses sets p.Lost, and lowers the forks that lie inside a batch. It reads the discarded records, so it requires READ on the
// topics. Without it, the leader of such a partition stops and names the batch.
func CountLosses(ctx context.Context, admin *ops.Admin, p *ops.FailbackPlan) error {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	lost := &ops.LostRecords{}
	if len(p.Discard) == 0 {
		p.Lost = lost
		return nil
	}
	catalog, err := admin.Catalog(ctx, p.Topics)
	if err != nil {
		return err
	}
	var all []model.TopicPartition
	for _, r := range p.Discard {
		all = append(all, model.TopicPartition{Topic: r.Topic, Partition: r.Partition})
	}
	starts, _, err := admin.LogRanges(ctx, all)
	if err != nil {
		return err
	}
	for i, r := range p.Discard {
		topic := catalog.Topics[r.Topic]
		if int(r.Partition) >= len(topic.Partitions) {
			return fmt.Errorf("the metadata lacks %v", all[i])
		}
		losses := mirror.Losses{Cut: r.From}
		from := max(int64(r.From-p.Unstable(r.Topic, r.Partition)), starts[all[i]])
		next := admin.ReadBatches(ctx, topic, r.Partition, from, int64(r.To), false)
		for b, err := next(); b != nil || err != nil; b, err = next() {
			if err != nil {
				return err
			}
			losses.Add(b)
			if b.BaseOffset() < r.From && r.From < b.NextOffset() && int64(r.From) > starts[all[i]] {
				p.LowerFork(i, b.BaseOffset())
			}
		}
		lost.Records += losses.Records
		lost.BelowFork += losses.BelowCut
	}
	p.Lost = lost
	return nil
}
