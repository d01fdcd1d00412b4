package changecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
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

With -f it applies a whole spec, and asks before it deletes node groups, replaces machines
for a patch, locks out this host with new adminCIDRs, or cancels a blocked or waiting change
with another spec. Unlike ichor apply, it keeps machines above max and does not correct drift
of the network, labels and taints.`,
		Example: `  ichor upgrade demo --talos v1.14.1 --kubernetes v1.37.0 --dry-run
  ichor upgrade demo --talos v1.14.1 --kubernetes v1.37.0 --max-unavailable 10% --canary --soak 30m
  ichor upgrade demo --extensions siderolabs/iscsi-tools,siderolabs/util-linux-tools
  ichor upgrade demo -f demo.yaml --strategy careful.yaml --window "sat,sun 22:00 6h"
  ichor upgrade demo`,
		Args: cobra.ExactArgs(1),
	}
	var u changeFlags
	u.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := runs.ValidName(name); err != nil {
			return err
		}
		in := api.UpgradeInput{Cluster: name, PlanOnly: u.plan}
		if err := u.change(&in); err != nil {
			return err
		}
		l, err := u.load(ctx, a, name)
		if err != nil {
			return err
		}
		st, rec, err := a.Store.OpenRecord(ctx, name)
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		a.Store.TellOwner(ctx, name, ops.AfterChange)
		spec := rec.Spec
		if l != nil {
			spec = l.Cluster.Spec
			plancmd.PrintWithoutEffect(a.Err, rec, *l)
			show.PrintRefusals(a.Err, "Warnings", plancmd.ReviewSpec(*l, rec, catalog.TestedTalos()).Warnings)
		}
		show.PrintRefusals(a.Err, "Warnings", plancmd.TalosWarnings("--talos", in.TalosVersion, rec, catalog.TestedTalos()))
		if err := cli.CheckRelease(a.Err, rec, in.KubernetesVersion); err != nil {
			return err
		}
		strategy, err := u.Strategy(a, spec, func() cluster.Record { return rec })
		if err != nil {
			return err
		}
		in.SetStrategy(strategy)
		t, err := a.Temporal.Dial(ctx)
		if err != nil {
			return err
		}
		defer t.Close()
		if err := cmp.Or(a.Queue.RequireUpdatedWorkers(ctx, t), u.checkLock(ctx, a, t, name)); err != nil {
			return err
		}
		if err := u.consentPatches(ctx, a, t, st, rec, l, in.TalosVersion); err != nil {
			return err
		}
		return u.start(ctx, a, t, st, rec, l, in)
	}
	return c
}

// checkLock returns an error for a run that is in the way. A file may supersede an idle one.
func (u *changeFlags) checkLock(ctx context.Context, a *cli.App, t client.Client, name string) (err error) {
	switch {
	case u.plan:
	case u.file == "":
		err = a.Queue.CheckUnlocked(ctx, t, name)
	default:
		_, err = checkIdle(ctx, a.Runs, t, name)
	}
	return err
}

// start asks for the necessary consent, then starts an upgrade, or only plans it, and shows it until it ends.
func (u *changeFlags) start(ctx context.Context, a *cli.App, t client.Client, st *store.Store, rec cluster.Record, l *cli.Loaded, in api.UpgradeInput) error {
	var err error
	if l == nil && in.KubernetesVersion != "" && len(rec.Spec.Addons) > 0 {
		if in.Addons, err = addonsFor(ctx, a.Store, st, rec, in.KubernetesVersion); err != nil {
			return err
		}
	}
	if in.RemoveGroups, err = u.consent(a, rec, l); err != nil {
		return err
	}
	if in.RemoveAddons, err = u.consentAddons(a, rec, l); err != nil {
		return err
	}
	if err := u.publish(ctx, st, l, &in); err != nil {
		return err
	}
	if u.plan {
		return planUpgrade(ctx, a, t, in)
	}
	if l != nil {
		if err := u.supersedeByFile(ctx, a, t, l.Cluster, in); err != nil {
			return err
		}
		if err := passLabels(ctx, a, st, &l.Cluster.Metadata); err != nil {
			return err
		}
	}
	run, err := startUpgrade(ctx, a, t, rec, in)
	if err != nil {
		return err
	}
	if u.detach {
		err = a.Started(in.Cluster, run.GetRunID())
	} else {
		err = FollowUpgrade(ctx, a, a.Runs.Over(t), in.Cluster, run.GetRunID())
	}
	if advice := plancmd.OutdatedSpecAdvice(rec.Spec, in); err == nil && advice != "" && !a.IsJSON() {
		fmt.Fprintf(a.Out, "\n%s\n", phrase.Printable(advice))
	}
	return err
}

// changeFlags are the flags of ichor apply and ichor upgrade.
type changeFlags struct {
	talos, kubernetes, schematic, file string
	extensions                         []string
	noExtensions, plan, detach, yes    bool
	reapply                            bool               // of ichor apply
	configs                            []live.GroupConfig // what the plan of ichor apply changes in machine configs
	given                              func(flag string) bool
	plancmd.StrategyFlags
}

func (u *changeFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&u.talos, "talos", "", "target Talos version, such as v1.14.1")
	f.StringVar(&u.kubernetes, "kubernetes", "", "target Kubernetes version, such as v1.37.0")
	f.StringSliceVar(&u.extensions, "extensions", nil, "complete list of system extensions; others are removed")
	f.BoolVar(&u.noExtensions, "no-extensions", false, "remove all system extensions")
	f.StringVar(&u.schematic, "schematic", "", "Image Factory schematic, instead of --extensions")
	f.StringVarP(&u.file, "file", "f", "", "cluster spec, or - for standard input; other flags override it")
	f.BoolVar(&u.plan, "dry-run", false, "run the pre-flight checks and print the plan")
	f.BoolVar(&u.detach, "detach", false, "start the operation and return")
	f.BoolVarP(&u.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	u.AddStrategyFlags(c)
	u.given = f.Changed
}

// change fills in the single fields that are to be changed.
func (u *changeFlags) change(in *api.UpgradeInput) error {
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

// load reads the spec of -f, which must be that of the cluster.
func (u *changeFlags) load(ctx context.Context, a *cli.App, name string) (*cli.Loaded, error) {
	if u.file == "" {
		return nil, nil
	}
	data, err := a.OpenSpec(u.file)
	if err != nil {
		return nil, err
	}
	reader := a.Store.SpecReader(cli.FilesOf(u.file))
	reader.Kubernetes = versionOf(u.kubernetes)
	l, err := reader.Read(ctx, data)
	if err != nil {
		return nil, err
	}
	if have := l.Cluster.Metadata.Name; have != name {
		return nil, cli.UsageError{Err: fmt.Errorf("%s is the spec of cluster %q, not of %q", a.SpecName(), have, name)}
	}
	return &l, nil
}

// consent names the node groups that the spec of -f lacks, after a person has confirmed their
// deletion, and new adminCIDRs that lock out this host. A plan changes nothing and needs no
// consent.
func (u *changeFlags) consent(a *cli.App, rec cluster.Record, l *cli.Loaded) ([]string, error) {
	if l == nil || u.plan {
		return nil, nil
	}
	if len(rec.ControlPlanes) > 0 && !u.yes {
		if from := (talos.Machines{}).CallsFrom(rec.ControlPlanes[0].Address); plan.LocksOut(from, rec.Spec, l.Cluster.Spec) {
			text := fmt.Sprintf("In the given spec no range of network.adminCIDRs contains %s, this host's address: kubectl and talosctl will not reach "+
				"cluster %q from here.", from, rec.Ref.Name)
			if err := a.Confirmed("change administrators", text, rec.Ref.Name); err != nil {
				return nil, err
			}
		}
	}
	gone := preview.RemovalsOf(rec, l.Cluster.Spec, nil).GroupsToConfirm()
	for _, name := range gone {
		if u.yes {
			break
		}
		text := fmt.Sprintf("The spec no longer has the node group %q of cluster %q: its nodes will be drained and its machines deleted.", name, rec.Ref.Name)
		if err := a.Confirmed("remove node group "+name, text, name); err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// publish puts the spec of -f into the input, with references for documents.
func (u *changeFlags) publish(ctx context.Context, st *store.Store, l *cli.Loaded, in *api.UpgradeInput) error {
	if l == nil {
		return nil
	}
	published, err := cli.Publish(ctx, st, *l)
	if err != nil {
		return err
	}
	in.Spec = &published.Spec
	return nil
}

func startUpgrade(ctx context.Context, a *cli.App, t client.Client, rec cluster.Record, in api.UpgradeInput) (client.WorkflowRun, error) {
	attributes := []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(cluster.PhaseUpgrading)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
	}
	return a.Runs.Start(ctx, t, in.Cluster, api.TypeRollingUpgrade, in.Cluster+": "+plancmd.UpgradeSummary(in), "", attributes, in)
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

// FollowUpgrade shows an upgrade until it ends.
func FollowUpgrade(ctx context.Context, a *cli.App, via ops.API, name, runID string) error {
	var r api.UpgradeResult
	if err := a.Runs.FollowChange(ctx, via, ops.Run{Cluster: name, Type: api.TypeRollingUpgrade, RunID: runID}, &r); err != nil {
		return err
	}
	return cmp.Or(printUpgraded(a, r), AddonsError(name, r.FailedAddons), show.TerminatingError(r))
}

// printUpgraded prints the result of an upgrade.
func printUpgraded(a *cli.App, r api.UpgradeResult) error {
	if a.IsJSON() {
		return a.PrintResult(r)
	}
	fmt.Fprintln(a.Out)
	show.PrintMessage(a.Out, r.Message)
	if r.To != (plan.Versions{}) {
		fmt.Fprintf(a.Out, "  runs:    %s\n", show.VersionsText(r.To))
	}
	show.PrintBootstrap(a.Out, r)
	for _, w := range r.Warnings {
		fmt.Fprintf(a.Out, "  warning: %s\n", phrase.Printable(w.Field+": "+w.Reason))
	}
	fmt.Fprintf(a.Out, "  compare: %s\n", remedy.Drift(r.Cluster.Name))
	return nil
}

// addonsFor returns the recorded addons of a cluster for another version of Kubernetes, with their charts in the store.
func addonsFor(ctx context.Context, a cli.StoreAccess, st *store.Store, rec cluster.Record, kubernetes string) ([]cluster.Addon, error) {
	l, err := a.SpecReader(nil).ForKubernetes(ctx, rec, kubernetes)
	if err != nil {
		return nil, fault.New(fault.Invalid, "check the addons for Kubernetes "+kubernetes,
			"%v; change them in the spec, and apply it with the new version", err)
	}
	published, err := cli.Publish(ctx, st, l)
	return published.Spec.Addons, err
}

// consentAddons names the addons that the spec of -f lacks, after a person has confirmed their removal.
func (u *changeFlags) consentAddons(a *cli.App, rec cluster.Record, l *cli.Loaded) ([]string, error) {
	if l == nil || u.plan {
		return nil, nil
	}
	gone := preview.RemovalsOf(rec, l.Cluster.Spec, nil).Names(preview.Addon)
	for _, name := range gone {
		if u.yes {
			break
		}
		text := fmt.Sprintf("The spec no longer has the addon %q of cluster %q: its Helm release will be uninstalled.", name, rec.Ref.Name)
		if err := a.Confirmed("remove addon "+name, text, name); err != nil {
			return nil, err
		}
	}
	return gone, nil
}
