package starter

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

func newGroups(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "groups [CLUSTER]",
		Short: "List node groups with their sizes and problems",
		Long: `groups lists the node groups of one or all clusters. If no Ichor worker is running, it shows
their last saved state, marked "not current". A group whose workflow has ended is listed first.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, only := cmd.Context(), ""
			if len(args) == 1 {
				if only = args[0]; only == "" {
					return cli.UsageError{Err: errors.New(`"" is not the name of a cluster`)}
				}
			}
			listed, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.ListGroups, ops.ClusterQuery{Cluster: only})
			if err != nil {
				return err
			}
			views := listed.Groups
			if a.IsJSON() {
				return a.PrintJSON(views)
			}
			if len(views) == 0 {
				fmt.Fprintln(a.Out, "No node groups.")
				return nil
			}
			return show.PrintGroups(a.Out, views, time.Now())
		},
	}
}

func newGroup(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "group CLUSTER/GROUP",
		Short: "Show a node group with its machines and recent requests",
		Long: `group shows a node group with its problems, its machines and its last ten requests.

JSON: the result of the query "group", plus name, counts, and stale if no worker is running.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.GetGroup, ops.GroupQuery{Group: args[0]})
			if err != nil {
				return err
			}
			if a.IsJSON() {
				return a.PrintJSON(v)
			}
			return show.PrintGroup(a.Out, v, time.Now())
		},
	}
}
