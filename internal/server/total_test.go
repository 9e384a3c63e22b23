package server

import (
	"log/slog"
	"testing"

	"tidemark/internal/budget"
)

func TestRequestsKeepHalfOfTheirLimitBeyondTheTotal(t *testing.T) {
	total := budget.NewTotal(0)
	total.Open(budget.Use{Stored: true}).Observe(func() int64 { return 1 << 30 })
	m := NewMemory(100, slog.New(slog.DiscardHandler))
	m.CountIn(total.Open(budget.Use{Limit: 100}))
	if !m.take(50) || m.take(1) || !m.scarce() {
		t.Fatalf("%+v", m.Stats())
	}
	for range 2 {
		m.join(&turn{rank: m.rank(true, 0), more: 10, ready: make(chan struct{})})
	}
	if s := m.Stats(); s.Waiting != 1 || s.Limit != 50 {
		t.Errorf("one request at a time may exceed the limit: %+v", s)
	}
	m.add(0, -50)
	if s := m.Stats(); s.Waiting != 0 {
		t.Errorf("after a release: %+v", s)
	}
}
