package procedures

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each case acknowledges four records together, at offsets 0 to 3, and reads some of them.
func TestOracleAcceptsOnlyStatedLosses(t *testing.T) {
	type records = []*kgo.Record
	in, out, table := partition{orders, 0}, partition{invoices, 0}, partition{accounts, 0}
	for _, c := range []struct {
		name   string
		p      partition
		change func(*ledger, records)
		read   []int
		want   rule
	}{
		{"intact", in, nil, []int{0, 1, 2, 3}, ""},
		{"gap", in, nil, []int{0, 1, 3}, lostRecord},
		{"duplicate", in, nil, []int{0, 1, 2, 2, 3}, wrongRecord},
		{"reordered", in, nil, []int{0, 2, 1, 3}, wrongRecord},
		{"other content", in, func(_ *ledger, r records) { r[1].Value = r[2].Value }, []int{0, 1, 2, 3}, wrongRecord},
		{"other offset", in, func(_ *ledger, r records) { r[3].Offset++ }, []int{0, 1, 2, 3}, wrongRecord},
		{"stated deletion", in, func(l *ledger, _ records) { l.deleteBefore(in, 2) }, []int{2, 3}, ""},
		{"larger deletion", in, func(l *ledger, _ records) { l.deleteBefore(in, 2) }, []int{3}, lostRecord},
		{"stated lag", in, func(l *ledger, _ records) { l.loseFrom(in, 2) }, []int{0, 1}, ""},
		{"larger lag", in, func(l *ledger, _ records) { l.loseFrom(in, 2) }, []int{0}, lostRecord},
		{"marker within the lag", out, func(l *ledger, _ records) { l.loseFrom(out, 4) }, nil, ""},
		{"marker copied", out, func(l *ledger, _ records) { l.loseFrom(out, 5) }, nil, lostRecord},
		{"compacted", table, nil, []int{2, 3}, ""},
		{"outdated value", table, nil, []int{1, 3}, lostRecord},
		{"lost after surviving a failover", in, func(l *ledger, r records) {
			l.loseFrom(in, 2)
			l.pin(logs{in: r})
		}, []int{0, 1}, lostRecord},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLedger()
			var sent records
			for offset := range int64(4) {
				sent = append(sent, l.add(c.p, optional, 0))
				sent[offset].Offset = offset
			}
			l.acknowledge(sent...)
			if c.change != nil {
				c.change(l, sent)
			}
			read := logs{c.p: nil}
			for _, i := range c.read {
				read[c.p] = append(read[c.p], sent[i])
			}
			got := result{violations: slices.Concat(l.checkRecords(read, l.snapshot()), l.pin(read))}
			if c.want == "" && len(got.violations) > 0 {
				t.Errorf("got %q, want no violation", got.violations)
			}
			if c.want != "" && !got.violates(c.want) {
				t.Errorf("got %q, want %q", got.violations, c.want)
			}
		})
	}
}
