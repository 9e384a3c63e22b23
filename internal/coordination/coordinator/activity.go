package coordinator

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/coordination/group"
)

// Positions returns committed offsets with their owners, group by group, and counts those that it omits. Beyond limit
// it omits the least urgent groups, and each call covers the same ones. See group.Core.Positions for stalled.
func (c *Coordinator) Positions(limit int, stalled map[string]bool) (out []group.Position, omitted int) {
	var groups [][]group.Position
	total := 0
	for _, l := range c.host.Leaderships() {
		_ = l.Read(func(core *group.Core, now time.Time) { // a partition that is loading has nothing to report
			core.Positions(now, stalled, func(o group.Position) {
				if len(groups) == 0 || groups[len(groups)-1][0].Group != o.Group {
					groups = append(groups, nil)
				}
				groups[len(groups)-1] = append(groups[len(groups)-1], o)
				total++
			})
		})
		if total > limit { // so that the limit also bounds the memory of this call
			groups = firstGroups(groups, limit)
		}
	}
	out = slices.Concat(firstGroups(groups, limit)...)
	return out, total - len(out)
}

// firstGroups sorts the groups by urgency and ID, and keeps those that fit in limit positions.
func firstGroups(groups [][]group.Position, limit int) [][]group.Position {
	slices.SortFunc(groups, func(a, b []group.Position) int {
		return cmp.Or(cmp.Compare(urgency(b[0]), urgency(a[0])), cmp.Compare(a[0].Group, b[0].Group))
	})
	kept := groups[:0]
	for _, positions := range groups {
		if len(positions) <= limit {
			kept, limit = append(kept, positions), limit-len(positions)
		}
	}
	clear(groups[len(kept):])
	return kept
}

// urgency ranks a position's group. Omitting a stalled group would end its incident, and abandoned groups, such as
// those of console consumers, must not displace the applications.
func urgency(p group.Position) int {
	switch {
	case p.KnownStalled:
		return 3
	case p.Owner != nil:
		return 2
	case p.SelfAssigned:
		return 1
	}
	return 0
}

// BlockedRebalances lists the rebalances that wait for a member.
func (c *Coordinator) BlockedRebalances() (out []group.BlockedRebalance) {
	c.eachCore(func(core *group.Core, _ time.Time) { out = append(out, core.BlockedRebalances()...) })
	return out
}

func (c *Coordinator) eachCore(fn func(*group.Core, time.Time)) {
	for _, l := range c.host.Leaderships() {
		_ = l.Read(fn) // a partition that is loading has nothing to report
	}
}
