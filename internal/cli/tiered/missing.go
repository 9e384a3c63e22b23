package tiered

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/output"
	"tidemark/internal/legible"
	"tidemark/internal/ops"
	"tidemark/internal/tier/layout"
)

// compareWithCluster fails if the bucket lacks segments of the cluster that the command line names, if it names one.
func compareWithCluster(ctx context.Context, env command.Env, cmd *cobra.Command, f *client.Flags, b layout.Bucket,
	topics ops.TieredSelection) error {
	if !slices.ContainsFunc([]string{"bootstrap-server", "command-config"}, cmd.Flags().Changed) {
		env.Warnf("a bucket alone does not show that its oldest or newest segments were removed; to check that, pass --bootstrap-server")
		return nil
	}
	return f.WithAdmin(ctx, env, func(ctx context.Context, admin *ops.Admin) error {
		missing, err := admin.MissingSegments(ctx, b, topics)
		if err != nil || len(missing) == 0 {
			return err
		}
		for _, m := range missing {
			line := fmt.Sprintf("Missing: offsets %d to %d of %s-%d (%s)", m.Start, m.End-1, m.Topic, m.Partition, m.Segment)
			fmt.Fprintln(env.Err, legible.Line(line))
		}
		return fmt.Errorf("%s lacks %s that the cluster has uploaded", b, output.Count(len(missing), "segment"))
	})
}
