package backup

import (
	"context"
	"io"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// BackupSettings are the worker's settings of backups, for clusters whose specs have none.
type BackupSettings struct {
	// Every is the time between two backups of a cluster; 0 for none.
	Every time.Duration
	Keep  cluster.BackupKeep
}

// BackupSchedules manages the schedules of the workflow BackupCluster.
type BackupSchedules interface {
	// EnsureBackups creates or updates the schedule of a cluster, or deletes it if every is 0. A paused
	// schedule stays paused. Otherwise a backup is made at once if the schedule is new or was Outdated, or if the
	// time between them becomes shorter.
	EnsureBackups(ctx context.Context, ref cluster.Ref, every time.Duration) error
	// DeleteBackups deletes the schedule and keeps the backups. An absent one is success.
	DeleteBackups(ctx context.Context, ref cluster.Ref) error
	// BackupSchedule returns the schedule of a cluster. Errors: NotFound when there is none.
	BackupSchedule(ctx context.Context, ref cluster.Ref) (BackupSchedule, error)
}

// BackupSchedule is the state of a schedule.
type BackupSchedule struct {
	Created time.Time
	// Every is the time between two backups.
	Every time.Duration
	// Outdated says that it starts the workflow of older releases, whose snapshots are no proven backups.
	Outdated bool
	// Paused says that it is paused, and why.
	Paused string
}

// BackupStores opens the stores of backups.
type BackupStores interface {
	// Open returns the store with a URL, or that of the worker for an empty one. A store is created where
	// there is none. Errors: Invalid when the URL is wrong or not allowed.
	Open(ctx context.Context, where string) (BackupStore, error)
	// OpenFormer is Open for a store that may be gone. It creates none.
	OpenFormer(ctx context.Context, where string) (BackupStore, error)
	activities.BackupExpiry
	// Prolong lets backups with a note of End expire later.
	Prolong(ctx context.Context, ref cluster.Ref, until time.Time) error
	// Ended lists the backups of deleted clusters.
	Ended(ctx context.Context) ([]activities.EndedBackups, error)
	// PutBack writes objects of a cluster into the worker's store, by their keys.
	PutBack(ctx context.Context, ref cluster.Ref, objects map[string]secrets.Value) error
}

// BackupStore is a store of backups, encrypted by the key of the worker's store.
type BackupStore interface {
	// EnsureBackup stores what write writes, unless there is a backup with this name. All callers get the
	// same one, and incomplete ones are not visible.
	EnsureBackup(ctx context.Context, ref cluster.Ref, name string, requested time.Time, write func(io.Writer) error) (cluster.StoredBackup, error)
	// Backup returns a backup by its key. Errors: NotFound.
	Backup(ctx context.Context, key string) (cluster.StoredBackup, error)
	// Backups lists the backups of a cluster, oldest first.
	Backups(ctx context.Context, ref cluster.Ref) ([]cluster.StoredBackup, error)
	// LastBackup returns the newest one that is wanted, nil if there is none.
	LastBackup(ctx context.Context, ref cluster.Ref, wanted func(cluster.StoredBackup) bool) (*cluster.StoredBackup, error)
	// ReadBackup writes a snapshot to w. Errors: Invalid when it is damaged.
	ReadBackup(ctx context.Context, b cluster.StoredBackup, w io.Writer) error
	// PutProof stores the result of a check.
	PutProof(ctx context.Context, key string, proof cluster.BackupProof) error
	// DeleteBackup deletes a backup, DeleteBackups all of a cluster. Absent ones are success.
	DeleteBackup(ctx context.Context, key string) error
	DeleteBackups(ctx context.Context, ref cluster.Ref) error
	// CopyRecord stores a copy of a record and of the objects that it refers to, by their keys, unless the
	// last copy is the same.
	CopyRecord(ctx context.Context, at time.Time, rec cluster.Record, objects map[string]secrets.Value) error
	// CopiedRecord returns the last copy of a cluster's record. Errors: NotFound.
	CopiedRecord(ctx context.Context, name, uid string) (cluster.Record, map[string]secrets.Value, error)
}

// SnapshotFiles reads snapshots of etcd, which write writes. Errors: Invalid, naming the damage, and those
// of write.
type SnapshotFiles interface {
	// Check reads a whole snapshot and describes it.
	Check(ctx context.Context, write func(io.Writer) error) (cluster.EtcdSnapshot, error)
	// Raise gives use the snapshot without alarms and former values, and with a revision that is later than all that clients can know.
	Raise(ctx context.Context, write func(io.Writer) error, use func(io.Reader) error) error
	// Start is Check, and gives its result to due, perhaps repeatedly. If that returns true, it restores the snapshot into an etcd of its own,
	// starts it, counts its keys and writes one. Errors: NotFound when the programs of etcd are not installed, or too old; those of due.
	Start(ctx context.Context, write func(io.Writer) error, due func(cluster.EtcdSnapshot) (bool, error)) error
}
