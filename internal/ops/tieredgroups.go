package ops

import (
	"context"
	"fmt"
	"slices"

	"tidemark/internal/legible"
)

// capGroups lowers the offsets of consumer groups or share groups beyond the recovered ends, and notes the groups in the plan.
func (a *Admin) capGroups(ctx context.Context, plan *RecoveryPlan, kind string, dryRun bool) error {
	ends := Offsets{}
	for _, p := range plan.InPlace {
		ends[p.name()] = int64(p.End)
	}
	groups, err := a.GroupListing(ctx)
	if err != nil {
		return err
	}
	plan.Groups = nil
	for _, g := range groups {
		plan.Groups = append(plan.Groups, g.ID)
	}
	groups = slices.DeleteFunc(groups, func(g GroupSummary) bool { return (g.Type == ShareType) != (kind == ShareType) })
	capped, active, err := a.capListed(ctx, groups, ends, dryRun)
	plan.Rewound, plan.MaySkip = append(plan.Rewound, capped...), append(plan.MaySkip, active...)
	if err == nil && len(active) > 0 {
		return fmt.Errorf("group %s is beyond the recovered end and has members; stop them", legible.Line(active[0]))
	}
	return err
}

// findStranded notes the share groups beyond the log end of an online topic. A recovery in place leaves them there
// if it is interrupted after its election. Groups that cannot be read are left out.
func (a *Admin) findStranded(ctx context.Context, plan *RecoveryPlan) {
	groups, _ := a.GroupListing(ctx)
	plan.stranded = map[string]Offsets{}
	for _, g := range groups {
		if g.Type != ShareType {
			continue
		}
		positions, _ := a.storedSharePositions(ctx, g.ID)
		starts := positions.Starts()
		if len(starts) == 0 {
			continue
		}
		ends, _ := a.listOffsets(ctx, sortedPartitions(starts), latestTimestamp) // after the starts, so never behind them
		lowered := Offsets{}
		for tp, end := range ends {
			if end >= 0 && starts[tp] > end && slices.Contains(plan.Skipped, tp.Topic) {
				lowered[tp] = end
			}
		}
		if len(lowered) > 0 {
			plan.stranded[g.ID], plan.Rewound = lowered, append(plan.Rewound, g.ID)
		}
	}
}

func (a *Admin) lowerStranded(ctx context.Context, plan *RecoveryPlan) error {
	for id, starts := range plan.stranded {
		if _, err := a.SetShareStarts(ctx, id, starts); err != nil {
			return fmt.Errorf("share group %s is beyond the log end, and would skip new records; stop its members, and run "+
				"the command again: %w", legible.Line(id), err)
		}
	}
	return nil
}
