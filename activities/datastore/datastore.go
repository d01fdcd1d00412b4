// Package datastore has the activities for the PostgreSQL database of a cluster with kine.
package datastore

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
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
}

// ProbeDatabase fails unless the cluster that is being created can use its database. It changes nothing. Errors, naming the field: those of
// the resolver and of ClaimDatabase.
func (d *Datastore) ProbeDatabase(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "checking the database")()
	_, err := d.Databases.CheckSpec(ctx, in.Ref.Name, in.Kine, 0)
	if err == nil {
		return nil
	}
	p := activities.DatabaseProblem(err)
	return &fault.Error{Kind: fault.KindOf(err), Field: p.Field, Message: p.Field + ": " + p.Reason}
}

// ClaimDatabase creates the tables of a new cluster, with the row that names it. Safe to repeat. Errors: Invalid when the database refuses, or
// has another cluster's tables; Unavailable.
func (d *Datastore) ClaimDatabase(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "claiming the database")()
	k, err := d.Databases.Wanted(ctx, in.Ref, in.Kine)
	if err != nil {
		return err
	}
	return d.Databases.Claim(ctx, k.Database, in.Ref)
}

// KeepTables marks the tables of a cluster that becomes ready, so that no later run of its creation, such as a reset one, drops them. Safe to repeat.
func (d *Datastore) KeepTables(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "marking the tables")()
	k, err := d.Databases.Wanted(ctx, in.Ref, in.Kine)
	if err != nil {
		return err
	}
	return d.Databases.Keep(ctx, k.Database, in.Ref)
}

// DropTables drops the tables that a failed creation has claimed, and never those of another cluster. Safe to repeat.
func (d *Datastore) DropTables(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "dropping the tables")()
	k, err := d.Databases.Wanted(ctx, in.Ref, in.Kine)
	if err != nil {
		return err
	}
	return d.Databases.Drop(ctx, k.Database, in.Ref)
}
