package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyCluster starts ApplyCluster, after it has asked for the necessary consent, and shows it until it ends.
func (u *changeFlags) applyCluster(
	ctx context.Context, a *cli.App, t client.Client, st *store.Store, rec cluster.Record, l cli.Loaded, change api.UpgradeInput,
) error {
	var err error
	in := api.ApplyInput{Strategy: change.Strategy, From: change.From, Removals: api.Removals{Shrink: change.Shrink, Prune: change.Prune}, Restore: u.reapply}
	in.StrategyMerge, in.Lose = change.StrategyMerge, change.Lose
	phase := cluster.PhaseCreating
	if rec.Phase == cluster.PhaseReady {
		phase = cluster.PhaseUpgrading
	}
	if rec.Phase == cluster.PhaseReady || rec.TakesCorrection() {
		if in.RemoveGroups, err = u.consent(a, rec, &l); err != nil {
			return err
		}
		in.RemoveAddons = preview.RemovalsOf(rec, l.Cluster.Spec, nil).Names(preview.Addon) // the plan has listed their objects
	}
	if in.Cluster, err = cli.Publish(ctx, st, l); err != nil {
		return err
	}
	if err := passLabels(ctx, a, st, &in.Metadata); err != nil {
		return err
	}
	name := in.Metadata.Name
	run, err := a.Runs.Start(ctx, t, name, api.TypeApplyCluster, summary(in.Cluster), Details(in.Cluster), []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(phase)), api.AttrCloud.ValueSet(in.Spec.Cloud.Provider),
	}, in)
	if err != nil {
		return err
	}
	if u.detach {
		return a.Started(name, run.GetRunID())
	}
	err = FollowApply(ctx, a, a.Runs.Over(t), name, run.GetRunID())
	if err == nil && !a.IsJSON() {
		plancmd.PrintChangedConfigs(a.Out, u.configs)
	}
	if report.KindOf(err) == fault.Invalid { // documents may be missing where the workers look
		err = a.Store.WithWorkerStore(ctx, t, st.Location(), err)
	}
	return err
}

// FollowApply shows a run of ApplyCluster until it ends.
func FollowApply(ctx context.Context, a *cli.App, via ops.API, name, runID string) error {
	var r api.ApplyResult
	if err := a.Runs.FollowChange(ctx, via, ops.Run{Cluster: name, Type: api.TypeApplyCluster, RunID: runID}, &r); err != nil {
		return err
	}
	return cmp.Or(printApplied(a, name, r), MissingNodesError(name, r.Missing), AddonsError(name, r.FailedAddons), unmetError(name, r),
		show.TerminatingError(r.UpgradeResult))
}

// printApplied prints the result of ApplyCluster, and what its comparison has found.
func printApplied(a *cli.App, name string, r api.ApplyResult) (err error) {
	switch {
	case a.IsJSON():
		return a.PrintResult(r)
	case r.Created:
		err = PrintProvisioned(a.Terminal, name, api.ProvisionResult{Cluster: r.Cluster, Endpoint: r.Endpoint, Nodes: r.Machines, Message: r.Message},
			r.Warnings)
	default:
		err = printUpgraded(a, r.UpgradeResult)
	}
	return cmp.Or(err, show.PrintDriftFound(a.Out, ops.Drift{Differences: r.Differences, Unknown: r.Unknown}))
}

// unmetError is the error of a run after which the cluster was not seen to be as its spec says.
func unmetError(name string, r api.ApplyResult) error {
	if r.IsMet() {
		return nil
	}
	return report.FailRun("", "the run has ended, but cluster %q could not be verified against its spec: %s; to compare again: %s",
		name, show.FoundText(len(driftplan.Unmet(r.Differences)), len(r.Unknown)), remedy.Drift(name))
}

// OriginText says where a spec comes from, as far as that is known.
func OriginText(o api.SpecOrigin) string {
	text := strings.Join(phrase.NonEmpty(o.Path, o.Repository), " of ")
	if o.Commit != "" {
		text += fmt.Sprintf(" at %.12s", o.Commit)
	}
	if o.Author != "" {
		text += " by " + o.Author
	}
	if o.Source != "" {
		text += ", source " + o.Source
	}
	return strings.Trim(text, " ,")
}

// AddonsError is the error of a run in which addons have failed; nil if none has.
func AddonsError(name string, failed []string) error {
	if len(failed) == 0 {
		return nil
	}
	return &report.RunError{Message: fmt.Sprintf("%s of cluster %q failed: %s; fix the cause, then run: %s", phrase.Count(len(failed), "addon"), name,
		phrase.SomeNames(failed), remedy.ContinueApply(remedy.File))}
}
