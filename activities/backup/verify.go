package backup

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// CheckBackupInput names a stored backup.
type CheckBackupInput struct {
	Ref cluster.Ref `json:"ref"`
	Key string      `json:"key"`
}

// CheckBackupResult is the checked backup.
type CheckBackupResult struct {
	Backup cluster.StoredBackup `json:"backup"`
	// NotStarted is the reason why no etcd was started from it though that was due.
	NotStarted string `json:"notStarted,omitempty"`
}

// startEvery is the time between two tests in which an etcd is started from a backup of a cluster.
const startEvery = 7 * 24 * time.Hour

// CheckBackup reads a stored backup as a restore does, and stores what it has found: the backup is proven, or
// damaged. Then it starts an etcd from it, if that was not done for a week. A damaged one is a result, no error.
// Safe to repeat. Errors: Unauthorized when the key does not open it.
func (b *Backups) CheckBackup(ctx context.Context, in CheckBackupInput) (CheckBackupResult, error) {
	defer attempt.Heartbeat(ctx, "checking the backup")()
	var out CheckBackupResult
	rec, _, err := activities.ReadRecord(ctx, b.Store, in.Ref)
	if err != nil {
		return out, err
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err != nil {
		return out, err
	}
	if out.Backup, err = backups.Backup(ctx, in.Key); err != nil || out.Backup.Proof != nil {
		return out, err
	}
	read := func(w io.Writer) error { return backups.ReadBackup(ctx, out.Backup, w) }
	proof, due := cluster.BackupProof{At: b.Now().UTC()}, false
	var unstored error // kept from Start, which takes a full disk for its own
	err = b.Files.Start(ctx, read, func(has cluster.EtcdSnapshot) (bool, error) {
		proof.EtcdSnapshot = has
		err := ofCluster(rec, has.Members)
		if err == nil && !due {
			// The weekly test needs more room and time, and must not keep a backup from being proven.
			out.Backup.Proof = &proof
			due, unstored = b.prove(ctx, backups, rec, out.Backup)
		}
		return due, err
	})
	switch {
	case out.Backup.Proof == nil && fault.Is(err, fault.Invalid):
		proof.Damage, out.Backup.Proof = fault.MessageOf(err), &proof
	case !due, err != nil && ctx.Err() != nil:
		return out, cmp.Or(unstored, err)
	case err == nil:
		proof.Started = proof.At
	case fault.Is(err, fault.Invalid): // all of it could be read, so this is no damage
		proof.Refused = fault.MessageOf(err)
	default:
		proof.Untested = fault.MessageOf(err)
	}
	out.NotStarted = proof.Untested
	return out, backups.PutProof(ctx, in.Key, proof)
}

// prove stores the proof of a backup that is not damaged, and reports whether the weekly test is due.
func (b *Backups) prove(ctx context.Context, backups BackupStore, rec cluster.Record, backup cluster.StoredBackup) (bool, error) {
	if err := backups.PutProof(ctx, backup.Key, *backup.Proof); err != nil {
		return false, err
	}
	if backup.Usable() {
		b.report(ctx, rec, backup.At)
	}
	all, err := backups.Backups(ctx, rec.Ref)
	return err == nil && lastStarted(all, b.Now()) == "", err
}

// ofCluster returns an error (Invalid) if the members of etcd in a snapshot are machines of another cluster.
func ofCluster(rec cluster.Record, members []string) error {
	if len(members) == 0 || rec.HadControlPlane(members) {
		return nil
	}
	return fault.New(fault.Invalid, "check a backup", "it belongs to another cluster, with the control planes %s", wire.Listed(members))
}

// lastStarted returns the key of the newest backup from which an etcd was started for a test, empty when the next test is due.
func lastStarted(all []cluster.StoredBackup, now time.Time) string {
	for _, s := range slices.Backward(all) {
		if s.Proof != nil && now.Sub(s.Proof.Started) < startEvery {
			return s.Key
		}
	}
	return ""
}
