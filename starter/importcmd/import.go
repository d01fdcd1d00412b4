// Package importcmd has the command import, which takes over a cluster that runs.
package importcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/specs/importer"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/exportcmd"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/show"
)

// importOptions are the flags of ichor import.
type importOptions struct {
	talosconfig, context, folder, endpoint string
	nodes                                  []string
	detach                                 bool
}

// NewImport returns the command import.
func NewImport(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "import NAME | -f FILE",
		Short: "Take over a cluster that other tools created",
		Long: `import takes over a running Talos cluster, such as one from talosctl, talhelper or Terraform.
It changes no node and nothing in Kubernetes. It connects to every node, with a talosconfig
that has the role os:admin, and has two steps.

With NAME and --out it only reads the cluster, and writes a spec, a pool and patches into a
new or empty folder. Patches that may contain secrets are withheld, so the folder is fit for Git.

With -f it reads the cluster again, and refuses unless the spec gives each node exactly the
config that it runs. It then stores the cluster's keys and the withheld patches. A worker
connects to every node, takes a backup, and starts the node groups. After a failure or a
cancellation nothing is imported.

Exit codes: 3 if the spec is not valid; 4 if the cluster is refused; 6 if the talosconfig
gives no access, or the worker does not reach a node.

JSON of the first step: cluster, folder, nodes (name, group, role, address), withheld (for,
settings, sha256) and warnings. The second step ends with the result of ImportCluster.`,
		Example: `  ichor import home --talosconfig ~/.talos/config --out home
  ichor import -f home/cluster.yaml --talosconfig ~/.talos/config`,
		Args: cobra.MaximumNArgs(1),
	}
	var o importOptions
	file := cli.FileFlag(c)
	c.Flags().StringVar(&o.talosconfig, "talosconfig", "", "the cluster's talosconfig; default $TALOSCONFIG")
	c.Flags().StringVar(&o.context, "context", "", "the context of the talosconfig, instead of its current one")
	c.Flags().StringVar(&o.folder, "out", "", "the folder to write; it must be new or empty")
	c.Flags().StringSliceVar(&o.nodes, "nodes", nil, "IP addresses of nodes that do not answer at those that the cluster reports")
	c.Flags().StringVar(&o.endpoint, "endpoint", "", "a host whose port 6443 leads to the Kubernetes API, instead of the configured one")
	c.Flags().BoolVar(&o.detach, "detach", false, "start the operation and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		i := importSteps{
			Terminal: a.Terminal, importOptions: o, cfg: &a.Config, systems: a.Systems, temporal: a.Temporal, queue: a.Queue, runs: a.Runs, store: a.Store,
		}
		i.talosconfig = cmp.Or(o.talosconfig, a.Getenv("TALOSCONFIG"))
		switch describes := len(args) == 1; {
		case describes == (*file != ""):
			return cli.UsageError{Err: errors.New("give NAME and --out to describe a cluster, or -f FILE to import the described one")}
		case describes && (o.folder == "" || o.detach):
			return cli.UsageError{Err: errors.New("NAME needs --out, the folder to write, and takes no --detach")}
		case !describes && o.folder+o.endpoint != "":
			return cli.UsageError{Err: errors.New("--out and --endpoint are for the first step; -f takes the endpoint from the spec")}
		case describes:
			return i.describe(cmd.Context(), args[0])
		}
		return i.record(cmd.Context(), *file)
	}
	return c
}

// importSteps has the steps of ichor import.
type importSteps struct {
	*cli.Terminal
	importOptions
	cfg      *cli.Config
	systems  cli.Systems
	temporal *cli.Connection
	queue    *runs.TaskQueue
	runs     *cli.RunControl
	store    cli.StoreAccess
}

// request reads the talosconfig and the flags that say where the cluster is.
func (i importSteps) request() (importer.Request, error) {
	out := importer.Request{Context: i.context, Endpoint: i.endpoint}
	if i.talosconfig == "" {
		return out, cli.UsageError{Err: errors.New("--talosconfig is required: the file with the credentials of the cluster")}
	}
	body, err := os.ReadFile(i.talosconfig)
	if err != nil {
		return out, cli.UsageError{Err: fmt.Errorf("--talosconfig: %w", err)}
	}
	out.Talosconfig = secrets.NewValue(body)
	if len(i.nodes) > 0 {
		if out.Addresses, err = machinecmd.MachineAddresses(i.nodes...); err != nil {
			return out, cli.UsageError{Err: fmt.Errorf("--nodes: %w", err)}
		}
	}
	for _, p := range validate.Cluster((cluster.Cluster{Spec: cluster.Spec{Endpoint: cluster.Endpoint{Address: i.endpoint}}})) {
		if p.Field == "spec.endpoint.address" {
			return out, cli.UsageError{Err: fmt.Errorf("--endpoint %s", p.Reason)}
		}
	}
	return out, nil
}

