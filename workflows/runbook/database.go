package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/datastore"
)

// RequireDatabase fails while the Kubernetes API of a cluster with kine is down for its database.
func RequireDatabase(ctx workflow.Context, l *Runbook) error {
	if !l.Spec.HasDatabase() {
		return nil
	}
	return Do(ctx, &l.Caller, l.Short("check the database"), A.Datastore.RequireDatabase, datastore.RequireDatabaseInput{Ref: l.Ref()})
}
