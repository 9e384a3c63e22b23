package txncoord

import (
	"sync/atomic"

	"tidemark/internal/budget"
)

// stateMemory implements txn.Memory with the node's total memory limit.
type stateMemory struct {
	account *budget.Account
	used    atomic.Int64
}

func (m *stateMemory) Charge(bytes int64) { m.used.Add(bytes) }

func (m *stateMemory) Fits(factor float64) bool {
	return m.account.Fits(int64(factor * float64(m.used.Load())))
}
