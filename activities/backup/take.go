package backup

import (
	"cmp"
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

// TakeBackupInput requests a backup of a cluster.
type TakeBackupInput struct {
	Ref cluster.Ref `json:"ref"`
	// At is the time of the request, which identifies it. The backup has the time of its snapshot, which may be hours later.
	At time.Time `json:"at"`
	// Scheduled backups are deleted when newer ones replace them, others after the cluster.
	Scheduled bool `json:"scheduled,omitempty"`
	// BeforeRestore says that a restore is about to replace etcd.
	BeforeRestore bool `json:"beforeRestore,omitempty"`
	// Without are names of control planes that have given a damaged one.
	Without []string `json:"without,omitempty"`
	// Successors are control planes that the record lacks, since their restore has not finished.
	Successors []cluster.NodeAddress `json:"successors,omitempty"`
}

// maxDamaged is how many control planes may give a damaged backup before no other is asked.
const maxDamaged = 3

// RetryWithout makes this the request for another backup after a node has given a damaged one, and reports whether that is worth trying.
func (in *TakeBackupInput) RetryWithout(node string) bool {
	in.Without, in.At = append(in.Without, node), in.At.Add(time.Millisecond) // the time identifies a request
	return node != "" && len(in.Without) < maxDamaged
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
	read := b.notBefore(in.At) // orders the copies of the record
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
	planes := slices.DeleteFunc(activities.ControlPlanes(slices.Concat(rec.ControlPlanes, in.Successors)),
		func(t wire.UpgradeTarget) bool { return slices.Contains(in.Without, t.Node.Name) })
	from := &snapshotSources{rec: rec, databases: b.Databases, machines: b.Machines, bundle: bundle, report: report, planes: planes}
	from.mayLag = in.At.Equal(rec.Restoring.Since) // a restore has asked before it keeps what there is
	out, err := b.ensure(ctx, backups, in, from)
	if err == nil {
		err = b.endAbandonedRestore(ctx, rec, bundle)
	}
	if err != nil {
		return TakeBackupResult{}, err
	}
	return out, b.copyRecord(ctx, backups, read, rec, bundle)
}

// ensure returns the first backup of a request, and takes it if there is none. Its name has the time at which its source is asked for the
// snapshot, so attempts that overlap may store one each.
func (b *Backups) ensure(ctx context.Context, backups BackupStore, in TakeBackupInput, from *snapshotSources) (out TakeBackupResult, err error) {
	all, err := backups.Backups(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	kind := strings.TrimPrefix(in.kind(), etcdFolder)
	for _, s := range all {
		// Older releases have the time of the request in the name.
		if strings.HasPrefix(s.Name, kind) && cmp.Or(s.Requested, s.At).UnixMilli() == in.At.UnixMilli() {
			return TakeBackupResult{Backup: s, Leaderless: s.Leaderless()}, nil
		}
	}
	if err := from.prepare(ctx); err != nil {
		return out, err
	}
	out.Node, out.Leaderless, err = from.take(ctx, "take a backup", "", func(suffix string, write func(io.Writer) error) (err error) {
		at := b.notBefore(in.At).Truncate(time.Millisecond)
		for slices.ContainsFunc(all, func(s cluster.StoredBackup) bool { return s.At.Equal(at) }) { // that of another request
			at = at.Add(time.Millisecond)
		}
		out.Backup, err = backups.EnsureBackup(ctx, in.Ref, kind+at.UTC().Format(wire.SnapshotTime)+suffix, in.At, write)
		return err
	})
	return out, err
}

// kind begins the name of the backup.
func (in TakeBackupInput) kind() string {
	switch {
	case in.Scheduled:
		return wire.ScheduledSnapshot
	case in.BeforeRestore:
		return wire.RestoreSnapshot
	}
	return wire.AskedSnapshot
}

// notBefore is the present time, unless this worker's clock is behind that of a request.
func (b *Backups) notBefore(requested time.Time) time.Time {
	if now := b.Now(); now.After(requested) {
		return now
	}
	return requested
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
