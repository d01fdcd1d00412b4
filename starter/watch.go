package starter

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
)

func newWatch(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "watch NAME | CLUSTER/GROUP",
		Short: "Show the progress of an operation or a node group",
		Long: `watch shows a cluster's running operation until it ends. If none is running, it prints the
cluster's status. For a node group it behaves like ichor scale --wait.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name := cmd.Context(), args[0]
			if strings.Contains(name, "/") {
				g, err := runs.ParseGroup(name)
				if err != nil {
					return err
				}
				return followAndReport(ctx, a, g, "watch", time.Now(), nil)
			}
			latest, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.GetLatestRun, ops.ClusterQuery{Cluster: name})
			if err != nil {
				return err
			}
			l := latest.Lifecycle
			if l == nil || !l.Running {
				fmt.Fprintln(a.Err, "No operation is running on this cluster.")
				return printState(ctx, a, name)
			}
			return changecmd.Follow(ctx, a, a.Runs.Operations(), ops.Run{Cluster: name, Type: l.Type, RunID: l.RunID})
		},
	}
}
