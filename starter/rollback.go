package starter

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

func newRollback(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rollback NAME NODE",
		Short: "Boot a node into its previous Talos version",
		Long: `rollback drains a node and boots it from its other boot slot, which holds the previous Talos
installation. A second rollback undoes the first. A node that its upgrade has broken needs
neither etcd nor a drain.

It exits with 4 if the other slot is empty, does not boot, or cannot read the node's machine
config or etcd's data.

etcd keeps its quorum. The cluster's record does not change, so ichor upgrade returns the
node to the recorded version.`,
		Example: `  ichor rollback demo demo-worker-k3vxa
  ichor rollback demo demo-cp-7hq2c --other-slot v1.14.0`,
		Args: cobra.ExactArgs(2),
	}
	drain := c.Flags().Duration("drain-timeout", 0, "how long a drain may take before the operation blocks (default 10m)")
	single := c.Flags().Bool("single-control-plane", false, "allow Kubernetes API downtime on a cluster with one control plane")
	other := c.Flags().String("other-slot", "",
		"Talos version in the node's other slot (default: the previous minor version)")
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *drain < 0 || *drain > 0 && *drain < time.Second {
			return cli.UsageError{Err: errors.New("--drain-timeout must be a second or more")}
		}
		r := ops.RollbackRequest{NodeRequest: ops.NodeRequest{ClusterRequest: ops.ClusterRequest{Cluster: args[0]}, Node: args[1]}, OtherSlot: *other}
		if cmd.Flags().Changed("drain-timeout") {
			r.DrainTimeout = (*cluster.Duration)(drain)
		}
		if cmd.Flags().Changed("single-control-plane") {
			r.SingleControlPlane = single
		}
		return repair(cmd.Context(), a, ops.Rollback, r, *detach)
	}
	return c
}

// repair starts an operation on a cluster that exists, and shows it until it ends.
func repair[R any](ctx context.Context, a *cli.App, start ops.Typed[R, ops.Started], request R, detach bool) error {
	started, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), start, request)
	switch {
	case err != nil:
		return err
	case detach:
		return a.Started(started.Run.Cluster, started.Run.RunID)
	case started.Run.Type == api.TypeRecoverCluster:
		return changecmd.Follow(ctx, a, a.Runs.Operations(), started.Run)
	}
	var out map[string]any // as the run says it
	if err := a.Runs.FollowRun(ctx, a.Runs.Operations(), started.Run, &out); err != nil {
		return err
	}
	message, _ := out["message"].(string) // every result has one
	return a.PrintOutcome(out, message)
}
