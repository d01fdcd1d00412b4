package starter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/plan/driftplan"
	"github.com/ichor-project/ichor/internal/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func newApply(a *app) *cobra.Command {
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
	file := fileFlag(c)
	var u changeFlags
	c.Flags().BoolVar(&u.detach, "detach", false, "start the operation and return")
	c.Flags().BoolVarP(&u.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	planFile := c.Flags().String("plan", "", "apply a plan saved from ichor plan -o json, without confirmation")
	c.Flags().BoolVar(&u.reapply, "reapply", false, "apply all manifests, addons and Secrets again, overwriting changes in the cluster")
	olderFlag(c, "restore", "reapply")
	prune := c.Flags().Bool("prune", false, "delete objects that were removed from the manifests")
	fingerprints := c.Flags().StringSlice("fingerprint", nil, "NAME=FINGERPRINT of a machine in the pool, as its console shows it; repeatable")
	u.strategyFlags.add(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		a.strategyWords = typedStrategy(cmd)
		return u.applyFile(cmd.Context(), a, *file, *planFile, *prune, *fingerprints)
	}
	return c
}

// applyFile plans the spec in a file, gets the confirmation and applies it.
func (u *changeFlags) applyFile(ctx context.Context, a *app, file, planFile string, prune bool, fingerprints []string) error {
	l, err := a.loadSpec(ctx, file)
	if err == nil {
		err = trustFor(ctx, a.store, l, fingerprints)
	}
	if err != nil {
		return err
	}
	in := api.UpgradeInput{Cluster: l.Cluster.Metadata.Name, Removals: api.Removals{Prune: prune}}
	strategy, err := u.strategy(a, l.Cluster.Spec, a.store.recordReader(ctx, in.Cluster))
	if err != nil {
		return err
	}
	in.SetStrategy(strategy)
	a.specFile, a.isStrategy = file, false
	var reviewed planAnswer
	if planFile != "" {
		if reviewed, err = readPlan(planFile); err != nil {
			return err
		}
		u.yes = true
	}
	st, err := a.store.openStoreToWrite(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, _, err := st.Record(ctx, in.Cluster)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	a.store.tellOwner(ctx, in.Cluster, ops.AfterChange)
	if rec.Phase != cluster.PhaseReady {
		if err := refuseChange(ctx, a, st, &l); err != nil {
			return err
		}
	}
	if err := a.cfg.local.passCredentials(ctx, a.err, st, l.Cluster.Spec); err != nil {
		return err
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	if done, err := u.applyLabels(ctx, a, t, st, rec, l, reviewed, prune); done || err != nil {
		return err
	}
	if _, err := checkIdle(ctx, a.runs, t, in.Cluster); err != nil {
		return err
	}
	p, err := agree(ctx, a, t, l, reviewed, u.yes, in.Prune)
	if err == nil && p.Supersedes != "" {
		rec, p, err = u.takeOver(ctx, a, t, st, rec, l, p, in.Prune, planFile != "")
	}
	if err != nil {
		return err
	}
	in.Shrink, in.Prune = p.Removals.Has(preview.AboveMax), in.Prune && len(p.Removed) > 0 // older workers refuse these fields
	u.configs = p.Configs
	return u.apply(ctx, a, t, st, rec, l, in)
}

// apply starts what the workers have for a spec. Without any worker it starts ApplyCluster, which waits for one.
func (u *changeFlags) apply(ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l loaded, in api.UpgradeInput) error {
	older, err := a.queue.WorkersLack(ctx, t, api.TypeApplyCluster)
	switch {
	case err != nil:
		return err
	case older:
		return u.applyByOlder(ctx, a, t, st, rec, &l, in)
	}
	in.From = rec.SpecDigest // the agreement is to a change of this record; earlier workers refuse the field
	return u.applyCluster(ctx, a, t, st, rec, l, in)
}

// applyByOlder starts the workflows that workers without ApplyCluster have.
func (u *changeFlags) applyByOlder(ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l *loaded, in api.UpgradeInput) error {
	switch {
	case rec.Phase != cluster.PhaseReady:
		return createCluster(ctx, a, t, st, *l, u.detach)
	case u.reapply:
		return &report.RunError{Kind: fault.Conflict, Message: "--reapply needs newer workers; nothing was changed"}
	}
	return u.start(ctx, a, t, st, rec, l, in)
}

// takeOver ends the run that a confirmed plan supersedes, and returns the record and the plan after that. All questions come before the
// cancellation, and again only if the plan has grown.
func (u *changeFlags) takeOver(
	ctx context.Context, a *app, t client.Client, st *store.Store, rec cluster.Record, l loaded, confirmed planAnswer, prune, isReviewed bool,
) (cluster.Record, planAnswer, error) {
	if _, err := u.consent(a, rec, &l); err != nil {
		return rec, confirmed, err
	}
	if err := supersede(ctx, a.runs, t, confirmed); err != nil {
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
		err = a.queue.Locked(ctx, t, p.Cluster, p.Running.RunID)
	case p.refusal() == nil && !p.exceeds(confirmed):
		u.yes = true
	case isReviewed:
		err = fault.New(fault.Conflict, "apply the plan for cluster "+p.Cluster, stalePlan)
	default:
		fmt.Fprintln(a.err, "The earlier run has ended, and the plan has changed.")
		err = confirmPlan(a.terminal, p, u.yes, prune)
	}
	if err != nil {
		err = fmt.Errorf("run %s has ended, and the spec is not applied: %w", confirmed.Supersedes, err)
	}
	return rec, p, err
}

// planToApply returns what a spec creates, changes and puts right. It fails if that is not known, or if a run is in the way.
func planToApply(ctx context.Context, a *app, t client.Client, l loaded) (planAnswer, error) {
	p, err := planSpec(ctx, a, l, planTemporal{connected: t})
	switch {
	case err != nil:
		return p, err
	case p.unread != nil:
		return p, fmt.Errorf("%w; nothing was changed, run the command again", p.unread)
	case !p.changesReadyCluster():
		return p, nil
	case p.Running != nil && p.Supersedes == "":
		return p, a.queue.Locked(ctx, t, p.Cluster, p.Running.RunID)
	}
	if err = p.compareCluster(ctx, a, t); err == nil && (len(p.Rendered) > 0 || p.wanted.Spec.Cloud.HasPool() && p.replacesMachines()) {
		// For its dry run, and for the free machines of a pool. Without a dry run the plan says that it has rendered.
		_, _ = p.planByWorker(ctx, a, t, l, upgradeplan.StrategyOverride{})
	}
	return p, err
}

// agree shows what a spec creates or changes, and asks whether to do it. It returns an error if that is
// not possible or not wanted, or if it is not the reviewed plan. Without a digest there is no such plan.
func agree(ctx context.Context, a *app, t client.Client, l loaded, reviewed planAnswer, yes, prune bool) (planAnswer, error) {
	p, err := planToApply(ctx, a, t, l)
	if err == nil && reviewed.PlanDigest != "" {
		err = p.refuseStale(reviewed)
	}
	if err != nil {
		return p, err
	}
	return p, confirmPlan(a.terminal, p, yes, prune)
}

// confirmPlan shows a plan, and asks if it has effects.
func confirmPlan(ui *terminal, p planAnswer, yes, prune bool) (err error) {
	if ui.isJSON() {
		err = json.NewEncoder(ui.out).Encode(map[string]any{"event": "plan", "plan": p})
	} else {
		err = p.printContent(ui.out)
	}
	if err != nil {
		return err
	}
	// The machines of a creation that continues already count against the quotas.
	lacks := slices.DeleteFunc(slices.Clone(p.Lacks), func(l cloud.AccountProblem) bool {
		return p.Exists != "" && l.Field != cluster.KineURLField && l.Field != cluster.KineCAField
	})
	if err := cmp.Or(missingError(lacks), p.refusal()); err != nil {
		return err
	}
	ends := p.Supersedes != "" || prune && len(p.Removed) > 0
	switch {
	case yes || len(p.Create)+len(p.Addons) == 0 && !p.HasEffects() && !ends && !asksForDrift(p.Drift, ui.isInteractive()):
		return nil
	case len(p.Create) > 0:
		return ui.confirmed("apply "+ui.specName(), fmt.Sprintf("This creates cluster %q.", p.Cluster), p.Cluster)
	}
	question := fmt.Sprintf("This changes cluster %q.", p.Cluster)
	if p.Supersedes != "" {
		question += " It cancels the running " + p.Running.Type + "."
	}
	if p.replacesMachines() {
		question += " It replaces machines: " + driftplan.ReplacementLoss(catalog.Of(p.wanted.Spec.Cloud).Resets) + "."
	}
	if len(p.InPlace) > 0 {
		question += " The pool has no free machine, so " + reinstalledText + "."
	}
	return ui.confirmed("apply "+ui.specName(), question, p.Cluster)
}
