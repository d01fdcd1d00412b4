package starter

import (
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newResume(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume NAME | CLUSTER/GROUP",
		Short: "Retry blocked operations, or resume after a pause",
		Long: `resume NAME retries everything that is blocked in a cluster, ends its pause and retries the
failed nodes of its upgrade. Paused node groups stay paused.

resume CLUSTER/GROUP resumes one node group and retries its failed machines.`,
		Args: cobra.ExactArgs(1),
	}
	var flags cli.RequestFlags
	flags.Add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		base, err := flags.Request()
		if err != nil {
			return err
		}
		if strings.Contains(args[0], "/") {
			return steerGroup(cmd.Context(), a, ops.ResumeGroup, ops.GroupRequest{Request: base, Group: args[0]})
		}
		given := ""
		for _, f := range []string{"reason", "request-id", "timeout"} {
			if cmd.Flags().Changed(f) {
				given = f
			}
		}
		out, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.Resume,
			ops.ResumeRequest{ClusterRequest: ops.ClusterRequest{Request: base, Cluster: args[0]}, Flag: given})
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintJSON(out)
		}
		printResumed(a.Out, args[0], out)
		return nil
	}
	return c
}

// printResumed prints what has become of the upgrade, the pause and the paused groups.
func printResumed(w io.Writer, name string, r ops.Resumed) {
	fmt.Fprintf(w, "Resumed %s.\n", phrase.Count(r.Told, "run"))
	if r.RequestID != "" {
		fmt.Fprintf(w, "The upgrade: %s\n", phrase.Printable(r.Upgrade))
	}
	if r.Unpaused {
		fmt.Fprintf(w, "The pause has ended. See what is left to do with: %s\n", remedy.Status(name))
	}
	for _, g := range r.Paused {
		fmt.Fprintf(w, "%s stays paused; resume it with: %s\n", g, remedy.ResumeGroup(name, path.Base(g)))
	}
}
