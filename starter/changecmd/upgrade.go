package changecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewUpgrade returns the command upgrade.
func NewUpgrade(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "upgrade NAME",
		Short: "Upgrade Talos, Kubernetes or extensions, node by node",
		Long: `upgrade changes the Talos version, system extensions or Kubernetes version node by node,
after pre-flight checks of every node. Without flags it finishes an interrupted upgrade.

Exit codes, also with --dry-run: 3 if the request is invalid, 4 if the upgrade is refused.

Control a running upgrade with ichor pause, resume, approve, skip-node and cancel.

With -f it applies a whole spec, and asks before it deletes node groups, addons or control
planes, replaces machines for a setting, locks out this host with new adminCIDRs, or cancels a
blocked or waiting change with another spec. Unlike ichor apply, it keeps machines above max
and does not correct drift of the network, labels and taints.`,
		Example: `  ichor upgrade demo --talos v1.14.1 --kubernetes v1.37.0 --dry-run
  ichor upgrade demo --talos v1.14.1 --kubernetes v1.37.0 --max-unavailable 10% --canary --soak 30m
  ichor upgrade demo --extensions siderolabs/iscsi-tools,siderolabs/util-linux-tools
  ichor upgrade demo -f demo.yaml --strategy careful.yaml --window "sat,sun 22:00 6h"
  ichor upgrade demo`,
		Args: cobra.ExactArgs(1),
	}
	u, f := upgradeFlags{given: c.Flags().Changed}, c.Flags()
	f.StringVar(&u.talos, "talos", "", "target Talos version, such as v1.14.1")
	f.StringVar(&u.kubernetes, "kubernetes", "", "target Kubernetes version, such as v1.37.0")
	f.StringSliceVar(&u.extensions, "extensions", nil, "complete list of system extensions; others are removed")
	f.BoolVar(&u.noExtensions, "no-extensions", false, "remove all system extensions")
	f.StringVar(&u.schematic, "schematic", "", "Image Factory schematic, instead of --extensions")
	f.StringVarP(&u.file, "file", "f", "", "cluster spec, or - for standard input; other flags override it")
	f.BoolVar(&u.plan, "dry-run", false, "run the pre-flight checks and print the plan")
	u.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error { return u.upgrade(cmd.Context(), a, args[0]) }
	return c
}

// upgradeFlags are the flags of ichor upgrade.
type upgradeFlags struct {
	changeFlags
	talos, kubernetes, schematic, file string
	extensions                         []string
	noExtensions, plan                 bool
	given                              func(flag string) bool
}

// upgrade checks the request as far as that needs no Temporal, and then plans or runs it.
func (u *upgradeFlags) upgrade(ctx context.Context, a *cli.App, name string) (err error) {
	c := upgrading{&change{app: a, yes: u.yes, input: api.UpgradeInput{Cluster: name, PlanOnly: u.plan}}}
	if err := cmp.Or(runs.ValidName(name), u.fill(&c.input)); err != nil {
		return err
	}
	if c.file, err = u.load(ctx, a, name); err != nil {
		return err
	}
	if c.store, c.record, err = a.Store.OpenRecord(ctx, name); err != nil {
		return err
	}
	defer func() { _ = c.store.Close() }() // nothing is buffered
	a.Store.TellOwner(ctx, name, ops.AfterChange)
	spec := c.record.Spec
	if u.file != "" {
		spec = c.file.Cluster.Spec
		plancmd.PrintWithoutEffect(a.Err, c.record, c.file)
		show.PrintRefusals(a.Err, "Warnings", plancmd.ReviewSpec(c.file, c.record, catalog.TestedTalos()).Warnings)
	}
	show.PrintRefusals(a.Err, "Warnings", plancmd.TalosWarnings("--talos", c.input.TalosVersion, c.record, catalog.TestedTalos()))
	if err := cli.CheckRelease(a.Err, c.record, c.input.KubernetesVersion); err != nil {
		return err
	}
	strategy, err := u.Strategy(a, spec, func() cluster.Record { return c.record })
	if err != nil {
		return err
	}
	c.input.SetStrategy(strategy)
	a.SpecFile, a.IsStrategy = u.file, false
	if c.temporal, err = a.Temporal.Dial(ctx); err != nil {
		return err
	}
	defer c.temporal.Close()
	if err := a.Queue.RequireUpdatedWorkers(ctx, c.temporal); err != nil {
		return err
	}
	if u.file == "" {
		err = c.prepareFlags(ctx)
	} else {
		err = c.prepareFile(ctx)
	}
	if err != nil {
		return err
	}
	if u.plan {
		return planUpgrade(ctx, a, c.temporal, c.input)
	}
	title := name + ": " + plancmd.UpgradeSummary(c.input)
	err = c.run(ctx, operation{api.TypeRollingUpgrade, title, "", c.record.Spec.Cloud.Provider, cluster.PhaseUpgrading, c.input}, u.detach)
	if advice := plancmd.OutdatedSpecAdvice(c.record.Spec, c.input); err == nil && advice != "" && !a.IsJSON() {
		fmt.Fprintf(a.Out, "\n%s\n", phrase.Printable(advice))
	}
	return err
}

