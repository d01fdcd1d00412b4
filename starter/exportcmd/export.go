// Package exportcmd has the command export, which writes a cluster into a folder and can release it.
package exportcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// exportTTL is that of the credentials which talosctl generates.
const exportTTL = 365 * 24 * time.Hour

// exportOptions are the flags of ichor export.
type exportOptions struct {
	out           string
	ttl           time.Duration
	unmanage, yes bool
}

// exportResult is the answer of ichor export.
type exportResult struct {
	Cluster cluster.Ref    `json:"cluster"`
	Folder  string         `json:"folder,omitempty"`
	Nodes   []exportedNode `json:"nodes,omitempty"`
	// Unknown is what could not be confirmed, with the reasons.
	Unknown []string           `json:"unknown,omitempty"`
	Release *api.ReleaseResult `json:"release,omitempty"`
}

// NewExport returns the command export.
func NewExport(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "export NAME",
		Short: "Write the files to manage a cluster without Ichor",
		Long: `export writes what talosctl, kubectl and helm need to manage a cluster into a new or empty
folder: the secrets, each node's machine config, patches, credentials, manifests, charts and
a README.md with the commands. The files contain the cluster's keys, and have mode 0600.

It changes nothing, and needs only the store. Without Temporal, workers or some nodes it
lists what it could not confirm. It is refused while an operation runs, and while a rotation
is unfinished.

--unmanage then makes Ichor stop managing the cluster: scaling, repair, backups and syncs end.
Nothing is deleted, and the cluster can still be exported. It needs Temporal and a worker, and
is safe to repeat. Without --out it writes no files.

JSON: cluster, folder, nodes (name, group, role, address, private, cloudID, config) and unknown.
config is "confirmed" if the node runs the recorded config, "differs" if it runs another,
and "unknown" if the two could not be compared. With --unmanage, this is the result of
the last event, and release has the result of the workflow ReleaseCluster.`,
		Args: cobra.ExactArgs(1),
	}
	var o exportOptions
	c.Flags().StringVar(&o.out, "out", "", "the folder to write; it must be new or empty")
	c.Flags().DurationVar(&o.ttl, "ttl", exportTTL, "how long the exported credentials are valid")
	c.Flags().BoolVar(&o.unmanage, "unmanage", false, "then stop managing the cluster, and delete nothing")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case o.out == "" && o.unmanage:
			return releaseCluster(cmd.Context(), a, args[0], nil, o)
		case o.out == "":
			return cli.UsageError{Err: errors.New("--out is required: the folder to write")}
		case o.ttl <= 0:
			return cli.UsageError{Err: errors.New("--ttl must be positive")}
		}
		folder := &ExportFolder{Path: o.out}
		if err := folder.checkEmpty(); err != nil {
			return err
		}
		if o.unmanage {
			return releaseCluster(cmd.Context(), a, args[0], folder, o)
		}
		result, err := exportCluster(cmd.Context(), a, args[0], folder, o.ttl)
		if err != nil {
			return err
		}
		return printExport(a, result)
	}
	return c
}

// exportCluster reads a cluster and writes its files. They go from the store and the nodes to the folder, and never through Temporal.
func exportCluster(ctx context.Context, a *cli.App, name string, folder *ExportFolder, ttl time.Duration) (exportResult, error) {
	st, rec, err := a.Store.OpenAnyRecord(ctx, name)
	if err != nil {
		return exportResult{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if err := exportable(rec); err != nil {
		return exportResult{}, err
	}
	e := &clusterExport{st: st, rec: rec, via: a.Systems}
	if err := findExportedNodes(ctx, a, e); err != nil {
		return exportResult{}, err
	}
	files, err := e.files(ctx, ttl)
	if ctx.Err() != nil { // nodes would count as unreachable
		fmt.Fprintln(a.Err, "Interrupted; nothing was written.")
		return exportResult{}, report.InterruptedError{}
	}
	if err == nil {
		err = e.checkUnchanged(ctx)
	}
	if err == nil {
		entry := audit.Entry{Action: cli.ActionExport, Cluster: name, Detail: "all keys, and credentials for " + ttl.String()}
		err = a.Store.Trail.Do(ctx, entry, func() error { return folder.Write(files) })
	}
	return exportResult{Cluster: rec.Ref, Folder: folder.Path, Nodes: e.nodes, Unknown: e.unknown}, err
}

func printExport(a *cli.App, r exportResult) error {
	if a.IsJSON() {
		return a.PrintJSON(r)
	}
	fmt.Fprintf(a.Out, "Exported cluster %q with %s to %s. Keep the folder secret, and read its %s first.\n",
		r.Cluster.Name, phrase.Count(len(r.Nodes), "node"), phrase.Printable(r.Folder), exportPageFile)
	if len(r.Unknown) > 0 {
		fmt.Fprintln(a.Out, "\nNot confirmed:")
	}
	for _, u := range r.Unknown {
		fmt.Fprintf(a.Out, "  %s\n", phrase.Printable(u))
	}
	return nil
}
