package starter

import (
	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newReplace(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "replace NAME NODE",
		Short: "Replace the machine of a lost or broken node",
		Long: `replace creates a new machine for a node and deletes the old one. If that has local volumes,
replace refuses and lists them, until --lose names them. A worker node is drained once its
replacement is ready. A control plane is drained if its node is ready. It is removed from etcd
before its replacement is created, and only if the other members have quorum.

On your own machines without a free one, replace drains the node, resets its machine and
installs it again. If that machine does not answer or would not fit again, the node stays.

Exit codes: 4 if etcd would lose quorum or local volumes would be lost, 3 if the node's
machine is gone and its group is at maximum size.

NODE may be the name of a machine that is already deleted. After a failure, run replace
again; after success, that changes nothing. It fails if the autoscaler or a user removes the
node first, or if its group has already replaced it. On your own machines, it refuses a name
that an earlier node had, and prints the one to use instead.

You need not cancel a change that is paused or waiting for a window, an approval or a soak:
that change replaces the node and then continues to wait.`,
		Example: `  ichor replace demo demo-cp-7hq2c
  ichor replace demo demo-worker-k3vxa`,
		Args: cobra.ExactArgs(2),
	}
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	lose := c.Flags().StringSlice("lose", nil, cli.LoseUsage)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		r := ops.ReplaceRequest{NodeRequest: ops.NodeRequest{ClusterRequest: ops.ClusterRequest{Cluster: args[0]}, Node: args[1]}, Lose: *lose}
		return repair(cmd.Context(), a, ops.Replace, r, *detach)
	}
	return c
}
