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
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// backupPrefix begins the keys of a cluster's backups. Other snapshots are beside its secrets.
func backupPrefix(ref cluster.Ref) string { return "backups/" + ref.Name + "/" + ref.UID + "/" }

// readSnapshot writes a snapshot of a cluster to w: a backup, or one that an upgrade or an older release has
// stored. Errors: Unsafe for one of another cluster; Invalid when it is damaged, or not the one that is meant.
func (e *Restores) readSnapshot(ctx context.Context, ref cluster.Ref, s wire.SnapshotResult, w io.Writer) error {
	if !strings.HasPrefix(s.Key, "backups/") {
		return e.Store.ReadStream(ctx, ref, s, w)
	}
	if !strings.HasPrefix(s.Key, backupPrefix(ref)) {
		return fault.New(fault.Unsafe, "read a backup", "%s does not belong to cluster %q (uid %s)", s.Key, ref.Name, ref.UID)
	}
	rec, _, err := activities.ReadRecord(ctx, e.Store, ref)
	if err != nil {
		return err
	}
	backups, b, err := e.storedBackup(ctx, rec, s.Key)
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
func (e *Restores) storedBackup(ctx context.Context, rec cluster.Record, key string) (BackupStore, cluster.StoredBackup, error) {
	backups, err := e.Stores.Open(ctx, rec.RestoresFrom())
	if err != nil {
		return nil, cluster.StoredBackup{}, err
	}
	b, missing := backups.Backup(ctx, key)
	if !fault.Is(missing, fault.NotFound) {
		return backups, b, missing
	}
	for _, where := range slices.Backward(rec.FormerBackups) {
		former, b, err := e.formerBackup(ctx, where, key)
		if err == nil {
			return former, b, nil
		}
		if !fault.Is(err, fault.NotFound) {
			missing = err // it may be there
		}
	}
	return nil, cluster.StoredBackup{}, missing
}

func (e *Restores) formerBackup(ctx context.Context, where, key string) (BackupStore, cluster.StoredBackup, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout) // another store may have it
	defer cancel()
	former, err := e.Stores.OpenFormer(ctx, where)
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
func (e *Restores) CheckSnapshot(ctx context.Context, in CheckSnapshotInput) (CheckSnapshotResult, error) {
	report, stop := attempt.Progress(ctx, "reading "+in.Snapshot.Key)
	defer stop()
	rec, _, err := activities.ReadRecord(ctx, e.Store, in.Ref)
	if err != nil {
		return CheckSnapshotResult{}, err
	}
	if err := e.refuseOutdated(ctx, rec, in.Snapshot.Key); err != nil {
		return CheckSnapshotResult{}, err
	}
	out, err := e.Files.Check(ctx, func(w io.Writer) error {
		return e.readSnapshot(ctx, in.Ref, in.Snapshot, &countingWriter{w: w, report: report})
	})
	if err == nil {
		err = ofCluster(rec, out.Members)
	}
	if err != nil || rec.AheadSince.IsZero() {
		return CheckSnapshotResult{EtcdSnapshot: out}, e.markDamaged(ctx, rec, in.Snapshot, err)
	}
	at, err := e.takenBy(ctx, rec, in.Snapshot.Key)
	return CheckSnapshotResult{EtcdSnapshot: out, TakenBy: at}, err
}

// refuseOutdated keeps a backup from being restored with keys that were replaced before it was made.
func (e *Restores) refuseOutdated(ctx context.Context, rec cluster.Record, key string) error {
	if !strings.HasPrefix(key, backupPrefix(rec.Ref)) {
		return nil
	}
	backups, _, err := e.storedBackup(ctx, rec, key)
	if err != nil {
		return nil //nolint:nilerr // reading the backup reports it
	}
	return recordCopies{e.Store, e.Stores, backups}.refuseOutdated(ctx, rec.Ref, fault.Unsafe)
}

// takenBy returns the latest time of the data in a snapshot; zero if that is not known.
func (e *Restores) takenBy(ctx context.Context, rec cluster.Record, key string) (time.Time, error) {
	if !strings.HasPrefix(key, backupPrefix(rec.Ref)) {
		return e.Store.StreamTime(ctx, rec.Ref, key)
	}
	_, b, err := e.storedBackup(ctx, rec, key)
	return activities.TakenBy(b), err
}

// markDamaged is markDamaged for a snapshot that is a backup, unless another one was meant.
func (e *Restores) markDamaged(ctx context.Context, rec cluster.Record, s wire.SnapshotResult, err error) error {
	if !fault.Is(err, fault.Invalid) || !strings.HasPrefix(s.Key, backupPrefix(rec.Ref)) {
		return err
	}
	backups, b, failed := e.storedBackup(ctx, rec, s.Key)
	if failed != nil || s.SHA256 != "" && s.SHA256 != b.SHA256 {
		return err
	}
	return markDamaged(ctx, backups, s.Key, e.Now(), err)
}

// markDamaged stores beside a backup why it cannot be restored, so that the next restore from the newest one takes another. It
// returns the error of reading the backup.
func markDamaged(ctx context.Context, backups BackupStore, key string, now time.Time, err error) error {
	if !fault.Is(err, fault.Invalid) {
		return err
	}
	if failed := backups.PutProof(ctx, key, cluster.BackupProof{At: now.UTC(), Damage: fault.MessageOf(err)}); failed != nil {
		activity.GetLogger(ctx).Warn("the backup cannot be marked as damaged", "backup", key, "error", failed)
		return err
	}
	return fault.New(fault.Invalid, "use the backup "+key, "%s. It is marked as damaged, so \"latest\" now selects an older backup", fault.MessageOf(err))
}
