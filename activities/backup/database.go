package backup

import (
	"cmp"
	"context"
	"io"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ObjectsInput says where the new control planes of a cluster with kine get their objects.
type ObjectsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Key is the store key of the snapshot that a person has named; empty for none.
	Key string `json:"key,omitempty"`
	// Recovers means that only an empty database gets the objects of the snapshot.
	Recovers bool `json:"recovers,omitempty"`
}

// loadLatest is the same command with the newest backup.
func (in ObjectsInput) loadLatest() remedy.Remedy {
	if in.Recovers {
		return remedy.RecoverFrom(in.Ref.Name, "latest")
	}
	return remedy.RestoreFrom(in.Ref.Name, "latest")
}

// FindObjects reports whether the database that the references name now has the cluster's objects. It changes nothing, except for a record that
// is older than its copy. Errors: those of wantedDatabase; Unsafe after the record was replaced.
func (rs *Restores) FindObjects(ctx context.Context, in ObjectsInput) (bool, error) {
	defer attempt.Heartbeat(ctx, "checking the database")()
	rec, err := rs.currentRecord(ctx, in.Ref)
	if err != nil {
		return false, err
	}
	_, holds, err := wantedDatabase(ctx, rs.Databases, rec, nil, in)
	return holds, err
}

// currentRecord reads a record. One that is older than its copy is replaced, which is an error.
func (rs *Restores) currentRecord(ctx context.Context, ref cluster.Ref) (cluster.Record, error) {
	rec, _, err := activities.ReadRecord(ctx, rs.Store, ref)
	if err == nil && (recordCopies{store: rs.Store, stores: rs.Stores}).tryCatchUp(ctx, ref, rec.RestoresFrom(), hasLaterSecrets) {
		err = fault.New(fault.Unsafe, "compare the record with its copy", "%s; run the command again", outdatedStore)
	}
	return rec, err
}

// PrepareDatabaseInput has what the record must say before control planes are created.
type PrepareDatabaseInput struct {
	ObjectsInput
	Restoring cluster.Restoring `json:"restoring,omitzero"`
}

// PrepareDatabaseResult has the record, and whether the database that it names has the cluster's objects.
type PrepareDatabaseResult struct {
	Record cluster.Record `json:"record"`
	Holds  bool           `json:"holds,omitempty"`
}

// PrepareDatabase checks the database as FindObjects does, and records it for new control planes. Safe to repeat.
func (rs *Restores) PrepareDatabase(ctx context.Context, in PrepareDatabaseInput) (out PrepareDatabaseResult, err error) {
	defer attempt.Heartbeat(ctx, "recording the database")()
	rec, _, err := activities.ReadRecord(ctx, rs.Store, in.Ref)
	if err != nil {
		return out, err
	}
	k, holds, err := wantedDatabase(ctx, rs.Databases, rec, nil, in.ObjectsInput)
	if err == nil {
		_, err = rs.Databases.Record(ctx, rs.Now, in.Ref, k)
	}
	if err != nil {
		return out, err
	}
	rec, err = activities.SwapRecord(ctx, rs.Store, rs.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		rec.Restoring = in.Restoring
		return true, nil
	})
	return PrepareDatabaseResult{Record: rec, Holds: holds}, err
}

// RestoreObjectsInput names a snapshot for the recorded database.
type RestoreObjectsInput struct {
	Ref      cluster.Ref         `json:"ref"`
	Snapshot wire.SnapshotResult `json:"snapshot"`
	// Since is that of the record's Restoring. Without it, a database that has objects keeps them.
	Since time.Time `json:"since,omitzero"`
}

