package drift

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// database compares the present values of the references of kine with those that control planes get.
func (c *check) database(ctx workflow.Context) (out part) {
	found, err := runbook.Call(ctx, &c.Caller, c.reading("compare the database with the record"), runbook.A.Datastore.CompareDatabase,
		datastore.CompareDatabaseInput{DatabaseInput: datastore.DatabaseInput{Ref: c.rec.Ref, Kine: c.rec.Spec.Kine}, OnlyRecord: true})
	if err != nil {
		return failed("the database", err)
	}
	for _, change := range found.Changes {
		out.found = append(out.found, driftplan.Difference{
			Where: change.Field, What: "its value has changed from " + change.From + " to " + change.To, Remedy: driftplan.RemedyApply, Blocks: true,
			Check: plan.CheckDatabase,
		})
	}
	if p := found.Problem; p != nil {
		out.unknown = []string{p.Field + ": " + p.Reason}
	}
	return out
}
