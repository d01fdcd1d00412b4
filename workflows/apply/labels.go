package apply

import (
	"maps"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/workflows/runbook"
)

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
