package elect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/internal/cli/change"
	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/flags"
	"tidemark/internal/cli/output"
	"tidemark/internal/controller"
	"tidemark/internal/group"
	"tidemark/internal/legible"
	"tidemark/internal/metadata"
	"tidemark/internal/model"
	"tidemark/internal/ops"
)

// NewRecreate returns the recreate subcommand of partitions.
func NewRecreate(env command.Env) *cobra.Command {
	var f client.AdminFlags
	var ch change.Flags
	var req controller.RecreatePartitions
	var brokers []string
	var partition int32
	var allowSkip bool
	c := &cobra.Command{Use: "recreate --destroyed-brokers ID,...",
		Short: "Restart partitions empty after losing all replicas",
		Long: `Recreate offline partitions on other brokers, empty and starting at offset 0.
All their records are lost. The controller accepts only partitions whose
replicas are all on the listed brokers, and none that a running broker holds.

The command first lowers the consumer groups' offsets in these partitions to 0,
so that the groups skip no new record. Stop their consumers before you run it.

If any replica survives, use tidemark elect --unclean instead.`,
		Example: "  tidemark partitions recreate --destroyed-brokers 4,5 --dry-run", Args: flags.NoArgs}
	f.Add(c)
	ch.Add(c)
	c.Flags().StringSliceVar(&brokers, "destroyed-brokers", nil, "`IDs` of the brokers whose disks are permanently lost")
	c.Flags().StringVar(&req.Topic, "topic", "", "only this topic")
	c.Flags().Int32Var(&partition, "partition", 0, "only this partition of --topic")
	c.Flags().BoolVar(&allowSkip, "allow-loss", false, "continue if a group's offsets cannot be lowered; that group can skip new records")
	flags.NonEmpty(c, "topic")
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if len(brokers) == 0 {
			return command.Usagef("--destroyed-brokers is required: list the brokers whose disks are permanently lost")
		}
		if req.Destroyed, err = flags.ParseBrokers(brokers); err != nil {
			return err
		}
		if cmd.Flags().Changed("partition") {
			if req.Partition = &partition; req.Topic == "" {
				return command.Usagef("--partition requires --topic")
			}
		}
		return f.WithAdmin(cmd.Context(), env, func(ctx context.Context, admin *ops.Admin) error {
			p, err := planRecreation(ctx, env, admin, req, allowSkip)
			if err != nil {
				return err
			}
			return ch.Run(ctx, env, f.Output, p)
		})
	}
	return c
}

func planRecreation(ctx context.Context, env command.Env, admin *ops.Admin, req controller.RecreatePartitions, allowSkip bool) (
	change.Plan, error) {
	plan, err := admin.RecreatePartitions(ctx, req)
	switch {
	case err != nil:
		return change.Plan{}, err
	case len(plan.Recreate) == 0 && len(plan.Kept) > 0:
		first := plan.Kept[0]
		return change.Plan{}, fmt.Errorf("cannot recreate %s, starting with %s-%d: %s",
			output.Count(len(plan.Kept), "offline partition"), first.Topic, first.Partition, first.Reason)
	case len(plan.Recreate) == 0:
		return change.Plan{JSON: plan, Apply: func() error { return nil },
			Print: change.Line("No offline partition has a replica on these brokers.")}, nil
	}
	env.Warn(recreationWarnings(plan)...)
	var topics []string
	for _, p := range plan.Recreate {
		topics = append(topics, p.Topic)
	}
	warnOfTieredTopics(ctx, env, admin, topics)
	count := output.Count(len(plan.Recreate), "partition")
	shown := &recreation{RecreatePartitionsResponse: plan}
	if err := shown.lowerGroups(ctx, admin, true); err != nil {
		env.Warnf("%v", err)
	}
	return change.Plan{JSON: shown,
		Print:    func(w io.Writer) error { return printRecreation(w, shown) },
		Question: "Recreate " + count + " empty and lose all records in them?",
		Apply: func() error {
			if err := shown.recheck(ctx, admin, req, allowSkip); err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			// First, because producers can write as soon as the partitions are online.
			err := shown.lowerGroups(ctx, admin, false)
			if err != nil && !allowSkip {
				return shown.withRewound(fmt.Errorf("nothing was recreated: %w; run the command again, or add --allow-loss", err))
			} else if err != nil {
				env.Warnf("%v", err)
			}
			req.Confirmed = plan.Recreate
			_, err = admin.RecreatePartitions(ctx, req)
			return shown.withRewound(err)
		},
		Done: "Recreated " + count + "; all earlier records are lost. Offsets restart at 0."}, nil
}

