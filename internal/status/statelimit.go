package status

import (
	"slices"
	"time"

	"tidemark/internal/diagnosis/report"
)

// stateLimits lists the limits on stored state that have rejected a request in the last five minutes.
func (p *Parts) stateLimits(now time.Time) []report.StateLimit {
	if p.Broker == nil || p.Broker.Groups == nil {
		return nil
	}
	groups, producers := p.Broker.Groups.Memory(), p.Broker.Producers.Stats()
	ids := p.Broker.Transactions.Memory()
	return slices.DeleteFunc([]report.StateLimit{
		{Kind: report.GroupState, Used: groups.Used, Limit: groups.Limit, Rejected: groups.Rejected, Last: groups.LastAt,
			Lowered: groups.Lowered},
		{Kind: report.ProducerState, Used: producers.Used, Limit: producers.Limit, Rejected: producers.Rejected, Last: producers.LastAt,
			Lowered: producers.Lowered},
		{Kind: report.TransactionState, Used: ids.Used, Limit: ids.Limit, Rejected: ids.Rejected, Last: ids.LastAt, Lowered: ids.Lowered},
	}, func(l report.StateLimit) bool { return now.Sub(l.Last) > 5*time.Minute })
}
