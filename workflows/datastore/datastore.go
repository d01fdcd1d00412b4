// Package datastore gets the objects of Kubernetes from the old control planes of a cluster to new ones, for RestoreCluster and
// RecoverCluster. It has what differs between etcd, PostgreSQL and SQLite.
package datastore

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Datastore is where Kubernetes keeps the objects of a cluster: etcd, or kine on PostgreSQL or on SQLite.
type Datastore interface {
	// Check finds the objects for a restore, and returns the steps that get them ready for new control planes. It changes nothing.
	Check(ctx workflow.Context) (Plan, error)
	// Recover gets the objects ready for a recovery, which has found them and has no old control plane to fence. No API server runs yet.
	Recover(ctx workflow.Context, found backup.FindBackupResult) error
	// Connect gives new control planes the recorded settings. Those that an earlier run has created may have another password or host.
	Connect(ctx workflow.Context, nodes []wire.UpgradeTarget) error
	// IsExternal reports whether the objects are stored outside the control planes. Then a backup needs none of these, and a restore no snapshot.
	IsExternal() bool
	// Objects says which objects the cluster has after a run that has loaded no snapshot.
	Objects() string
}

// Plan has the steps of a restore that come before the new control planes.
type Plan struct {
	// Fence makes sure that the old control planes write no more, and Load then gets the objects ready.
	Fence, Load []runbook.Phase
	// InPlace says that Load overwrites the objects, so that they go back even if the restore gets no further.
	InPlace bool
}

// Of returns the datastore of a run that has read the cluster's spec.
func Of(r *Run) Datastore {
	switch {
	case r.Spec.HasReplica():
		r.closesOld = true
		return &sqlite{kine: kine{Run: r}}
	case r.Spec.HasDatabase():
		return &postgres{kine: kine{Run: r}}
	}
	return etcd{r}
}

// Run is the state that a restore or a recovery shares with its datastore. Both sides update the record.
type Run struct {
	*runbook.Runbook
	Record *cluster.Record
	// In is the request. That of a recovery has OnlyIfGone, and loses its snapshot to Unused if the datastore has the objects.
	In     *api.RestoreInput
	Unused string
	// KeepsObjects says that no object goes back to an earlier state. With SQLite, that is known only after the load.
	KeepsObjects bool
	// Undo is what the result says about the objects that were replaced.
	Undo string
	// Old are the control planes that a restore replaces. Replaced are their machine ids, and those of the ones that it has replaced before.
	Old      []cluster.NodeAddress
	Replaced []string
	// oldKept says that the group keeps the old machines now, and closesOld that they can never serve again.
	oldKept, closesOld bool
}

// backupPatience is for how long failed attempts of a backup are repeated.
const backupPatience = 3 * time.Minute

// Loads reports whether the objects are replaced by those of a snapshot.
func (r *Run) Loads() bool { return r.In.Snapshot.Key != "" }

// StartEtcd starts a new etcd on one of the new control planes: from the snapshot, or empty with kine. It records the machine first, so that
// a repetition uses the same. before is the one that the record names until then.
func (r *Run) StartEtcd(ctx workflow.Context, nodes []wire.UpgradeTarget, at int, before string) error {
	return runbook.DoDisruptive(ctx, r.Disruption(plan.ForRestore), r.Transferring("restore etcd on "+nodes[at].Node.Name, r.Timing().Bootstrap),
		runbook.A.Restores.RestoreEtcd,
		backup.RestoreEtcdInput{
			NodeWorkInput: activities.NodeWorkInput{Ref: r.Ref(), Target: nodes[at], Holder: workflow.GetInfo(ctx).WorkflowExecution.ID},
			Snapshot:      r.In.Snapshot, Peers: slices.Delete(slices.Clone(nodes), at, at+1), Replaces: before,
		})
}

// BackUpRestored keeps "latest" from meaning the objects that were replaced. The cluster is back by then, so a failure is only noted.
func (r *Run) BackUpRestored(ctx workflow.Context) error {
	if _, err := r.backUp(ctx, workflow.Now(ctx)); err != nil && ctx.Err() == nil {
		r.Undo += fmt.Sprintf(". The latest backup is from before the restore (%s); run: %s", runbook.MessageOf(err), remedy.Backup(r.In.Cluster))
	}
	return ctx.Err()
}

// backUp takes the backup that is requested at a time.
func (r *Run) backUp(ctx workflow.Context, at time.Time) (string, error) {
	return r.BackUp(ctx, backup.TakeBackupInput{Ref: r.Ref(), At: at}, backupPatience)
}
