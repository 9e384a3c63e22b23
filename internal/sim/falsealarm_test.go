package sim

import "testing"

func TestCheckerAcceptsSlowReadersAndIntendedDeletions(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a consumer has a long backlog":                     558345751412,
		"a throttled follower has a long backlog":           1108101564912,
		"an unclean leader's remote records have expired":   412316862493,
		"a leader sees the purge before it sees its reason": 824633722924,
	} {
		if err := NewWorld(seed, false).Run(); err != nil {
			t.Errorf("%s, seed %d: %v", name, seed, err)
		}
	}
}
