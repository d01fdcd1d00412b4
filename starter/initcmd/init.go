// Package initcmd has the command init, which asks questions and writes a spec.
package initcmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewInit returns the command init.
func NewInit(a *cli.App) *cobra.Command {
	words := cli.CloudWordsOf(catalog.Clouds())
	c := &cobra.Command{
		Use:   "init NAME",
		Short: "Write the spec of a new cluster to NAME.yaml",
		Long: `init asks a few questions and writes a validated spec to NAME.yaml. It creates nothing in
the cloud and never overwrites a file. Run ichor up first, because init needs an Ichor
worker to list your account's zones, flavors and versions.

Every question has a flag. With --yes or without a terminal, omitted flags take their
defaults. You must still specify --cloud and, on ` + words.Regional + `, a region. With --cloud machines, init
reads your own machines instead, needs no worker, and also writes pool.yaml.

Where regions and networks differ between accounts, init reads them, too. It then asks for
a region or a public network only if there are several, and for an endpoint only if the
account cannot create load balancers. These questions have no defaults.

init ends with the checks of ichor doctor -f and ichor plan, and names the next command.

With the datastores kine and sqlite, the spec gets a reference to a URL, never the URL.

Where a cloud publishes them, init also shows the list prices of machines.

Of your own machines, the first become control planes and the others worker nodes. A disk
with data is overwritten only if you allow that when asked, or with --erase.`,
		Example: `  ichor init shop
  ichor init shop --yes --cloud aws --zone eu-central-1a --control-planes 3 --nodes 2 --admin-cidrs 203.0.113.7
  ichor init home --cloud machines --machines 192.168.1.11,192.168.1.12,192.168.1.13 --vip 192.168.1.10`,
		Args: cobra.ExactArgs(1),
	}
	addInitFlags(c.Flags())
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, w := cmd.Context(), &initWorker{app: a}
		defer w.close()
		yes, _ := cmd.Flags().GetBool("yes") // the flag exists
		s := newSetup(args[0], newInterview(cmd.Flags(), a.In, a.Err, a.IsInteractive() && !yes), w.ask, a.Getenv)
		a.SpecFile, s.hardware = s.file, a.Systems.ReadHardware
		if err := s.checkName(); err != nil {
			return err
		}
		provider, _ := s.given("cloud")
		if k, _ := catalog.Named(strings.ToLower(provider)); s.interactive && !k.Pool { // before a person has answered anything
			if err := w.connect(ctx); err != nil {
				return s.ended(ctx, err)
			}
		}
		result, err := s.run(ctx, a.Store.SpecReader(cli.HostFiles(".")))
		if err != nil {
			return err
		}
		a.Config.Local.WarnOfUnsaved(a.Err, s.spec)
		if a.IsJSON() {
			return a.PrintJSON(result)
		}
		result.print(a.Out)
		return nil
	}
	return c
}

