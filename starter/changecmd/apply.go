// Package changecmd has the commands that create and change a cluster: apply, upgrade and provision.
package changecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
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
	var u applyFlags
	u.add(c)
	c.Flags().StringVar(&u.planFile, "plan", "", "apply a plan saved from ichor plan -o json, without confirmation")
	c.Flags().BoolVar(&u.reapply, "reapply", false, "apply all manifests, addons and Secrets again, overwriting changes in the cluster")
	c.Flags().BoolVar(&u.prune, "prune", false, "delete objects that were removed from the manifests")
	c.Flags().StringSliceVar(&u.fingerprints, "fingerprint", nil, "NAME=FINGERPRINT of a machine in the pool, as its console shows it; repeatable")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		a.StrategyWords = plancmd.TypedStrategy(cmd)
		return u.applyFile(cmd.Context(), a, *file)
	}
	return c
}

// changeFlags are the flags that ichor apply and ichor upgrade share.
type changeFlags struct {
	detach, yes bool
	plancmd.StrategyFlags
}

func (u *changeFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&u.detach, "detach", false, "start the operation and return")
	c.Flags().BoolVarP(&u.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	u.AddStrategyFlags(c)
}

// applyFlags are the flags of ichor apply.
type applyFlags struct {
	changeFlags
	planFile       string
	reapply, prune bool
	fingerprints   []string
}

// applyFile plans the spec in a file, gets the confirmation and applies it.
func (u *applyFlags) applyFile(ctx context.Context, a *cli.App, file string) (err error) {
	c := applying{&change{app: a, yes: u.yes || u.planFile != ""}}
	if c.file, err = a.LoadSpec(ctx, file); err == nil {
		err = machinecmd.TrustFor(ctx, a.Store, c.file, u.fingerprints)
	}
	if err != nil {
		return err
	}
	c.input = api.UpgradeInput{Cluster: c.file.Cluster.Metadata.Name, Removals: api.Removals{Prune: u.prune}}
	strategy, err := u.Strategy(a, c.file.Cluster.Spec, a.Store.RecordReader(ctx, c.input.Cluster))
	if err != nil {
		return err
	}
	c.input.SetStrategy(strategy)
	a.SpecFile, a.IsStrategy = file, false
	if u.planFile != "" {
		if c.reviewed, err = plancmd.ReadPlan(u.planFile); err != nil {
			return err
		}
	}
	if c.store, err = a.Store.OpenStoreToWrite(ctx); err != nil {
		return err
	}
	defer func() { _ = c.store.Close() }() // nothing is buffered
	if c.record, err = recordToChange(ctx, a, c.store, &c.file); err != nil {
		return err
	}
	needs := cli.SpecNeeds(c.file.Cluster.Spec)
	if err := a.Config.Local.PassCredentialsToPlan(ctx, a.Err, needs); err != nil {
		return err
	}
	if c.temporal, err = a.Temporal.Dial(ctx); err != nil {
		return err
	}
	defer c.temporal.Close()
	if err := a.Queue.RequireUpdatedWorkers(ctx, c.temporal); err != nil {
		return err
	}
	if !u.reapply {
		if done, err := c.applyLabels(ctx); done || err != nil {
			return err
		}
	}
	p, err := c.agree(ctx, c)
	if err == nil {
		err = c.secureStore(ctx, p)
	}
	if err == nil {
		err = a.Config.Local.PassCredentials(ctx, a.Err, needs)
	}
	if err != nil {
		return err
	}
	return c.start(ctx, p, u.reapply, u.detach)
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

// applying is the planner of ichor apply.
type applying struct{ *change }

// plan returns what the spec creates, changes and corrects.
func (c applying) plan(ctx context.Context) (plancmd.Plan, error) {
	p, err := plancmd.PlanSpec(ctx, c.app, c.file, plancmd.Via{Connected: c.temporal})
	if err != nil || p.Unread != nil || !p.ChangesReadyCluster() || p.Running != nil && p.Supersedes == "" {
		return p, err
	}
	if err = p.CompareCluster(ctx, c.app, c.temporal); err == nil && (len(p.Rendered) > 0 || p.Wanted.Spec.Cloud.HasPool() && p.ReplacesMachines()) {
		// For its dry run, and for the free machines of a pool. Without a dry run the plan says that it has rendered.
		_, _ = p.PlanByWorker(ctx, c.app, c.temporal, c.file, api.UpgradeInput{Cluster: p.Cluster})
	}
	return p, err
}

// review shows a plan, and asks if it has effects.
func (c applying) review(p plancmd.Plan) (err error) {
	ui := c.app.Terminal
	if ui.IsJSON() {
		err = json.NewEncoder(ui.Out).Encode(map[string]any{"event": "plan", "plan": p})
	} else {
		err = p.PrintContent(ui.Out)
	}
	// The machines of a creation that continues already count against the quotas.
	lacks := slices.DeleteFunc(slices.Clone(p.Lacks), func(l cloud.AccountProblem) bool {
		return p.Exists != "" && l.Field != cluster.KineURLField && l.Field != cluster.KineCAField
	})
	if err := cmp.Or(err, plancmd.MissingError(lacks), p.Refusal()); err != nil {
		return err
	}
	ends := p.Supersedes != "" || c.input.Prune && len(p.Removed) > 0
	if c.yes || len(p.Create)+len(p.Addons) == 0 && !p.HasEffects() && !ends && !plancmd.AsksForDrift(p.Drift, ui.IsInteractive()) {
		return nil
	}
	return ui.Confirmed("apply "+ui.SpecName(), p.Question(), p.Cluster)
}

// secureStore orders the mirror that a confirmed plan names. Before a creation, it asks a person for what the store still lacks to outlive its machine.
func (c applying) secureStore(ctx context.Context, p plancmd.Plan) error {
	if err := p.OrderMirror(ctx, c.store); err != nil || p.Exists != "" || c.yes {
		return err
	}
	return cli.PrepareForLoss(ctx, c.app, c.store)
}

// start runs ApplyCluster for a confirmed plan.
func (c applying) start(ctx context.Context, p plancmd.Plan, reapply, detach bool) error {
	spec, err := c.publish(ctx)
	if err != nil {
		return err
	}
	in := api.ApplyInput{
		Cluster: spec, Strategy: c.input.Strategy, StrategyMerge: c.input.StrategyMerge, RemoveGroups: c.input.RemoveGroups, Removals: c.input.Removals,
		From: c.input.From, Restore: reapply,
	}
	in.Shrink, in.Prune = p.Removals.Has(preview.AboveMax), in.Prune && len(p.Removed) > 0
	phase := cluster.PhaseCreating
	if c.record.Phase == cluster.PhaseReady {
		phase = cluster.PhaseUpgrading
	}
	err = c.run(ctx, operation{api.TypeApplyCluster, summary(spec), Details(spec), spec.Spec.Cloud.Provider, phase, in}, detach)
	if err == nil && !detach && !c.app.IsJSON() {
		plancmd.PrintChangedConfigs(c.app.Out, p.Configs)
	}
	return err
}
