package starter

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newUnprotect(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "unprotect NAME [NODE...]",
		Short: "End the protection of worker nodes that survived a restore",
		Long: `unprotect lets Ichor delete worker nodes again that survived ichor restore or ichor recover.
Their disks may hold local volumes that are newer than the backup, which Kubernetes no longer
lists. Until you unprotect them, repair, scale-downs and spec changes do not delete them.

Save any such data first. Without NODE, all survivors are unprotected. Local volumes that
Kubernetes does list still protect their nodes.

Exit codes: 5 if a named node is not protected.`,
		Example: `  ichor unprotect demo
  ichor unprotect demo demo-worker-k3vxa`,
		Args: cobra.MinimumNArgs(1),
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		request := ops.UnprotectRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, Nodes: args[1:]}
		done, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.Unprotect, request)
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintResult(done)
		case len(done.Nodes) == 0:
			fmt.Fprintf(a.Out, "No node of cluster %q is protected as the survivor of a restore; nothing was changed.\n", name)
		default:
			fmt.Fprintf(a.Out, "No longer protected: %s\n", phrase.Printable(strings.Join(done.Nodes, ", ")))
		}
		return nil
	}
	return c
}
