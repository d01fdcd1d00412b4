package starter

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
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
			return watchCluster(ctx, a, name, l)
		},
	}
}

// watchCluster follows a run that another command started.
func watchCluster(ctx context.Context, a *cli.App, name string, l *runs.Lifecycle) error {
	via, run := a.Runs.Operations(), ops.Run{Cluster: name, Type: l.Type, RunID: l.RunID}
	if l.Type == api.TypeProvisionCluster {
		var r api.ProvisionResult
		if err := a.Runs.FollowRun(ctx, via, run, &r); err != nil {
			return err
		}
		return cmp.Or(changecmd.PrintProvisioned(a.Terminal, name, r, r.Warnings()), changecmd.MissingNodesError(name, r.Missing),
			changecmd.AddonsError(name, r.FailedAddons()))
	}
	if l.Type == api.TypeApplyCluster {
		return changecmd.FollowApply(ctx, a, via, name, l.RunID)
	}
	if l.Type == api.TypeRecoverCluster {
		return followRecovery(ctx, a, run)
	}
	if l.Type == api.TypeRollingUpgrade {
		return changecmd.FollowUpgrade(ctx, a, via, name, l.RunID)
	}
	var r struct {
		Message string `json:"message"`
	}
	if err := a.Runs.FollowRun(ctx, via, run, &r); err != nil {
		return err
	}
	if a.IsJSON() {
		return a.PrintResult(r)
	}
	fmt.Fprintln(a.Out)
	show.PrintMessage(a.Out, r.Message)
	return nil
}
