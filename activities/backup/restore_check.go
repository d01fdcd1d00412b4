package backup

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// backupPrefix begins the keys of a cluster's backups. Other snapshots are beside its secrets.
func backupPrefix(ref cluster.Ref) string { return "backups/" + ref.Name + "/" + ref.UID + "/" }

// readSnapshot writes a snapshot of a cluster to w: a backup, or one that an upgrade or an older release has
// stored. Errors: Unsafe for one of another cluster; Invalid when it is damaged, or not the one that is meant.
func (rs *Restores) readSnapshot(ctx context.Context, ref cluster.Ref, s wire.SnapshotResult, w io.Writer) error {
	if !strings.HasPrefix(s.Key, "backups/") {
		return rs.Store.ReadStream(ctx, ref, s, w)
	}
	if !strings.HasPrefix(s.Key, backupPrefix(ref)) {
		return fault.New(fault.Unsafe, "read a backup", "%s does not belong to cluster %q (uid %s)", s.Key, ref.Name, ref.UID)
	}
	rec, _, err := activities.ReadRecord(ctx, rs.Store, ref)
	if err != nil {
		return err
	}
	backups, b, err := rs.storedBackup(ctx, rec, s.Key)
	if err != nil {
		return err
	}
	if s.SHA256 != "" && s.SHA256 != b.SHA256 {
		return fault.New(fault.Invalid, "read "+s.Key, "its SHA-256 is not %s", s.SHA256)
	}
	return backups.ReadBackup(ctx, b, w)
}

// storedBackup finds a backup by its key, and the store that has it: the present one, or one that the spec has named before. Errors:
// NotFound when all of them answer.
func (rs *Restores) storedBackup(ctx context.Context, rec cluster.Record, key string) (BackupStore, cluster.StoredBackup, error) {
	backups, err := rs.Stores.Open(ctx, rec.RestoresFrom())
	if err != nil {
		return nil, cluster.StoredBackup{}, err
	}
	b, missing := backups.Backup(ctx, key)
	if !fault.Is(missing, fault.NotFound) {
		return backups, b, missing
	}
	for _, where := range slices.Backward(rec.Former.Backups) {
		former, b, err := rs.formerBackup(ctx, where, key)
		if err == nil {
			return former, b, nil
		}
		if !fault.Is(err, fault.NotFound) {
			missing = err // it may be there
		}
	}
	return nil, cluster.StoredBackup{}, missing
}

func (rs *Restores) formerBackup(ctx context.Context, where, key string) (BackupStore, cluster.StoredBackup, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout) // another store may have it
	defer cancel()
	former, err := rs.Stores.OpenFormer(ctx, where)
	if err != nil {
		return nil, cluster.StoredBackup{}, err
	}
	b, err := former.Backup(ctx, key)
	return former, b, err
}

// CheckSnapshotInput names a snapshot of a cluster.
type CheckSnapshotInput struct {
	Ref      cluster.Ref         `json:"ref"`
	Snapshot wire.SnapshotResult `json:"snapshot"`
}

// CheckSnapshotResult describes a snapshot.
type CheckSnapshotResult struct {
	cluster.EtcdSnapshot
	// TakenBy is the latest time of its data. It is read only for a record that has an AheadSince.
	TakenBy time.Time `json:"takenBy,omitzero"`
}

// CheckSnapshot reads a whole snapshot before a restore changes anything, and describes it. Errors: NotFound;
// Unauthorized when the key does not open it; Invalid, naming the damage or the other cluster that it is of.
func (rs *Restores) CheckSnapshot(ctx context.Context, in CheckSnapshotInput) (CheckSnapshotResult, error) {
	report, stop := attempt.Progress(ctx, "reading "+in.Snapshot.Key)
	defer stop()
	rec, _, err := activities.ReadRecord(ctx, rs.Store, in.Ref)
	if err != nil {
		return CheckSnapshotResult{}, err
	}
	if err := rs.refuseOutdated(ctx, rec, in.Snapshot.Key); err != nil {
		return CheckSnapshotResult{}, err
	}
	out, err := rs.Files.Check(ctx, func(w io.Writer) error {
		return rs.readSnapshot(ctx, in.Ref, in.Snapshot, &countingWriter{w: w, report: report})
	})
	if err == nil {
		err = ofCluster(rec, out.Members)
	}
	if err = rs.noteCheck(ctx, rec, in.Snapshot, out, err); err != nil || rec.AheadSince.IsZero() {
		return CheckSnapshotResult{EtcdSnapshot: out}, err
	}
	at, err := rs.takenBy(ctx, rec, in.Snapshot.Key)
	return CheckSnapshotResult{EtcdSnapshot: out, TakenBy: at}, err
}

// refuseOutdated keeps a backup from being restored with keys that were replaced before it was made.
func (rs *Restores) refuseOutdated(ctx context.Context, rec cluster.Record, key string) error {
	if !strings.HasPrefix(key, backupPrefix(rec.Ref)) {
		return nil
	}
	backups, _, err := rs.storedBackup(ctx, rec, key)
	if err != nil {
		return nil //nolint:nilerr // reading the backup reports it
	}
	return recordCopies{rs.Store, rs.Stores, backups}.refuseOutdated(ctx, rec.Ref, fault.Unsafe)
}

// takenBy returns the latest time of the data in a snapshot; zero if that is not known.
func (rs *Restores) takenBy(ctx context.Context, rec cluster.Record, key string) (time.Time, error) {
	if !strings.HasPrefix(key, backupPrefix(rec.Ref)) {
		return rs.Store.StreamTime(ctx, rec.Ref, key)
	}
	_, b, err := rs.storedBackup(ctx, rec, key)
	return b.TakenBy(), err
}

// noteCheck is noteCheck for a snapshot that is a backup, unless another one was meant.
func (rs *Restores) noteCheck(ctx context.Context, rec cluster.Record, s wire.SnapshotResult, has cluster.EtcdSnapshot, err error) error {
	if err != nil && !fault.Is(err, fault.Invalid) || !strings.HasPrefix(s.Key, backupPrefix(rec.Ref)) {
		return err
	}
	backups, b, failed := rs.storedBackup(ctx, rec, s.Key)
	if failed != nil || s.SHA256 != "" && s.SHA256 != b.SHA256 {
		return err
	}
	return noteCheck(ctx, backups, b, cluster.BackupProof{At: rs.Now().UTC(), EtcdSnapshot: has}, err)
}

// noteCheck stores beside a backup what reading it for a restore has changed: why it cannot be restored, so that the next restore from
// the newest one takes another, or that it is whole again. It returns the error of reading the backup.
func noteCheck(ctx context.Context, backups BackupStore, b cluster.StoredBackup, proof cluster.BackupProof, err error) error {
	switch {
	case fault.Is(err, fault.Invalid):
		proof = cluster.BackupProof{At: proof.At, Damage: fault.MessageOf(err)}
	case err != nil || !b.Damaged():
		return err
	}
	if failed := backups.PutProof(ctx, b.Key, proof); failed != nil {
		activity.GetLogger(ctx).Warn("the result of checking the backup cannot be stored", "backup", b.Key, "error", failed)
		return err
	}
	if err == nil {
		return nil
	}
	return fault.New(fault.Invalid, "use the backup "+b.Key,
		"%s. It is marked as damaged, so \"latest\" now selects an older backup; name it by its key to check it again", proof.Damage)
}