// RestoreObjects replaces the objects in the recorded database by those of a snapshot, all or none. It does so once for a restore, so that
// a repetition loses no later write. Errors: Unsafe when the record has gone on without this restore; those of Databases and of the snapshot.
func (rs *Restores) RestoreObjects(ctx context.Context, in RestoreObjectsInput) error {
	report, stop := attempt.Progress(ctx, "restoring the objects of "+in.Snapshot.Key)
	defer stop()
	rec, _, err := activities.ReadRecord(ctx, rs.Store, in.Ref)
	if err != nil {
		return err
	}
	k, err := rs.Databases.Recorded(ctx, rec)
	if err != nil {
		return err
	}
	id := in.Since.UTC().Format(time.RFC3339Nano)
	if in.Since.IsZero() {
		if has, err := rs.Databases.Check(ctx, k.Database, in.Ref, plan.TakesCluster); err != nil || activities.HasObjects(has) {
			return err
		}
		id = activity.GetInfo(ctx).WorkflowExecution.RunID
	} else if rec.Restoring.Key != in.Snapshot.Key || !rec.Restoring.Since.Equal(in.Since) {
		return fault.New(fault.Unsafe, "restore the objects", "another restore has taken the place of this one")
	}
	return rs.Databases.Restore(ctx, k.Database, in.Ref, id+" "+in.Snapshot.Key, func(w io.Writer) error {
		return rs.readSnapshot(ctx, in.Ref, in.Snapshot, &countingWriter{w: w, report: report})
	})
}

// endAbandonedRestore forgets the snapshot of an unfinished restore if people have returned to the old control planes, so that "latest" means
// the newest backup again. Since stays, because the objects may have gone back. Nobody returns to a closed replica.
func (b *Backups) endAbandonedRestore(ctx context.Context, rec cluster.Record, bundle secrets.Value) error {
	seen := rec.Restoring
	if seen.Key == "" || rec.Spec.HasReplica() || !etcdact.OldEtcdWorks(ctx, b.Machines, rec, bundle) {
		return nil
	}
	_, err := activities.SwapRecord(ctx, b.Store, time.Now, rec.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Restoring.Key != seen.Key || !rec.Restoring.Since.Equal(seen.Since) { // another restore has begun
			return false, nil
		}
		rec.Restoring.Key = ""
		return true, nil
	})
	return err
}

// wantedDatabase resolves the references of a record's spec, and reports whether their database has the cluster's objects. recorded are the
// settings of the former control planes, if the store does not have them. Errors: Invalid for an empty database without a snapshot, and for a copy
// while the original answers; those of DatabaseClients.
func wantedDatabase(
	ctx context.Context, d *activities.DatabaseClients, rec cluster.Record, recorded *activities.KineSettings, in ObjectsInput,
) (want activities.KineSettings, holds bool, err error) {
	if want, err = d.Wanted(ctx, rec); err != nil {
		return want, false, err
	}
	has, err := d.CheckWrites(ctx, want.Database, rec.Ref, plan.TakesCluster)
	if err == nil && has.Address != formerAddress(ctx, d, rec, recorded) { // a pooler that the cluster has worked with must not stop a restore
		err = d.CheckPooler(ctx, want.Database)
	}
	holds = activities.HasObjects(has)
	if err != nil || in.Key != "" && (!in.Recovers || !holds) {
		return want, holds, err
	}
	if recorded == nil && len(rec.Pinned.BaseConfig) > 0 { // a recovery that has begun may have none
		k, err := d.Recorded(ctx, rec)
		if err != nil {
			return want, holds, err
		}
		recorded = &k
	}
	if recorded != nil {
		if err := refuseOther(ctx, d, rec.Ref, recorded.Database, want.Database); err != nil {
			return want, holds, err
		}
	}
	if holds {
		return want, true, nil
	}
	return want, false, refuseURL("the database %s is empty. Name the database that has the objects of cluster %q. If they are lost, load the newest backup, "+
		"or another one by its key: %s", has.Address, rec.Ref.Name, in.loadLatest())
}