// fill sets the single fields that are to be changed.
func (u *upgradeFlags) fill(in *api.UpgradeInput) error {
	var wrong []string
	for _, f := range []struct{ flag, value string }{{"talos", u.talos}, {"kubernetes", u.kubernetes}, {"schematic", u.schematic}} {
		if u.given(f.flag) && f.value == "" {
			wrong = append(wrong, "--"+f.flag+" is empty")
		}
	}
	for _, e := range u.extensions {
		if strings.TrimSpace(e) == "" {
			wrong = append(wrong, "--extensions names an empty extension; to have none use --no-extensions")
			break
		}
	}
	images := 0
	for _, f := range []string{"extensions", "no-extensions", "schematic"} {
		if u.given(f) {
			images++
		}
	}
	if images > 1 {
		wrong = append(wrong, "give at most one of --extensions, --no-extensions and --schematic")
	}
	if u.file == "-" && u.StrategyFile == "-" {
		wrong = append(wrong, "only one of -f and --strategy can be standard input")
	}
	if u.plan && u.detach {
		wrong = append(wrong, "--dry-run cannot be combined with --detach")
	}
	if len(wrong) > 0 {
		return cli.UsageError{Err: errors.New(strings.Join(wrong, "; "))}
	}
	in.TalosVersion, in.KubernetesVersion, in.Schematic = versionOf(u.talos), versionOf(u.kubernetes), u.schematic
	switch {
	case u.noExtensions:
		in.Extensions = []string{}
	case len(u.extensions) > 0:
		in.Extensions = u.extensions
	}
	return nil
}

// versionOf adds the "v" that versions have in a spec.
func versionOf(s string) string {
	if s == "" || strings.HasPrefix(s, "v") {
		return s
	}
	return "v" + s
}

// load reads the spec of -f, if there is one. It must be that of the cluster.
func (u *upgradeFlags) load(ctx context.Context, a *cli.App, name string) (l cli.Loaded, err error) {
	if u.file == "" {
		return l, nil
	}
	data, err := a.OpenSpec(u.file)
	if err != nil {
		return l, err
	}
	reader := a.Store.SpecReader(cli.FilesOf(u.file))
	reader.Kubernetes = versionOf(u.kubernetes)
	if l, err = reader.Read(ctx, data); err == nil && l.Cluster.Metadata.Name != name {
		err = cli.UsageError{Err: fmt.Errorf("%s is the spec of cluster %q, not of %q", a.SpecName(), l.Cluster.Metadata.Name, name)}
	}
	return l, err
}

