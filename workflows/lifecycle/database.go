package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepDatabase = "claim the database"

// databaseAttempts limits the calls of a database before anything is created, so that a person soon learns that it does not answer.
const databaseAttempts = 3

func (p *provision) callDatabase(summary string) workflow.ActivityOptions {
	opts := p.Short(summary)
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	return opts
}

// claimDatabase writes the cluster's name into its database, before any machine exists.
func (p *provision) claimDatabase(ctx workflow.Context) error {
	p.claimed = true // also if the answer is lost
	err := runbook.Do(ctx, &p.Caller, p.callDatabase(stepDatabase), runbook.ADatastore.ClaimDatabase, datastore.DatabaseInput{Ref: p.Ref(), Kine: p.Spec.Kine})
	if kind := runbook.KindOf(err); kind == fault.Invalid || kind == fault.NotFound {
		p.claimed = false
	}
	return err
}

// dropTables frees the database after a rollback, so that the next creation can claim it. The cluster has never been ready.
func (p *provision) dropTables(ctx workflow.Context) {
	if !p.Spec.UsesKine() || !p.claimed && !p.resumed {
		return
	}
	p.attempt(ctx, "drop the tables of the database", func(ctx workflow.Context) error {
		return runbook.Do(ctx, &p.Caller, p.callDatabase("drop the tables"), runbook.ADatastore.DropTables, datastore.DatabaseInput{Ref: p.Ref(), Kine: p.Spec.Kine})
	})
}