// formerAddress returns that of the database of the former control planes; empty if it is unknown.
func formerAddress(ctx context.Context, d *activities.DatabaseClients, rec cluster.Record, recorded *activities.KineSettings) string {
	if recorded == nil && len(rec.Pinned.BaseConfig) > 0 {
		k, _ := d.Recorded(ctx, rec) // without it, more is checked
		recorded = &k
	}
	if recorded == nil {
		return ""
	}
	return recorded.Database.Address()
}

// refuseOther keeps a cluster from leaving a database that still has its objects, since another one may lack the last writes.
func refuseOther(ctx context.Context, d *activities.DatabaseClients, ref cluster.Ref, recorded, want secrets.Database) error {
	if recorded.Equal(want) {
		return nil
	}
	if _, other, err := d.Former(ctx, ref, recorded, want); err != nil || !other {
		return err
	}
	return refuseURL("the database %s is not the cluster's database %s, which still answers and has its objects. Name that one, or copy its tables "+
		"and then stop it; see %s", want.Address(), recorded.Address(), cluster.DatastoreGuide)
}

func refuseURL(format string, args ...any) error {
	f := fault.New(fault.Invalid, "", cluster.KineURLField+": "+format, args...)
	f.Field = cluster.KineURLField
	return f
}

// tryCatchUp is catchUp for a cluster that needs no backup: a store of backups that does not answer must not keep it down.
func (c recordCopies) tryCatchUp(ctx context.Context, ref cluster.Ref, where string, newer func(copied, rec cluster.Record) bool) (replaced bool) {
	within, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	var err error
	if c.backups, err = c.stores.Open(within, where); err == nil {
		replaced, err = c.catchUp(within, ref, newer)
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("the record cannot be compared with the copy kept with the backups", "cluster", ref.Name, "error", err)
	}
	return replaced
}

// databaseAttempts limits how often a recovery asks a database before anything is changed, so that a person soon learns that it does not answer.
const databaseAttempts = 3

// findKept notes whether a recovery goes on with the objects in the database, and needs no backup. Errors: those of wantedDatabase and findReplica.
func (b *Backups) findKept(ctx context.Context, l lostRecord, key string, out *FindBackupResult) (err error) {
	if !l.rec.Spec.HasDatabase() {
		if key == "" {
			return fault.New(fault.Invalid, "", "key: is required for a cluster with etcd, the store key of a backup")
		}
		return nil
	}
	var recorded *activities.KineSettings
	for _, c := range l.rec.Pinned.BaseConfig {
		if base, copied := l.objects[c.Ref]; copied && c.Role == cluster.RoleControlPlane {
			k, err := b.Databases.Configs.Of(base)
			if err != nil {
				return err
			}
			recorded = &k
		}
	}
	if in := (ObjectsInput{Ref: l.rec.Ref, Key: key, Recovers: true}); l.rec.Spec.HasReplica() {
		var found FoundReplica
		found, err = findReplica(ctx, b.Databases, l.rec, recorded, in)
		out.KeepsObjects, out.Generation, out.Closed = found.Holds, found.Generation, found.Closed
	} else {
		_, out.KeepsObjects, err = wantedDatabase(ctx, b.Databases, l.rec, recorded, in)
	}
	if err != nil && activity.GetInfo(ctx).Attempt >= databaseAttempts {
		return attempt.Final(err)
	}
	return err
}

// aheadOf returns the versions that have written to the database of a deleted cluster, if the copy of its record is older than its last upgrade.
func aheadOf(copied, last cluster.Record) cluster.Components {
	if last.Ref != copied.Ref {
		return copied.VersionsAhead
	}
	pinned := last.Pinned.KubernetesVersion
	return upgradeplan.VersionsAhead(copied, cluster.Components{
		APIServer: cmp.Or(last.VersionsAhead.APIServer, pinned), ControllerManager: cmp.Or(last.VersionsAhead.ControllerManager, pinned),
		Scheduler: cmp.Or(last.VersionsAhead.Scheduler, pinned),
	})
}
