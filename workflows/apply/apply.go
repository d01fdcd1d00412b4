// Package apply makes a cluster what its spec says. phases.go has the order of a change; ApplyCluster, RollingUpgrade and
// PlanCluster are the entries to it. Package upgrade does the work on nodes, and package lifecycle creates a cluster.
package apply

import (
	"cmp"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps before the run continues as a creation or as an upgrade.
const (
	stepFind          = "find the cluster"
	stepMissingGroups = "start node groups that do not run"
)

// ApplyCluster creates the cluster of a spec, or changes it to what the spec says. It runs under
// cluster.LifecycleID, the lock of the cluster. The record decides what it does, so that it continues what an
// earlier run has left, whatever started that run.
func ApplyCluster(ctx workflow.Context, in api.ApplyInput) (api.ApplyResult, error) {
	var out api.ApplyResult
	if in.Problem != "" {
		return out, runbook.Fail(fault.Invalid, "the input is not a cluster spec: %s", in.Problem)
	}
	if in.APIVersion != cluster.APIVersion || in.Kind != cluster.Kind || in.Metadata.Name == "" {
		return out, runbook.Fail(fault.Invalid, "the input is not a cluster spec: it needs apiVersion %s, kind %s and metadata.name", cluster.APIVersion,
			cluster.Kind)
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Metadata.Name), api.TypeApplyCluster); err != nil {
		return out, err
	}
	a := &application{in: in}
	if err := a.begin(ctx); err != nil {
		return out, err
	}
	asked := upgradeInput(in)
	c := newChange(ctx, asked, func(ctx workflow.Context, state *api.UpgradeState) error {
		in.State, in.Strategy = state, asked.Strategy
		return workflow.NewContinueAsNewError(ctx, api.TypeApplyCluster, in)
	})
	c.planner.driftOnly = in.DriftOnly
	all := order(a, c)
	err := all.run(ctx, &a.Runbook, finding)
	if err == nil && !a.isMissing(ctx) {
		a.result, err = a.change(ctx, c, all)
	}
	if err == nil {
		err = all.run(ctx, &a.Runbook, comparing)
	}
	c.flush(ctx, err)
	return a.result, err
}

// application has the phases that only ApplyCluster runs. A creation or a change registers its own queries, signals and
// updates when it begins.
type application struct {
	runbook.Runbook
	in     api.ApplyInput
	record cluster.Record // empty if there is none
	result api.ApplyResult
	// revived names the groups that were started again.
	revived []string
	// corrected names what was put right, since it had been changed without Ichor.
	corrected []string
	// warnings are about the failedAddons that could not be put right.
	failedAddons []string
	warnings     []plan.Refusal
	// lacksAPI says that the Kubernetes API is down for its database, so that no machine can join.
	lacksAPI bool
	// waitedForMin says that groups have had their time to grow after the change.
	waitedForMin bool
	// unreachable is api.UpgradeState.Unreachable of the change.
	unreachable []string
}

// begin makes the run visible.
func (a *application) begin(ctx workflow.Context) error {
	a.Spec, a.Inbox = a.in.Spec, runbook.InboxOf(ctx)
	a.Progress = api.Progress{Cluster: cluster.Ref{Name: a.in.Metadata.Name}, Kind: api.TypeApplyCluster}
	a.ShowWaits(ctx)
	if a.in.Origin != nil {
		if err := workflow.UpsertMemo(ctx, map[string]any{api.MemoOrigin: a.in.Origin}); err != nil {
			return err
		}
	}
	return workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) { return a.CurrentProgress(), nil })
}

// enableRepair ends the wait of repair for an apply. No record of runbook.Release2 has that, so it needs no version gate.
func (a *application) enableRepair(ctx workflow.Context) error {
	if !a.record.Temporal.RepairOff {
		return nil
	}
	_, err := runbook.Call(ctx, &a.Caller, a.Short("enable repair"), runbook.A.Records.UpdateRecord, activities.RecordChange{Ref: a.record.Ref, RepairOn: true})
	return err
}

