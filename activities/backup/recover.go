package backup

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets"
)

// FindBackupInput names a cluster and a backup of it.
type FindBackupInput struct {
	Name string `json:"name"`
	Key  string `json:"key"`
	// Where is the store of the backup, for a cluster without a record; empty for that of the worker.
	Where string `json:"where,omitempty"`
}

// FindBackupResult is the cluster as it is recorded.
type FindBackupResult struct {
	Record cluster.Record       `json:"record"`
	Backup cluster.StoredBackup `json:"backup"`
	Etcd   cluster.EtcdSnapshot `json:"etcd"`
	// FromCopy means that the record and the secrets were lost, or deleted with the cluster, and are those that
	// were copied beside the backups.
	FromCopy bool `json:"fromCopy,omitempty"`
	// Outdated means that the store had an older record, which the copy has replaced.
	Outdated bool `json:"outdated,omitempty"`
}

// whileRecovering is how long the backups of a deleted cluster stay at least when its recovery begins.
const whileRecovering = 7 * 24 * time.Hour

// FindBackup reads a whole backup, and the record of its cluster. If the store has no record or an older one, or the
// cluster was deleted, it first puts back what was copied beside the backups. On a pool it also recovers the claims.
// Safe to repeat. Errors: NotFound; Unauthorized when
// the key does not open the backup; Invalid, naming the damage or the other cluster that it is of; Conflict when another
// cluster has the name.
func (b *Backups) FindBackup(ctx context.Context, in FindBackupInput) (FindBackupResult, error) {
	defer attempt.Heartbeat(ctx, "reading "+in.Key)()
	const op = "find the backup"
	var out FindBackupResult
	ref, err := backedUp(in.Key)
	if err != nil || ref.Name != in.Name {
		return out, fault.New(fault.Unsafe, op, "%s is not the key of a backup of cluster %q", in.Key, in.Name)
	}
	rec, rev, err := b.Store.Record(ctx, in.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return out, err
	}
	deleted := err == nil && rec.Phase == cluster.PhaseDeleted
	out.FromCopy = err != nil || deleted
	if !out.FromCopy && rec.Ref != ref {
		return out, fault.New(fault.Conflict, op,
			"the backup belongs to a deleted cluster (uid %s), and another cluster now has its name (uid %s); delete that one first: %s",
			ref.UID, rec.Ref.UID, remedy.Delete(ref.Name))
	}
	backups, err := b.Stores.Open(ctx, cmp.Or(in.Where, rec.RestoresFrom()))
	if err != nil {
		return out, err
	}
	var objects map[string]secrets.Value
	last := rec
	if out.FromCopy {
		if err := b.Stores.Prolong(ctx, ref, b.Now().Add(whileRecovering)); err != nil {
			return out, err
		}
		rec, objects, err = backups.CopiedRecord(ctx, ref.Name, ref.UID)
	} else if out.Outdated, err = (recordCopies{b.Store, b.Stores, backups}).catchUp(ctx, ref, isLater); out.Outdated {
		rec, _, err = b.Store.Record(ctx, in.Name)
	}
	if err = cmp.Or(err, refuseReleased(op, rec)); err != nil {
		return out, err
	}
	if out.Backup, err = backups.Backup(ctx, in.Key); err != nil {
		return out, err
	}
	out.Etcd, err = b.Files.Check(ctx, func(w io.Writer) error { return backups.ReadBackup(ctx, out.Backup, w) })
	if err == nil {
		err = ofCluster(rec, out.Etcd.Members)
	}
	err = noteCheck(ctx, backups, out.Backup, cluster.BackupProof{At: b.Now().UTC(), EtcdSnapshot: out.Etcd}, err)
	out.Record = rec
	if err != nil {
		return out, err
	}
	if !out.FromCopy {
		return out, b.recoverClaims(ctx, rec, secrets.Value{})
	}
	out.Record.Recovery = nil // an unfinished one, during which the copy was made
	out.Record.Owner = recoveredOwner(rec, last)
	if deleted {
		// Nothing but a recovery, or its deletion, may continue from here.
		out.Record.Phase, out.Record.Failure = cluster.PhaseFailed, "it was deleted, and its recovery has not begun"
		out.Record.Recovery = &cluster.Recovery{Key: in.Key, Where: in.Where}
	}
	if err := b.putBack(ctx, rec, objects); err != nil {
		return out, err
	}
	_, err = b.Store.PutRecord(ctx, out.Record, rev) // last, so that one that can be read has its secrets
	return out, err
}

// putBack stores what was copied with a record, unless another cluster has taken its virtual IP address since.
func (b *Backups) putBack(ctx context.Context, rec cluster.Record, objects map[string]secrets.Value) error {
	if err := activities.RefuseUsedVIP(ctx, b.Store, rec.Ref.Name, rec.Spec); err != nil {
		return err
	}
	claims := objects[claimsObject]
	delete(objects, claimsObject)
	if err := b.Stores.PutBack(ctx, rec.Ref, objects); err != nil {
		return err
	}
	return b.recoverClaims(ctx, rec, claims)
}

// refuseReleased returns Conflict for the backup of a released cluster.
func refuseReleased(op string, rec cluster.Record) error {
	if rec.Phase != cluster.PhaseReleased {
		return nil
	}
	return fault.New(fault.Conflict, op, "it belongs to a cluster that was released (uid %s), which Ichor does not recover", rec.Ref.UID)
}

// recoveredOwner returns the owner for the copy of a record. last is the record in the store, if any: another source may have
// adopted the cluster since the copy was made.
func recoveredOwner(copied, last cluster.Record) cluster.Owner {
	owner := copied.Owner
	if last.Ref == copied.Ref {
		owner = last.Owner
	}
	owner.Recovered = owner.Source != ""
	return owner
}

// backedUp returns the cluster that a backup with a key is of.
func backedUp(key string) (cluster.Ref, error) {
	parts := strings.Split(key, "/")
	if len(parts) != 5 || parts[0] != "backups" || parts[1] == "" || parts[2] == "" {
		return cluster.Ref{}, fault.New(fault.Invalid, "read "+key, "is not the key of a backup")
	}
	return cluster.Ref{Name: parts[1], UID: parts[2]}, nil
}
