package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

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