func (i importSteps) read(ctx context.Context, req importer.Request) (importer.Cluster, error) {
	from := i.systems.Import
	if from == nil {
		from = importer.Network{}
	}
	c, err := importer.Read(ctx, from, req)
	if ctx.Err() != nil { // nodes would count as unreachable
		fmt.Fprintln(i.Err, "Interrupted; nothing was changed.")
		return c, report.InterruptedError{}
	}
	return c, err
}

// described is the answer of the first step.
type described struct {
	Cluster  string              `json:"cluster"`
	Folder   string              `json:"folder"`
	Nodes    []describedNode     `json:"nodes"`
	Withheld []importer.Withheld `json:"withheld,omitempty"`
	Warnings []plan.Refusal      `json:"warnings,omitempty"`
}

type describedNode struct {
	Name    string       `json:"name"`
	Group   string       `json:"group"`
	Role    cluster.Role `json:"role"`
	Address string       `json:"address"`
}

// describe is the first step. It checks the files that it has written as the second one will; they stay if that fails, since people can
// correct a network that was guessed.
func (i importSteps) describe(ctx context.Context, name string) error {
	folder := &exportcmd.ExportFolder{Path: i.folder}
	req, err := i.request()
	if err = cmp.Or(runs.ValidName(name), err); err != nil {
		return err
	}
	if entries, _ := os.ReadDir(i.folder); len(entries) > 0 { // other errors show when it is written
		return cli.UsageError{Err: errors.New("--out: the folder is not empty; give a new or empty one")}
	}
	c, err := i.read(ctx, req)
	if err != nil {
		return err
	}
	d, err := importer.Describe(name, c)
	if err != nil {
		return &report.RunError{Kind: report.KindOf(err), Message: err.Error()}
	}
	files := map[string]secrets.Value{}
	for path, body := range d.Files {
		files[path] = secrets.NewValue(body)
	}
	if err := folder.Write(files); err != nil {
		return err
	}
	i.SpecFile = filepath.Join(i.folder, importer.SpecFile)
	proven, err := importer.Written{Spec: d.Files[importer.SpecFile], Files: cli.HostFiles(i.folder)}.Prove(ctx, c)
	if err != nil {
		return err
	}
	out := described{Cluster: name, Folder: i.folder, Withheld: d.Withheld, Warnings: append(d.Warnings, cli.WarningsOf(proven.Loaded)...)}
	for _, n := range proven.Nodes {
		out.Nodes = append(out.Nodes, describedNode{n.Name, n.Record.Group, n.Role, n.Address})
	}
	if i.IsJSON() {
		return i.PrintJSON(out)
	}
	i.printDescribed(out)
	return nil
}

func (i importSteps) printDescribed(d described) {
	fmt.Fprintf(i.Out, "Described cluster %q with %s in %s. The spec gives each node the config that it runs.\n",
		d.Cluster, phrase.Count(len(d.Nodes), "node"), phrase.Printable(d.Folder))
	var withheld []plan.Refusal
	for _, w := range d.Withheld {
		line := plan.Refusal{Field: w.For, Reason: strings.Join(w.Settings, ", ")}
		if len(withheld) == 0 || withheld[len(withheld)-1] != line { // the patch that deletes a list comes with the one that sets it
			withheld = append(withheld, line)
		}
	}
	show.PrintRefusals(i.Out, "Withheld from the folder, since they may be secrets", withheld)
	show.PrintRefusals(i.Out, "Warnings", d.Warnings)
	fmt.Fprintf(i.Out, "\nRead the patches before you commit them. Stop the tool that has managed the cluster, and upgrade controllers such as tuppr.\n"+
		"Then run: %s\n", remedy.Import(i.SpecFile, i.talosconfig))
}