func addInitFlags(f *pflag.FlagSet) {
	words := cli.CloudWordsOf(catalog.Clouds())
	f.String("cloud", "", "cloud provider: "+words.Names)
	f.String("credentials", "", "reference to the cloud credentials (default: "+words.Credentials+")")
	f.String(shareFlag, "", "yes: let the cluster's controllers hold the same cloud credentials as those of another cluster (default: no)")
	f.String("region", "", "region (default on "+words.Regional+": that of --zone, "+words.RegionVariables+"; elsewhere that of the credentials)")
	f.String("zone", "", "zone of the machines (default: the account's first zone)")
	f.String("public-network", "", "network of the public addresses, if the account has several")
	f.String("control-planes", "", "number of control planes: 1, 3 or 5 (default: 1; with three or more own machines, 3)")
	f.String("control-plane-flavor", "", "flavor of the control planes (default: the smallest suitable one)")
	f.String("nodes", "", "number of worker nodes (default: 1)")
	f.String("node-flavor", "", "flavor of the worker nodes (default: that of the control planes)")
	f.String("talos", "", "Talos version (default: the newest that has run on real nodes in Ichor's tests, or that your machines run)")
	f.String("kubernetes", "", "Kubernetes version (default: the newest that the chosen Talos supports)")
	f.StringSlice("admin-cidrs", nil,
		"addresses or ranges that may reach the Talos and Kubernetes APIs (default: this machine's public address, or its network with your machines)")
	f.String("ip-service", defaultIPService, "URL that returns this machine's public IPv4 address as text; queried unless you pass --admin-cidrs")
	f.StringSlice("addons", nil, "presets to install, see ichor addons list (default: none)")
	f.String("datastore", "",
		"where Kubernetes stores its objects: etcd, kine for your PostgreSQL database, or sqlite with your S3 bucket (default: etcd; with --kine-url, kine)")
	f.String("kine-url", "", "reference to the URL of that database or bucket, such as env:KINE_URL")
	f.String("kine-ca", "", "reference to the CA certificates of its server (default: none, which trusts public CAs)")
	f.String("kine-image", "", "the image ichor-kine in your registry, with a tag or digest")
	f.StringSlice("machines", nil, "IP addresses of your own machines in maintenance mode, control planes first")
	f.StringArray("disk", nil, "ADDRESS=DISK: the disk for Talos on a machine that has several; repeatable")
	f.StringArray("erase", nil, "ADDRESS=DISK: install Talos over the data on this disk; repeatable")
	f.String("cidr", "", "network of your machines (default: the one that they share)")
	f.String("vip", "", "unused address in that network, which the control planes share for the Kubernetes API")
	f.String("endpoint", "",
		"your own address or host name for the Kubernetes API, instead of --vip or a load balancer (default: with one own machine, its address)")
	f.String("open-endpoint", "", "accept: set allowWorld for an --endpoint that may be public, whose clients Ichor cannot restrict to --admin-cidrs")
	f.String("gateway", "", "router of your machines; makes their present addresses static (default: they keep DHCP)")
	f.StringSlice("nameservers", nil,
		"IP addresses of DNS servers; required with --gateway (default in a cloud that needs them: those of its public network, or else those of Talos)")
	f.BoolP("yes", "y", false, "ask nothing, and take the defaults")
}

// initWorker sends the requests of ichor init to a worker. It connects at the first one, so that usage errors need no Temporal.
type initWorker struct {
	app      *cli.App
	temporal client.Client
}

func (w *initWorker) connect(ctx context.Context) error {
	if w.temporal != nil {
		return nil
	}
	t, err := w.app.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	w.temporal = t
	if cfg := &w.app.Config; runs.IsIdle(ctx, t, cfg.TaskQueue) {
		return fault.New(fault.Unavailable, opOffer, "no worker is running on task queue %s; start one with: %s",
			cfg.TaskQueue, cfg.StartWorker("", cfg.TaskQueue))
	}
	return nil
}

func (w *initWorker) ask(ctx context.Context, in api.CheckAccountInput) (api.CheckAccountResult, error) {
	if err := w.connect(ctx); err != nil {
		return api.CheckAccountResult{}, err
	}
	if err := w.app.Config.Local.PassCredentialsAhead(ctx, w.app.Err, cli.SpecNeeds(in.Spec)); err != nil {
		return api.CheckAccountResult{}, err
	}
	answer, err := runs.RunAccountCheck(ctx, w.temporal, w.app.Config.TaskQueue, in)
	return answer.CheckAccountResult, err
}

func (w *initWorker) close() {
	if w.temporal != nil {
		w.temporal.Close()
	}
}

// initResult is the output of ichor init.
type initResult struct {
	File string `json:"file"`
	Name string `json:"name"`
	// PoolFile is the file of the pool, for people's own machines.
	PoolFile string `json:"poolFile,omitempty"`
	// MonthlyPrice is the list price of the machines alone; 0 if the cloud has not told that of each.
	MonthlyPrice float64        `json:"monthlyPrice,omitempty"`
	Currency     string         `json:"currency,omitempty"`
	Warnings     []plan.Refusal `json:"warnings,omitempty"`
	// Exists says that a cluster has this name, and Refused that ichor apply would not create one as things are.
	Exists  bool `json:"exists,omitempty"`
	Refused bool `json:"refused,omitempty"`
}

func (r initResult) print(out io.Writer) {
	fmt.Fprintf(out, "Wrote %s.\n", strings.TrimSuffix(r.File+" and "+r.PoolFile, " and "))
	if r.MonthlyPrice > 0 {
		fmt.Fprintf(out, "The machines cost about %.0f %s a month at list prices, without disks, addresses, the load balancer and traffic.\n",
			r.MonthlyPrice, r.Currency)
	}
	for _, w := range r.Warnings {
		fmt.Fprintf(out, "Warning: %s\n", phrase.Printable(input.Problem{Field: w.Field, Reason: w.Reason}.String()))
	}
	switch {
	case r.Exists:
		fmt.Fprintf(out, "See what the file would change with: %s\n", remedy.CompareSpec(r.File))
	case r.Refused:
		fmt.Fprintf(out, "The cluster cannot be created yet. Provide what is missing, then check again with: %s\n", remedy.CheckSpec(r.File))
	default:
		fmt.Fprintf(out, "Create the cluster with: %s\n", remedy.CreateCluster(r.File))
	}
}

