package metasync

import (
	"testing"
	"time"

	"tidemark/internal/model"
	"tidemark/internal/ops"
	"tidemark/internal/record"
)

func TestAuditRepeatsADifference(t *testing.T) {
	var a audit
	all := []partition{{Topic: "a"}, {Topic: "a", Partition: 1}}
	step := func(wantPartition int32, wantFrom model.Offset, difference string, during func()) {
		t.Helper()
		err := a.step(func() []partition { return all }, func(tp partition, from model.Offset) (ops.Comparison, error) {
			if tp.Partition != wantPartition || from != wantFrom {
				t.Fatalf("sampled %s from %d", tp, from)
			}
			during()
			return ops.Comparison{From: 5, To: 9, Difference: difference}, nil
		}, time.Now())
		got, want := a.samples(), difference != "" && len(all) > 0
		if err != nil || len(got) != 1 || got[0].Differs != want {
			t.Fatalf("samples %+v: %v", got, err)
		}
	}
	step(0, model.NoOffset, "other value", func() {})
	step(0, 5, "other value", func() {})
	step(0, 5, "", func() {})
	step(1, model.NoOffset, "written after a failover", func() { all = nil })
}

func TestAuditStaysWithinItsBudget(t *testing.T) {
	endless := func(value byte) ops.Batches {
		var next model.Offset
		return func() (record.Batch, error) {
			var builder record.Builder
			builder.Add(1, nil, append(make([]byte, auditBytes/4), value))
			b := record.Batch(builder.Build())
			b.Stamp(next, 0)
			next++
			return b, nil
		}
	}
	for value, wantTo := range []int64{4, 1} {
		c := ops.Comparison{To: 100}
		err := compareSample(&c, endless(0), endless(byte(value)))
		if err != nil || c.To != wantTo || (c.Difference != "") != (value != 0) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
