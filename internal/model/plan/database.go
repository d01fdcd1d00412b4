package plan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// DatabaseUse says what a cluster needs of a database.
type DatabaseUse int

const (
	// HoldsCluster needs the cluster's objects: without them the API server would start empty.
	HoldsCluster DatabaseUse = iota
	// TakesCluster accepts an empty database, too: for a creation, and for the objects of a backup.
	TakesCluster
)

// RefuseDatabase returns why a cluster cannot use a database, or nil. ref has no uid if the cluster is yet to be created. Errors: Invalid.
func RefuseDatabase(has live.DatabaseState, ref cluster.Ref, use DatabaseUse) error {
	refuse := func(format string, args ...any) error {
		f := fault.New(fault.Invalid, "", cluster.KineURLField+": the database %s "+format, append([]any{has.Address}, args...)...)
		f.Field = cluster.KineURLField
		return f
	}
	owned := has.Owner != (cluster.Ref{})
	switch {
	case owned && has.Owner.UID != ref.UID:
		return refuse("belongs to cluster %q (uid %s); name another database, or drop the tables kine and ichor_cluster if that cluster is gone for good",
			has.Owner.Name, has.Owner.UID)
	case !owned && has.Objects:
		return refuse("has a table kine that belongs to no cluster of Ichor; name an empty database")
	case use == HoldsCluster && !has.Objects:
		return refuse("does not have the objects of cluster %q; name the database that has them, or copy the tables kine and ichor_cluster there; see %s",
			ref.Name, cluster.DatastoreGuide)
	case !has.MayCreate:
		return refuse("does not let its user create tables; make the user the owner of the database, or grant it CREATE on the schema")
	case owned && !has.MayUse:
		return refuse("has tables that its user does not own; make the user their owner, or a member of the role that owns them")
	}
	return nil
}

// The most connections to its database that a control plane opens, and that a check of the worker does.
const (
	planeConnections  = 17
	workerConnections = 2
)

// FewConnections warns if a database allows fewer connections than some control planes open under load.
func FewConnections(has live.DatabaseState, controlPlanes int) []Refusal {
	needed := max(controlPlanes, 1)*planeConnections + workerConnections
	if has.Connections >= needed {
		return nil
	}
	return []Refusal{{Field: cluster.KineURLField, Reason: fmt.Sprintf("the database %s allows its user %d connections, but each control plane opens up to "+
		"%d, so requests would fail under load; raise max_connections and the CONNECTION LIMIT of the role and the database to allow at least %d",
		has.Address, has.Connections, planeConnections, needed)}}
}
