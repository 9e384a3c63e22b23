package forecast

import "testing"

// A query about all brokers gets one verdict, which names the exceptions.
func TestRestarts(t *testing.T) {
	const tooFew = "t-0 would fall below min.insync.replicas."
	for _, tc := range []struct {
		name   string
		topics []string
		change func(*Cluster)
		want   string
	}{
		{"all in sync", []string{"t 1,2,3 min=2"}, nil, "Yes, one broker at a time."},
		{"one is behind", []string{"t 1,2,3 isr=1,2 min=2"}, nil,
			"Yes: brokers 3 and 4, one at a time. Not now: brokers 1 and 2, because " + tooFew},
		{"one is down", []string{"t 1,2,3 min=2"}, fence(3),
			"Yes: broker 4. Not now: brokers 1 and 2, because " + tooFew},
		{"one has all", []string{"t 1"}, nil,
			"Yes: brokers 2, 3 and 4, one at a time. Only with an interruption: broker 1, because t-0 would have no leader."},
		{"one has all, and can't have what it asks for", []string{"t 1 min=2"}, nil,
			"Yes: brokers 2, 3 and 4, one at a time. Only with an interruption: broker 1, because t-0 would have no leader."},
		{"each has something of its own", []string{"t 1", "u 2", "v 3", "w 4"}, nil,
			"Only with an interruption, and waiting will not help: t-0 would have no leader."},
	} {
		c := cluster(t, tc.topics...)
		if tc.change != nil {
			tc.change(c)
		}
		if got := c.Restarts(); got.Sentence != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got.Sentence, tc.want)
		}
	}
}
