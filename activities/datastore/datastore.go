// Package datastore has the activities for the PostgreSQL database of a cluster with kine.
package datastore

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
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

// DropTables drops the tables that a failed creation has claimed, and never those of another cluster. Safe to repeat.
func (d *Datastore) DropTables(ctx context.Context, in DatabaseInput) error {
	defer attempt.Heartbeat(ctx, "dropping the tables")()
	k, err := d.Databases.Wanted(ctx, in.Ref, in.Kine)
	if err != nil {
		return err
	}
	return d.Databases.Drop(ctx, k.Database, in.Ref)
}
