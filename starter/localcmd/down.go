package localcmd

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewDown returns the command down.
func NewDown(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "down",
		Short: "Stop what ichor up has started",
		Long: `down stops the local Temporal server, worker and console, and keeps all state. Clusters keep
running, but backups, node repair, scaling, Git sync and notifications stop. It lists the operations
that it interrupts. The next ichor up resumes them and re-enables any systemd service.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := cli.LocalFolder()
			if err != nil {
				return err
			}
			running, unknown := localOperations(cmd.Context(), a)
			wasRunning, err := f.Down(cmd.Context())
			if wasRunning && unknown != nil {
				fmt.Fprintf(a.Err, "ichor: cannot check for running operations: %v\n", unknown)
			}
			switch {
			case err != nil:
				return err
			case a.IsJSON() && len(running) > 0:
				return a.PrintJSON(map[string]any{"wasRunning": wasRunning, "interrupted": running})
			case a.IsJSON():
				return a.PrintJSON(map[string]any{"wasRunning": wasRunning})
			case wasRunning:
				fmt.Fprintln(a.Out, "Ichor is stopped. Clusters keep running, but without backups, node repair, scaling, Git sync and notifications.")
				printInterrupted(a.Out, running)
				fmt.Fprintln(a.Out, "To resume these and any operation in progress, run:", remedy.Up())
			default:
				fmt.Fprintln(a.Out, "Ichor is not running on this machine.")
			}
			return nil
		},
	}
}

// runningOperation is an operation of which at least one workflow runs.
type runningOperation struct {
	Cluster string    `json:"cluster"`
	Type    string    `json:"type"`
	Started time.Time `json:"started"`
	// Nodes are being changed.
	Nodes []string `json:"nodes,omitempty"`
}

// localOperations returns the running operations of the local installation; none if the settings name another Temporal.
func localOperations(ctx context.Context, a *cli.App) ([]runningOperation, error) {
	if a.Config.Local == nil {
		return nil, nil
	}
	t, err := a.Temporal.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer t.Close()
	return runningOperations(ctx, t)
}

// runningOperations returns those of all clusters, sorted by name.
func runningOperations(ctx context.Context, t client.Client) ([]runningOperation, error) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	all, err := runs.ListRunning(ctx, t, api.AttrKind.GetName()+" IN ('lifecycle', 'node')")
	var out []runningOperation
	for _, e := range all {
		id := e.GetExecution().GetWorkflowId()
		own := runningOperation{Cluster: runs.ClusterOfID(id), Type: e.GetType().GetName(), Started: e.GetStartTime().AsTime()}
		i := slices.IndexFunc(out, func(o runningOperation) bool { return o.Cluster == own.Cluster })
		if i < 0 {
			out, i = append(out, own), len(out)
		}
		if id == cluster.LifecycleID(own.Cluster) {
			out[i].Type, out[i].Started = own.Type, own.Started
		} else {
			out[i].Nodes = slices.Sorted(slices.Values(append(out[i].Nodes, path.Base(id))))
		}
	}
	slices.SortFunc(out, func(a, b runningOperation) int { return strings.Compare(a.Cluster, b.Cluster) })
	return out, err
}

func printInterrupted(out io.Writer, all []runningOperation) {
	for _, o := range all {
		text := fmt.Sprintf("Interrupted: %s of cluster %s, running since %s", o.Type, o.Cluster, o.Started.Local().Format(time.DateTime))
		if len(o.Nodes) > 0 {
			text += "; " + strings.Join(o.Nodes, ", ") + " may stay cordoned"
		}
		fmt.Fprintln(out, phrase.Printable(text)+".")
	}
}
