package apply

import (
	"maps"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// find reads the record, and refuses what was reviewed for another one.
func (a *application) find(ctx workflow.Context) error {
	name := a.in.Metadata.Name
	rec, err := runbook.Call(ctx, &a.Caller, a.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: name})
	if err != nil && runbook.KindOf(err) != fault.NotFound {
		return err
	}
	a.record = rec
	switch reviewed := a.in.From; {
	case rec.Phase == cluster.PhaseDeleting:
		return runbook.Fail(fault.Conflict, "cluster %q is partially deleted; run: %s", name, remedy.FinishDeletion(name))
	case reviewed != "" && reviewed != rec.SpecDigest && a.in.State == nil: // the run itself changes the record later
		return runbook.Fail(fault.Conflict, "the cluster's spec has changed since the plan was made; make and review a new plan")
	}
	if err := a.refuseOthers(ctx); err != nil {
		return err
	}
	return a.relabel(ctx)
}

// source is the name of the source that has started the run; empty if a person has, whatever the input says.
func (a *application) source(ctx workflow.Context) string {
	if a.in.Origin == nil || workflow.GetInfo(ctx).ParentWorkflowExecution == nil {
		return ""
	}
	return a.in.Origin.Source
}

// refuseOthers keeps a source from a cluster that was created or adopted after the source had decided.
func (a *application) refuseOthers(ctx workflow.Context) error {
	rec, source := a.record, a.source(ctx)
	if source == "" || a.in.State != nil || rec.Ref.UID == "" || rec.Phase == cluster.PhaseDeleted || rec.Owner.Source == source {
		return nil
	}
	return runbook.Fail(fault.Conflict, "cluster %q does not belong to %s; nothing was changed", rec.Ref.Name, cluster.Owner{Source: source})
}

// relabel records the labels of an input that people have given to Temporal, once and before anything waits. Commands and sources record
// labels themselves and pass none, so an input without labels removes none.
func (a *application) relabel(ctx workflow.Context) error {
	rec, labels := a.record, a.in.Metadata.Labels
	if len(labels) == 0 || a.in.State != nil || rec.Ref.UID == "" || !rec.Phase.Managed() || sameLabels(rec.Labels, labels) {
		return nil
	}
	_, err := runbook.Call(ctx, &a.Caller, a.Short("record the labels"), runbook.A.Records.UpdateRecord, activities.RecordChange{Ref: rec.Ref, Labels: labels})
	return err
}

//workflowcheck:ignore The result does not depend on the order.
func sameLabels(a, b map[string]string) bool { return maps.Equal(a, b) }