// isMissing reports whether there is no cluster to change. One whose creation has not finished is created further.
func (a *application) isMissing(workflow.Context) bool {
	switch a.record.Phase {
	case "", cluster.PhaseCreating, cluster.PhaseFailed, cluster.PhaseDeleted:
		return true
	}
	return false // the planner refuses a phase that it does not know
}

func (a *application) create(ctx workflow.Context) error {
	a.Inbox.TakeOnly(runbook.Signals...) // a creation cannot be paused
	a.Phase(ctx, cluster.PhaseCreating)
	made, corrected, err := lifecycle.ProvisionBeforeChange(ctx, api.ProvisionInput{Cluster: a.in.Cluster, Source: a.source(ctx)})
	if corrected && err == nil { // the next run finds a ready cluster
		return cmp.Or(ctx.Err(), workflow.NewContinueAsNewError(ctx, api.TypeApplyCluster, a.in))
	}
	a.result = api.ApplyResult{Created: true, Endpoint: made.Endpoint, Machines: made.Nodes}
	a.result.Cluster, a.result.Message, a.result.Warnings = made.Cluster, made.Message, made.Warnings()
	a.result.FailedAddons, a.result.Missing = made.FailedAddons(), made.Missing
	a.waitedForMin = len(made.Missing) > 0
	return err
}

// change runs the sections for a cluster that exists.
func (a *application) change(ctx workflow.Context, c *change, all phases) (api.ApplyResult, error) {
	rec := a.record
	a.Spec, a.Progress.Cluster, a.Progress.Endpoint = rec.Spec, rec.Ref, rec.Endpoint
	a.Phase(ctx, cluster.PhaseUpgrading)
	if err := all.run(ctx, &a.Runbook, correcting); err != nil {
		a.Phase(ctx, cluster.PhaseReady)
		return api.ApplyResult{}, err
	}
	changed, err := c.run(ctx, all)
	a.unreachable = c.State.Unreachable
	out := api.ApplyResult{UpgradeResult: changed, Endpoint: rec.Endpoint}
	if err == nil {
		err = all.run(ctx, &a.Runbook, restoring)
	}
	if err != nil {
		if done := strings.Join(a.corrected, ", "); done != "" {
			err = runbook.Failed("corrected "+done+"; then", err)
		}
		return out, err
	}
	if len(a.revived) > 0 {
		out.Message += "; groups that did not run were started again: " + strings.Join(a.revived, ", ")
	}
	if same, err := a.isUnchanged(ctx, changed); err == nil { // otherwise the change is done all the same
		out.Unchanged = same
	}
	out.Warnings, out.FailedAddons = append(out.Warnings, a.warnings...), append(out.FailedAddons, a.failedAddons...)
	a.reportCorrected(&out)
	return out, nil
}

// isUnchanged reports whether the whole run has changed nothing: every change is recorded, except those of nodes and
// of Talos' bootstrap manifests.
func (a *application) isUnchanged(ctx workflow.Context, r api.UpgradeResult) (bool, error) {
	if a.in.State != nil || r.Upgraded+len(r.Reconnected)+len(r.Reduced)+len(r.Bootstrap.Created)+len(r.Bootstrap.Changed) > 0 {
		return false, nil
	}
	rec, err := runbook.Call(ctx, &a.Caller, a.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: r.Cluster.Name})
	return rec.UpdatedAt.Equal(a.record.UpdatedAt), err
}

// upgradeInput is the upgrade to the whole spec.
func upgradeInput(in api.ApplyInput) *api.UpgradeInput {
	return &api.UpgradeInput{
		Cluster: in.Metadata.Name, Strategy: in.Strategy, StrategyMerge: in.StrategyMerge, Removals: in.Removals, State: in.State,
		UpgradeChange: wire.UpgradeChange{Spec: &in.Spec, RemoveGroups: in.RemoveGroups, From: in.From},
	}
}