// recreation is the controller's plan with its effect on consumer groups. Share groups follow a recreation by themselves.
type recreation struct {
	*controller.RecreatePartitionsResponse
	Rewound []string `json:"rewoundGroups"`
}

// recheck repeats the dry runs after the prompt, so that no group is rewound for a recreation that is bound to fail.
func (r *recreation) recheck(ctx context.Context, admin *ops.Admin, req controller.RecreatePartitions, allowSkip bool) error {
	now, err := admin.RecreatePartitions(ctx, req)
	if err != nil {
		return err
	}
	same := func(x, y controller.Recreation) bool {
		return x.TopicID == y.TopicID && x.Partition == y.Partition && x.PartitionEpoch == y.PartitionEpoch
	}
	if !slices.EqualFunc(now.Recreate, r.Recreate, same) {
		return errors.New("the partitions have changed since the plan; run the command again")
	}
	if err := r.lowerGroups(ctx, admin, true); err != nil && !allowSkip {
		return fmt.Errorf("%w; run the command again, or add --allow-loss", err)
	}
	return nil
}

// withRewound adds the groups whose offsets were lowered to an error, which may be nil.
func (r *recreation) withRewound(err error) error {
	if err == nil || len(r.Rewound) == 0 {
		return err
	}
	return fmt.Errorf("%w; these groups already restart at offset 0: %s", err, legible.Line(strings.Join(r.Rewound, ", ")))
}

func (r *recreation) lowerGroups(ctx context.Context, admin *ops.Admin, dryRun bool) error {
	ends := ops.Offsets{}
	for _, p := range r.Recreate {
		ends[model.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = 0
	}
	groups, listErr := admin.GroupListing(ctx)
	groups = slices.DeleteFunc(groups, func(g ops.GroupSummary) bool { return g.Type == ops.ShareType })
	rewound, active, err := admin.CapListed(ctx, groups, ends, dryRun)
	r.Rewound = append([]string{}, rewound...)
	if err = cmp.Or(listErr, err); err != nil {
		return fmt.Errorf("cannot lower the offsets of all groups, which can then skip new records: %w", err)
	}
	if len(active) > 0 {
		return fmt.Errorf("these groups have members, and would skip new records; stop their consumers: %s",
			legible.Line(strings.Join(active, ", ")))
	}
	return nil
}

func recreationWarnings(plan *controller.RecreatePartitionsResponse) (warnings []string) {
	includes := func(topic string) bool {
		return slices.ContainsFunc(plan.Recreate, func(x controller.Recreation) bool { return x.Topic == topic })
	}
	if includes(group.OffsetsTopic) {
		warnings = append(warnings, "the groups in the listed partitions of "+group.OffsetsTopic+" lose their committed offsets")
	}
	if includes(metadata.ShareStateTopic) {
		warnings = append(warnings, "share groups lose their state in the listed partitions of "+metadata.ShareStateTopic+
			", and cannot consume the affected partitions until you stop their members and reset their offsets")
	}
	if includes(metadata.TransactionStateTopic) {
		warnings = append(warnings, "the transactional IDs in the listed partitions of "+metadata.TransactionStateTopic+
			" lose their state; if tidemark explain then reports hanging transactions, end them with tidemark transactions abort")
	}
	if plan.More > 0 {
		warnings = append(warnings, output.Count(plan.More, "more partition")+" can be recreated; run the command again afterwards")
	}
	return warnings
}

func printRecreation(w io.Writer, plan *recreation) error {
	var rows [][]string
	for _, x := range slices.Concat(plan.Recreate, plan.Kept) {
		to, result := output.IDs(x.To), "all records are lost"
		if x.Reason != "" {
			to, result = "-", "stays offline: "+x.Reason
		}
		rows = append(rows, []string{fmt.Sprintf("%s-%d", x.Topic, x.Partition), output.IDs(x.From), to, result})
	}
	err := output.Table(w, []string{"PARTITION", "REPLICAS", "NEW-REPLICAS", "RESULT"}, rows)
	if err == nil && len(plan.Rewound) > 0 {
		_, err = fmt.Fprintf(w, "Groups that restart at offset 0 in these partitions: %s\n",
			legible.Line(strings.Join(plan.Rewound, ", ")))
	}
	return err
}
