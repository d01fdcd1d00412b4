package starter

import (
	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/workflows/api"
)

func newReplace(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "replace NAME NODE",
		Short: "Replace the machine of a node that is lost or broken",
		Long: `replace creates a new machine for one node, deletes the old one, and shows the progress.

A control plane is first removed from etcd, through a healthy member, and only while the
other members have quorum; without quorum, replace refuses and names the remedy. Then its
machine is deleted and a new one with a new name is created. replace waits until the new
machine is a voting member of etcd, adds it to the endpoint, and deletes the old Node
object.

A worker is drained only when the new machine is ready. The local volumes of NODE are lost.

A change that waits for a window, an approval, or the end of a pause or a soak need not be
canceled: it replaces the node, and then waits on.

The machine of NODE may already be deleted: give its former name. After a failure, run
replace again to continue; after success, running it again changes nothing.`,
		Example: `  ichor replace demo demo-cp-7hq2c
  ichor replace demo demo-worker-k3vxa`,
		Args: cobra.ExactArgs(2),
	}
	detach := c.Flags().Bool("detach", false, "start the workflow and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		in := api.ReplaceNodeInput{Cluster: args[0], Node: args[1]}
		return a.repair(cmd.Context(), args[0], args[1], api.TypeReplaceNode, args[0]+": replace "+args[1], in, *detach)
	}
	return c
}