// run asks the questions, validates the spec and writes its file.
func (s *setup) run(ctx context.Context, specs specfile.Reader) (initResult, error) {
	if err := s.questions(ctx); err != nil {
		return initResult{}, s.ended(ctx, err)
	}
	write := func(text []byte) error { return writeNewFile(s.file, text) }
	if s.pool != nil {
		specs.Files, write = unwrittenPool(s.pool.poolFile()), s.pool.write
	}
	result, err := checkAnswers(ctx, s, specs)
	if i := slices.IndexFunc(result.Warnings, func(w plan.Refusal) bool { return w.Field == cluster.ShareField }); err == nil && i >= 0 && s.asks(shareFlag) {
		if err = askSharing(ctx, s, result.Warnings[i].Reason); err == nil && s.spec.Cloud.ShareCredentials {
			result, err = checkAnswers(ctx, s, specs)
		}
	}
	if err == nil {
		err = write(s.render())
	}
	if err != nil && s.interactive {
		fmt.Fprintf(s.out, "\nTo try again with the same answers: %s\n", remedy.InitAgain(s.name, s.answers...))
	}
	return result, s.ended(ctx, err)
}

// checkAnswers reads and reviews the spec of the answers.
func checkAnswers(ctx context.Context, s *setup, specs specfile.Reader) (initResult, error) {
	l, err := specs.Read(ctx, s.render())
	if err != nil {
		return initResult{}, err
	}
	result := s.review(ctx, l, specs)
	return result, ctx.Err()
}

// ended returns the error of a run that has written nothing.
func (s *setup) ended(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(s.out, "\nInterrupted; no file was written.")
		return report.InterruptedError{}
	}
	return err
}

// review returns the warnings about a valid spec, and what would keep ichor apply from creating its cluster.
func (s *setup) review(ctx context.Context, l cli.Loaded, specs specfile.Reader) initResult {
	var rec cluster.Record
	if specs.Record != nil {
		if found, err := specs.Record(ctx, s.name); err == nil && found.Phase != cluster.PhaseDeleted {
			rec = found
		}
	}
	out := initResult{File: s.file, Name: s.name, Warnings: plancmd.ReviewSpec(l, rec, s.testedTalos).Warnings, Exists: rec.Phase != ""}
	if out.Exists {
		const reason = "a cluster with this name exists, and applying this file would change it"
		out.Warnings = append(out.Warnings, plan.Refusal{Field: "metadata.name", Reason: reason})
	}
	if s.pool != nil {
		s.pool.addUnfit(l, &out)
		s.pool.addUncheckedDatabase(&out)
	} else {
		s.reviewAccount(ctx, l.WithDigests().Spec, &out)
	}
	if s.interactive {
		fmt.Fprintln(s.out)
	}
	return out
}

// reviewAccount adds what the account lacks, and the price.
func (s *setup) reviewAccount(ctx context.Context, spec cluster.Spec, out *initResult) {
	r := plancmd.SpecReview{Warnings: out.Warnings}
	answer, err := s.worker(ctx, api.CheckAccountInput{Name: s.name, Spec: spec})
	r.AddAccount(spec, answer, err)
	out.Warnings, out.Refused = r.Warnings, !out.Exists && plancmd.MissingError(r.Lacks) != nil
	warn := func(field, reason string) {
		out.Warnings = append(out.Warnings, plan.Refusal{Field: field, Reason: reason})
	}
	if r.NotAsked != "" {
		warn("", "quotas and permissions were not checked: "+r.NotAsked)
	}
	for _, lack := range r.Lacks {
		warn(lack.Field, lack.Text())
	}
	planes, nodes := s.spec.ControlPlane, s.spec.NodeGroups[0]
	s.readPrices(ctx, planes.Flavor, nodes.Flavor)
	if a, b := s.prices[planes.Flavor], s.prices[nodes.Flavor]; a.Hourly > 0 && b.Hourly > 0 && a.Currency == b.Currency {
		out.MonthlyPrice, out.Currency = math.Round(100*(float64(planes.Replicas)*a.Monthly()+float64(nodes.Min)*b.Monthly()))/100, a.Currency
	}
}
