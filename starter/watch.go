package starter

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

func newWatch(a *app) *cobra.Command {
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
			latest, err := invoke(ctx, a.terminal, a.runs.operations().LatestRun, ops.ClusterQuery{Cluster: name})
			if err != nil {
				return err
			}
			l := latest.Lifecycle
			if l == nil || !l.Running {
				fmt.Fprintln(a.err, "No operation is running on this cluster.")
				return printState(ctx, a, name)
			}
			return watchCluster(ctx, a, name, l)
		},
	}
}

// watchCluster follows a run that another command started.
func watchCluster(ctx context.Context, a *app, name string, l *runs.Lifecycle) error {
	via, run := a.runs.operations(), ops.Run{Cluster: name, Type: l.Type, RunID: l.RunID}
	if l.Type == api.TypeProvisionCluster {
		var r api.ProvisionResult
		if err := a.runs.followRun(ctx, via, run, &r); err != nil {
			return err
		}
		return cmp.Or(printProvisioned(a.terminal, name, r, r.Warnings()), missingNodesError(name, r.Missing), addonsError(name, r.FailedAddons()))
	}
	if l.Type == api.TypeApplyCluster {
		return followApply(ctx, a, via, name, l.RunID)
	}
	if l.Type == api.TypeRecoverCluster {
		return followRecovery(ctx, a, run)
	}
	if l.Type == api.TypeRollingUpgrade {
		return followUpgrade(ctx, a, via, name, l.RunID)
	}
	var r struct {
		Message string `json:"message"`
	}
	if err := a.runs.followRun(ctx, via, run, &r); err != nil {
		return err
	}
	if a.isJSON() {
		return a.printResult(r)
	}
	fmt.Fprintln(a.out)
	printMessage(a.out, r.Message)
	return nil
}
