package lifecycle

import (
	"context"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepDatabase = "claim the database"

// databaseAttempts limits the calls of a database before anything is created, so that a person soon learns that it does not answer.
const databaseAttempts = 3

// newTables are those of a cluster with kine that is being created.
type newTables struct {
	book *runbook.Runbook
	// claimed says that this run or an earlier one may have created them.
	claimed bool
	// left ends the outcome of a rollback that could not drop them.
	left string
}

func (t *newTables) call(ctx workflow.Context, summary string, activity func(context.Context, datastore.DatabaseInput) error) error {
	opts := t.book.Short(summary)
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	return runbook.Do(ctx, &t.book.Caller, opts, activity, datastore.DatabaseInput{Ref: t.book.Ref(), Kine: t.book.Spec.Kine, Datastore: t.book.Spec.Datastore})
}

// claim writes the cluster's name into its database, before any machine exists. It reads first, so that a database which refuses or
// does not answer is known to have got nothing.
func (t *newTables) claim(ctx workflow.Context) error {
	if err := t.call(ctx, "check the database", runbook.A.Datastore.ProbeDatabase); err != nil {
		return err
	}
	t.claimed = true // also if the answer is lost
	return t.call(ctx, stepDatabase, runbook.A.Datastore.ClaimDatabase)
}

// keep protects the tables of a ready cluster from drop. A cluster that works does not fail for this.
func (t *newTables) keep(ctx workflow.Context) {
	if !t.claimed || !t.book.Spec.HasDatabase() {
		return
	}
	ctx, _ = workflow.NewDisconnectedContext(ctx) // the record says ready, so no later run would do it
	if err := t.call(ctx, "mark the tables", runbook.A.Datastore.KeepTables); err != nil {
		t.book.Note(ctx, "the tables of the database are not marked as those of a ready cluster: %s", runbook.MessageOf(err))
	}
}

// drop frees the database after a rollback, so that the next creation can claim it. The cluster has never been ready.
func (t *newTables) drop(ctx workflow.Context) {
	if !t.claimed || !t.book.Spec.HasDatabase() {
		return
	}
	switch err := t.call(ctx, "drop the tables", runbook.A.Datastore.DropTables); {
	case err == nil:
	case t.book.Spec.HasReplica():
		t.left = "; its replica may stay in the bucket (" + runbook.MessageOf(err) + "); delete the folder " + t.book.Ref().UID + " there"
	default:
		t.left = "; its tables may stay in the database (" + runbook.MessageOf(err) + "); before another cluster can use that, run there: " +
			string(remedy.DropTables(t.book.Ref().UID))
	}
}
