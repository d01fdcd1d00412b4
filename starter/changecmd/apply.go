// Package changecmd has the commands that create and change a cluster: apply, upgrade and provision.
package changecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// NewApply returns the command apply.
func NewApply(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create a cluster, or update it to match its spec",
		Long: `apply creates a cluster from a spec, or updates it node by node. It shows the plan and asks
for confirmation first. Running it again finishes an interrupted change and corrects drift.

Exit codes: 1 if the cluster does not match the spec afterwards; 3 if the cloud account
fails a check or an immutable field changed; 4 if another operation is running, --plan is
stale or pre-flight checks fail.

If a change from another spec is blocked or waiting, apply cancels it after the
confirmation, unless a Git source started it. If the plan has grown by then, apply asks
again, or refuses with --plan.

If only labels have changed, apply records them and starts no operation, also while
another one is running.

Without a terminal, correcting drift needs --yes only if the drift may be intentional, such
as a node with another version.

--prune never deletes Namespaces, CustomResourceDefinitions, PersistentVolumes, their
claims, objects that own a claim, or objects that another client manages.

JSON: the first line is the event "plan", the last one the event "result".`,
		Example: `  ichor apply -f demo.yaml
  ichor plan -f demo.yaml -o json > plan.json && ichor apply -f demo.yaml --plan plan.json
  ichor apply -f demo.yaml --yes --max-unavailable 10% --window "sat,sun 22:00 6h"`,
		Args: cobra.NoArgs,
	}
	file := cli.FileFlag(c)
	var u changeFlags
	c.Flags().BoolVar(&u.detach, "detach", false, "start the operation and return")
	c.Flags().BoolVarP(&u.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	planFile := c.Flags().String("plan", "", "apply a plan saved from ichor plan -o json, without confirmation")
	c.Flags().BoolVar(&u.reapply, "reapply", false, "apply all manifests, addons and Secrets again, overwriting changes in the cluster")
	prune := c.Flags().Bool("prune", false, "delete objects that were removed from the manifests")
	fingerprints := c.Flags().StringSlice("fingerprint", nil, "NAME=FINGERPRINT of a machine in the pool, as its console shows it; repeatable")
	u.AddStrategyFlags(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		a.StrategyWords = plancmd.TypedStrategy(cmd)
		return u.applyFile(cmd.Context(), a, *file, *planFile, *prune, *fingerprints)
	}
	return c
}

