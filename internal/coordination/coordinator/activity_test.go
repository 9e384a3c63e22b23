package coordinator

import (
	"slices"
	"testing"

	"tidemark/internal/coordination/group"
)

func TestFirstGroupsAreWholeAndSorted(t *testing.T) {
	for limit, want := range map[int]string{0: "", 1: "c", 2: "aa", 4: "aac", 5: "aabbb", 6: "aabbbc"} {
		groups := [][]group.Position{{{Group: "c"}}, {{Group: "a"}, {Group: "a"}}, {{Group: "b"}, {Group: "b"}, {Group: "b"}}}
		got := ""
		for _, p := range slices.Concat(firstGroups(groups, limit)...) {
			got += p.Group
		}
		if got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}
