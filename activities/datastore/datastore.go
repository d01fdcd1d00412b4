// Package datastore has the activities for the database of a cluster with kine.
package datastore

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Datastore claims databases, and connects control planes to them.
type Datastore struct {
	Store     activities.Store
	Databases *activities.DatabaseClients
	Machines  activities.Machines
	Kube      *activities.KubeClients
	Timing    wire.Timing
	// Now returns the time for records.
	Now func() time.Time
}

// DatabaseInput names a cluster and the references of its database.
type DatabaseInput struct {
	Ref  cluster.Ref  `json:"ref"`
	Kine cluster.Kine `json:"kine"`
	// Datastore is that of the spec. It may be empty for PostgreSQL, and for a cluster that is ready.
	Datastore string `json:"datastore,omitempty"`
}

// record stands in for the cluster's, which a rollback has closed before it drops the tables.
func (in DatabaseInput) record() cluster.Record {
	return cluster.Record{Ref: in.Ref, Spec: cluster.Spec{Datastore: in.Datastore, Kine: in.Kine}}
}

// onWanted calls one of two functions with what the references of the input name.
func (d *Datastore) onWanted(
	ctx context.Context, in DatabaseInput, server func(activities.Databases, context.Context, secrets.Database, cluster.Ref) error,
	bucket func(activities.OpenedReplica, context.Context) error,
) error {
	k, err := d.Databases.Wanted(ctx, in.record())
	if err == nil && !in.record().Spec.HasReplica() {
		return server(d.Databases, ctx, k.Database, in.Ref)
	}
	r, err := d.Databases.ReplicaOf(k, err)
	if err != nil {
		return err
	}
	return bucket(r, ctx)
}

// ProbeDatabase fails unless the cluster that is being created can use its database. It changes nothing. Errors, naming the field: those of
// the resolver and of ClaimDatabase.
func (d *Datastore) ProbeDatabase(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "checking the database")()
	_, err := d.Databases.CheckSpec(ctx, in.Ref.Name, in.record().Spec)
	if err == nil {
		return nil
	}
	p := activities.DatabaseProblem(err)
	return &fault.Error{Kind: fault.KindOf(err), Field: p.Field, Message: p.Field + ": " + p.Reason}
}

// ClaimDatabase creates the tables of a new cluster, with the row that names it, in its database or in the first generation of its replica.
// Safe to repeat. Errors: Invalid when the database refuses, or has another cluster's tables; Unavailable.
func (d *Datastore) ClaimDatabase(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "claiming the database")()
	return d.onWanted(ctx, in, activities.Databases.Claim, func(r activities.OpenedReplica, ctx context.Context) error {
		_, err := d.Databases.NewGeneration(ctx, in.Ref, r, "creation", func(n int) (none cluster.ReplicaState, _ error) { return none, r.Load(ctx, n, nil) })
		return err
	})
}

// KeepTables marks the tables of a cluster that becomes ready, so that no later run of its creation, such as a reset one, drops them. Safe to repeat.
func (d *Datastore) KeepTables(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "marking the tables")()
	return d.onWanted(ctx, in, activities.Databases.Keep, activities.OpenedReplica.Keep)
}

// DropTables drops the tables that a failed creation has claimed, and never those of another cluster. Safe to repeat.
func (d *Datastore) DropTables(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "dropping the tables")()
	return d.onWanted(ctx, in, activities.Databases.Drop, activities.OpenedReplica.Drop)
}