// applyFile plans the spec in a file, gets the confirmation and applies it.
func (u *changeFlags) applyFile(ctx context.Context, a *cli.App, file, planFile string, prune bool, fingerprints []string) error {
	l, err := a.LoadSpec(ctx, file)
	if err == nil {
		err = machinecmd.TrustFor(ctx, a.Store, l, fingerprints)
	}
	if err != nil {
		return err
	}
	in := api.UpgradeInput{Cluster: l.Cluster.Metadata.Name, Removals: api.Removals{Prune: prune}}
	strategy, err := u.Strategy(a, l.Cluster.Spec, a.Store.RecordReader(ctx, in.Cluster))
	if err != nil {
		return err
	}
	in.SetStrategy(strategy)
	a.SpecFile, a.IsStrategy = file, false
	var reviewed plancmd.Plan
	if planFile != "" {
		if reviewed, err = plancmd.ReadPlan(planFile); err != nil {
			return err
		}
		u.yes = true
	}
	st, err := a.Store.OpenStoreToWrite(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, err := recordToChange(ctx, a, st, &l)
	if err != nil {
		return err
	}
	if err := a.Config.Local.PassCredentialsToPlan(ctx, a.Err, cli.SpecNeeds(l.Cluster.Spec)); err != nil {
		return err
	}
	t, err := a.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := a.Queue.RequireUpdatedWorkers(ctx, t); err != nil {
		return err
	}
	if done, err := u.applyLabels(ctx, a, t, st, rec, l, reviewed, prune); done || err != nil {
		return err
	}
	if _, err := checkIdle(ctx, a.Runs, t, in.Cluster); err != nil {
		return err
	}
	p, err := agree(ctx, a, t, l, reviewed, u.yes, in.Prune)
	if err == nil && p.Supersedes != "" {
		rec, p, err = u.takeOver(ctx, a, t, st, rec, l, p, in.Prune, planFile != "")
	}
	if err == nil {
		err = u.secureStore(ctx, a, st, p)
	}
	if err == nil {
		err = a.Config.Local.PassCredentials(ctx, a.Err, cli.SpecNeeds(l.Cluster.Spec))
	}
	if err != nil {
		return err
	}
	in.Shrink, in.Prune = p.Removals.Has(preview.AboveMax), in.Prune && len(p.Removed) > 0
	u.configs = p.Configs
	in.From = rec.SpecDigest // the agreement is to a change of this record
	return u.applyCluster(ctx, a, t, st, rec, l, in)
}

// recordToChange returns the record of a spec's cluster, which is empty for a new one. It refuses a spec that the cluster cannot take now.
func recordToChange(ctx context.Context, a *cli.App, st *store.Store, l *cli.Loaded) (cluster.Record, error) {
	name := l.Cluster.Metadata.Name
	rec, _, err := st.Record(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return rec, err
	}
	a.Store.TellOwner(ctx, name, ops.AfterChange)
	if rec.Phase == cluster.PhaseReady || rec.TakesCorrection() {
		return rec, nil
	}
	return rec, refuseChange(ctx, a, st, l)
}

// secureStore orders the mirror that a confirmed plan names. Before a creation, it asks a person for what the store still lacks to outlive its machine.
func (u *changeFlags) secureStore(ctx context.Context, a *cli.App, st *store.Store, p plancmd.Plan) error {
	if err := p.OrderMirror(ctx, st); err != nil || p.Exists != "" || u.yes {
		return err
	}
	return cli.PrepareForLoss(ctx, a, st)
}

// takeOver ends the run that a confirmed plan supersedes, and returns the record and the plan after that. All questions come before the
// cancellation, and again only if the plan has grown.
func (u *changeFlags) takeOver(
	ctx context.Context, a *cli.App, t client.Client, st *store.Store, rec cluster.Record, l cli.Loaded, confirmed plancmd.Plan, prune, isReviewed bool,
) (cluster.Record, plancmd.Plan, error) {
	if _, err := u.consent(a, rec, &l); err != nil {
		return rec, confirmed, err
	}
	if err := supersede(ctx, a.Runs, t, confirmed); err != nil {
		return rec, confirmed, err
	}
	rec, _, err := st.Record(ctx, confirmed.Cluster)
	if err != nil {
		return rec, confirmed, err
	}
	p, err := planToApply(ctx, a, t, l)
	switch {
	case err != nil:
	case p.Running != nil:
		err = a.Queue.Locked(ctx, t, p.Cluster, p.Running.RunID)
	case p.Refusal() == nil && !p.Exceeds(confirmed):
		u.yes = true
	case isReviewed:
		err = fault.New(fault.Conflict, "apply the plan for cluster "+p.Cluster, plancmd.StalePlan)
	default:
		fmt.Fprintln(a.Err, "The earlier run has ended, and the plan has changed.")
		err = confirmPlan(a.Terminal, p, u.yes, prune)
	}
	if err != nil {
		err = fmt.Errorf("run %s has ended, and the spec is not applied: %w", confirmed.Supersedes, err)
	}
	return rec, p, err
}

// planToApply returns what a spec creates, changes and puts right. It fails if that is not known, or if a run is in the way.
func planToApply(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded) (plancmd.Plan, error) {
	p, err := plancmd.PlanSpec(ctx, a, l, plancmd.Via{Connected: t})
	switch {
	case err != nil:
		return p, err
	case p.Unread != nil:
		return p, fmt.Errorf("%w; nothing was changed, run the command again", p.Unread)
	case !p.ChangesReadyCluster():
		return p, nil
	case p.Running != nil && p.Supersedes == "":
		return p, a.Queue.Locked(ctx, t, p.Cluster, p.Running.RunID)
	}
	if err = p.CompareCluster(ctx, a, t); err == nil && (len(p.Rendered) > 0 || p.Wanted.Spec.Cloud.HasPool() && p.ReplacesMachines()) {
		// For its dry run, and for the free machines of a pool. Without a dry run the plan says that it has rendered.
		_, _ = p.PlanByWorker(ctx, a, t, l, upgradeplan.StrategyOverride{})
	}
	return p, err
}

// agree shows what a spec creates or changes, and asks whether to do it. It returns an error if that is
// not possible or not wanted, or if it is not the reviewed plan. Without a digest there is no such plan.
func agree(ctx context.Context, a *cli.App, t client.Client, l cli.Loaded, reviewed plancmd.Plan, yes, prune bool) (plancmd.Plan, error) {
	p, err := planToApply(ctx, a, t, l)
	if err == nil && reviewed.PlanDigest != "" {
		err = p.RefuseStale(reviewed)
	}
	if err != nil {
		return p, err
	}
	return p, confirmPlan(a.Terminal, p, yes, prune)
}

// confirmPlan shows a plan, and asks if it has effects.
func confirmPlan(ui *cli.Terminal, p plancmd.Plan, yes, prune bool) (err error) {
	if ui.IsJSON() {
		err = json.NewEncoder(ui.Out).Encode(map[string]any{"event": "plan", "plan": p})
	} else {
		err = p.PrintContent(ui.Out)
	}
	if err != nil {
		return err
	}
	// The machines of a creation that continues already count against the quotas.
	lacks := slices.DeleteFunc(slices.Clone(p.Lacks), func(l cloud.AccountProblem) bool {
		return p.Exists != "" && l.Field != cluster.KineURLField && l.Field != cluster.KineCAField
	})
	if err := cmp.Or(plancmd.MissingError(lacks), p.Refusal()); err != nil {
		return err
	}
	ends := p.Supersedes != "" || prune && len(p.Removed) > 0
	switch {
	case yes || len(p.Create)+len(p.Addons) == 0 && !p.HasEffects() && !ends && !plancmd.AsksForDrift(p.Drift, ui.IsInteractive()):
		return nil
	case len(p.Create) > 0:
		return ui.Confirmed("apply "+ui.SpecName(), fmt.Sprintf("This creates cluster %q.", p.Cluster), p.Cluster)
	}
	question := fmt.Sprintf("This changes cluster %q.", p.Cluster)
	if p.Supersedes != "" {
		question += " It cancels the running " + p.Running.Type + "."
	}
	if p.ReplacesMachines() {
		question += " It replaces machines: " + driftplan.ReplacementLoss(catalog.Of(p.Wanted.Spec.Cloud).Resets) + "."
	}
	if len(p.InPlace) > 0 {
		question += " The pool has no free machine, so " + plancmd.ReinstalledText + "."
	}
	return ui.Confirmed("apply "+ui.SpecName(), question, p.Cluster)
}