// upgrading is the planner of ichor upgrade.
type upgrading struct{ *change }

// prepareFlags completes the input of an upgrade without a file, which destroys and supersedes nothing. Another version of Kubernetes needs
// the recorded addons rendered for it.
func (c upgrading) prepareFlags(ctx context.Context) error {
	if !c.input.PlanOnly {
		if err := c.app.Queue.CheckUnlocked(ctx, c.temporal, c.input.Cluster); err != nil {
			return err
		}
	}
	kubernetes := c.input.KubernetesVersion
	if kubernetes == "" || len(c.record.Spec.Addons) == 0 {
		return nil
	}
	l, err := c.app.Store.SpecReader(nil).ForKubernetes(ctx, c.record, kubernetes)
	if err != nil {
		return fault.New(fault.Invalid, "check the addons for Kubernetes "+kubernetes, "%v; change them in the spec, and apply it with the new version", err)
	}
	published, err := cli.Publish(ctx, c.store, l)
	c.input.Addons = published.Spec.Addons
	return err
}

// prepareFile gets the consent to a file, and puts it into the input. A dry run needs no consent, and records no labels.
func (c upgrading) prepareFile(ctx context.Context) (err error) {
	var published cluster.Cluster
	if c.input.PlanOnly {
		published, err = cli.Publish(ctx, c.store, c.file)
	} else if _, err = c.agree(ctx, c); err == nil {
		published, err = c.publish(ctx)
	}
	c.input.Spec = &published.Spec
	return err
}

// plan returns what the file changes, with the versions of the flags. A worker has the last word on what the plan refuses, since it can read
// nodes that this host cannot.
func (c upgrading) plan(ctx context.Context) (plancmd.Plan, error) {
	if c.record.Phase != cluster.PhaseReady { // the worker says why it cannot be upgraded
		return plancmd.Plan{}, c.app.Queue.CheckUnlocked(ctx, c.temporal, c.input.Cluster)
	}
	p, err := plancmd.PlanUpgrade(ctx, c.app, c.temporal, c.store, c.record, c.file, c.input)
	if err == nil && p.Refusal() != nil && p.Supersedes == "" {
		if err = c.app.Queue.CheckUnlocked(ctx, c.temporal, p.Cluster); err == nil {
			err = plancmd.RefuseInvalid(ctx, c.app, c.temporal, c.file, c.input)
		}
	}
	return p, err
}

// review asks only for a plan that destroys something, and then shows its changes. Standard output is left to the run.
func (c upgrading) review(p plancmd.Plan) error {
	show.PrintRefusals(c.app.Err, "Warnings", p.Warnings)
	if c.yes || !p.Destroys() {
		return nil
	}
	plancmd.PrintChangedFields(c.app.Err, p.Changes)
	return c.app.Confirmed("upgrade cluster "+p.Cluster, p.Question(), p.Cluster)
}

// planUpgrade runs a workflow that only plans. If the upgrade would be refused, it prints the known
// part of the plan and returns an error.
func planUpgrade(ctx context.Context, a *cli.App, t client.Client, in api.UpgradeInput) error {
	r, err := plancmd.PlanCluster(ctx, a, t, in)
	if err != nil && len(r.Plan.Refusals)+len(r.Plan.Stages) == 0 {
		return err
	}
	if a.IsJSON() {
		if perr := a.PrintJSON(r); perr != nil {
			return perr
		}
	} else if perr := show.PrintUpgradePlan(a.Out, in.Cluster, r, err == nil); perr != nil {
		return perr
	}
	n := len(r.Plan.Refusals)
	switch {
	case n == 0:
		return err
	case err == nil:
		err = &report.RunError{Kind: fault.Unsafe}
	}
	return &report.RunError{Kind: report.KindOf(err), Message: fmt.Sprintf("cluster %q cannot be upgraded: %s; nothing was changed", in.Cluster,
		phrase.Count(n, "problem"))}
}
