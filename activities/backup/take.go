package backup

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TakeBackupInput names a backup by its cluster and time.
type TakeBackupInput struct {
	Ref cluster.Ref `json:"ref"`
	// At identifies the backup, and orders the backups of a cluster.
	At time.Time `json:"at"`
	// Scheduled backups are deleted when newer ones replace them, others after the cluster.
	Scheduled bool `json:"scheduled,omitempty"`
	// Without are names of control planes that have given a damaged one.
	Without []string `json:"without,omitempty"`
}

// TakeBackupResult is a stored backup.
type TakeBackupResult struct {
	Backup cluster.StoredBackup `json:"backup"`
	// Node is the control plane that gave it; empty when an earlier attempt stored it.
	Node string `json:"node,omitempty"`
	// Leaderless means that the node's member of etcd had no leader and may have old data.
	Leaderless bool `json:"leaderless,omitempty"`
	// Skipped is the reason why nothing was stored.
	Skipped string `json:"skipped,omitempty"`
}

// TakeBackup stores a backup of etcd, from a follower if there is a healthy one, so that the leader has no
// additional work. Without a leader it takes what a control plane has, which may be old. The cluster is
// not changed. Safe to repeat: a backup that is stored already is returned without asking a control plane.
// Errors: Unavailable when no control plane gives one.
func (b *Backups) TakeBackup(ctx context.Context, in TakeBackupInput) (TakeBackupResult, error) {
	report, stop := attempt.Progress(ctx, "backing up the objects")
	defer stop()
	if in.Scheduled {
		if err := b.awaitCreated(ctx, in.Ref); err != nil {
			return TakeBackupResult{}, err
		}
	}
	rec, bundle, err := activities.OpenCluster(ctx, b.Store, in.Ref)
	if err != nil {
		return TakeBackupResult{}, err
	}
	if in.Scheduled && rec.Spec.Backup.Interval(b.Settings.Every) <= 0 {
		return TakeBackupResult{Skipped: "backups are disabled by spec.backup or --backup-every"}, nil
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err == nil { // the copy of an outdated record would take the place of the right keys
		err = recordCopies{b.Store, b.Stores, backups}.refuseOutdated(ctx, in.Ref, fault.NotYet)
	}
	if err == nil {
		_, err = b.noteNewest(ctx, backups, rec)
	}
	if err != nil {
		b.newest.Prolong(b.gauge(rec)) // an alert must not end because the store does not answer
		return TakeBackupResult{}, err
	}
	kind := wire.AskedSnapshot
	if in.Scheduled {
		kind = wire.ScheduledSnapshot
	}
	name := strings.TrimPrefix(kind, etcdFolder) + in.At.UTC().Format(wire.SnapshotTime)
	planes := slices.DeleteFunc(activities.ControlPlanes(rec.ControlPlanes),
		func(t wire.UpgradeTarget) bool { return slices.Contains(in.Without, t.Node.Name) })
	from := snapshotSources{rec: rec, databases: b.Databases, machines: b.Machines, bundle: bundle, report: report, planes: planes}
	from.mayLag = in.At.Equal(rec.Restoring.Since) // a restore has asked before it keeps what there is
	var out TakeBackupResult
	out.Node, out.Leaderless, err = from.take(ctx, "take a backup", name, func(name string, write func(io.Writer) error) (err error) {
		out.Backup, err = backups.EnsureBackup(ctx, in.Ref, name, write)
		return err
	})
	if err == nil {
		err = b.endAbandonedRestore(ctx, rec, bundle)
	}
	if err != nil {
		return TakeBackupResult{}, err
	}
	return out, b.copyRecord(ctx, backups, in.At, rec, bundle)
}

// awaitCreated waits for the end of a cluster's creation. Its schedule begins just before, and the copy of the record has to be that
// of a ready cluster. Errors: NotYet after a minute.
func (b *Backups) awaitCreated(ctx context.Context, ref cluster.Ref) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return attempt.Poll(ctx, "take a backup", time.Second, func(ctx context.Context) (bool, string, error) {
		rec, _, err := activities.ReadRecord(ctx, b.Store, ref)
		return err != nil || rec.Phase != cluster.PhaseCreating, "the cluster is being created", nil //nolint:nilerr // the caller reads it again
	})
}

// etcdFolder begins the names of snapshots in a cluster's folder of the store.
const etcdFolder = "etcd/"
