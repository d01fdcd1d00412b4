// Package apply makes a cluster what its spec says: ApplyCluster creates it, or changes the one that exists.
package apply

import (
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// Steps before the run continues as a creation or as an upgrade.
const (
	stepFind   = "find the cluster"
	stepRevive = "start node groups that do not run"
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
	if err := a.Step(ctx, stepFind, a.find); err != nil {
		return out, err
	}
	if a.exists() {
		return a.change(ctx)
	}
	return a.create(ctx)
}

// application is a run of ApplyCluster until it knows what to do. The runbook that it follows then registers its own
// queries, signals and updates.
type application struct {
	runbook.Runbook
	in     api.ApplyInput
	record cluster.Record // empty if there is none
	// corrected names what was put right, since it had been changed without Ichor.
	corrected []string
	// warnings are about addons that could not be put right.
	warnings []plan.Refusal
}

// begin makes the run visible.
func (a *application) begin(ctx workflow.Context) error {
	a.Spec, a.Inbox = a.in.Spec, runbook.InboxOf(ctx)
	a.Progress = api.Progress{Cluster: cluster.Ref{Name: a.in.Metadata.Name}, Kind: api.TypeApplyCluster}
	a.Show = a.Details
	if a.in.Origin != nil {
		if err := workflow.UpsertMemo(ctx, map[string]any{api.MemoOrigin: a.in.Origin}); err != nil {
			return err
		}
	}
	return workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) { return a.CurrentProgress(), nil })
}

// find reads the record, and refuses what was reviewed for another one.
func (a *application) find(ctx workflow.Context) error {
	name := a.in.Metadata.Name
	rec, err := runbook.Call(ctx, &a.Caller, a.Short("read the record"), runbook.ARecords.GetRecord, activities.GetRecordInput{Name: name})
	if err != nil && runbook.KindOf(err) != fault.NotFound {
		return err
	}
	a.record = rec
	switch reviewed := a.in.From; {
	case rec.Phase == cluster.PhaseDeleting:
		return runbook.Fail(fault.Conflict, "cluster %q is half deleted; run: ichor delete %s", name, name)
	case reviewed != "" && reviewed != rec.SpecDigest && a.in.State == nil: // the run itself changes the record later
		return runbook.Fail(fault.Conflict, "the cluster has another spec than when the plan was made; make and review a new one")
	}
	return a.refuseOthers(ctx)
}

// exists reports whether there is a cluster to change. One whose creation has not finished is created further.
func (a *application) exists() bool {
	switch a.record.Phase {
	case "", cluster.PhaseCreating, cluster.PhaseFailed, cluster.PhaseDeleted:
		return false
	}
	return true // the upgrade refuses a phase that it does not know
}

func (a *application) create(ctx workflow.Context) (api.ApplyResult, error) {
	a.Inbox.TakeOnly(runbook.Signals...) // a creation cannot be paused
	a.Phase(ctx, cluster.PhaseCreating)
	made, err := lifecycle.ProvisionCluster(ctx, api.ProvisionInput{Cluster: a.in.Cluster, Source: a.source(ctx)})
	out := api.ApplyResult{Created: true, Endpoint: made.Endpoint, Machines: made.Nodes}
	out.Cluster, out.Message, out.Warnings = made.Cluster, made.Message, made.Warnings()
	return out, err
}

func (a *application) change(ctx workflow.Context) (api.ApplyResult, error) {
	rec := a.record
	a.Spec, a.Progress.Cluster, a.Progress.Endpoint = rec.Spec, rec.Ref, rec.Endpoint
	a.Phase(ctx, cluster.PhaseUpgrading)
	revived, err := a.revive(ctx)
	if err == nil {
		err = a.correctCloud(ctx)
	}
	if err != nil {
		a.Phase(ctx, cluster.PhaseReady)
		return api.ApplyResult{}, err
	}
	changed, err := upgrade.RollingUpgrade(ctx, a.upgradeInput())
	out := api.ApplyResult{UpgradeResult: changed, Endpoint: rec.Endpoint}
	if err == nil {
		err = a.correctNodes(ctx)
	}
	if err != nil {
		if done := strings.Join(a.corrected, ", "); done != "" {
			err = runbook.Failed("put right "+done+"; then", err)
		}
		return out, err
	}
	if len(revived) > 0 {
		out.Message += "; groups that did not run were started again: " + strings.Join(revived, ", ")
	}
	if same, err := a.isUnchanged(ctx, changed); err == nil { // otherwise the change is done all the same
		out.Unchanged = same
	}
	out.Warnings = append(out.Warnings, a.warnings...)
	a.reportCorrected(&out)
	return out, nil
}

// isUnchanged reports whether the whole run has changed nothing: every change is recorded, except those of nodes and
// of Talos' bootstrap manifests.
func (a *application) isUnchanged(ctx workflow.Context, r api.UpgradeResult) (bool, error) {
	if a.in.State != nil || r.Upgraded+len(r.Reduced)+len(r.Bootstrap.Created)+len(r.Bootstrap.Changed) > 0 {
		return false, nil
	}
	rec, err := runbook.Call(ctx, &a.Caller, a.Short("read the record"), runbook.ARecords.GetRecord, activities.GetRecordInput{Name: r.Cluster.Name})
	return rec.UpdatedAt.Equal(a.record.UpdatedAt), err
}

// upgradeInput is the upgrade to the whole spec.
func (a *application) upgradeInput() api.UpgradeInput {
	return api.UpgradeInput{
		Cluster: a.in.Metadata.Name, Strategy: plan.StrategyOf(a.in.Strategy, a.in.Spec), State: a.in.State, Apply: &a.in,
		Shrink: a.in.Shrink, ShrinkGroups: a.in.ShrinkGroups, Prune: a.in.Prune, RemoveAddons: a.in.RemoveAddons,
		UpgradeChange: activities.UpgradeChange{Spec: &a.in.Spec, RemoveGroups: a.in.RemoveGroups, From: a.in.From},
	}
}
