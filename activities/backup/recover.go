package backup

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// FindBackupInput names a cluster and a backup of it.
type FindBackupInput struct {
	Name string `json:"name"`
	// Key is optional for a cluster with kine.
	Key string `json:"key"`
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
	// KeepsObjects means that the database of kine has the cluster's objects, so that no backup was read.
	KeepsObjects bool `json:"keepsObjects,omitempty"`
	// Generation is the one with the last writes, if the datastore has a replica. Closed says that it serves no more.
	Generation int  `json:"generation,omitempty"`
	Closed     bool `json:"closed,omitempty"`
}

// whileRecovering is how long the backups of a deleted cluster stay at least when its recovery begins.
const whileRecovering = 7 * 24 * time.Hour

// FindBackup reads a whole backup, and the record of its cluster. If the store has no record or an older one, or the
// cluster was deleted, it first puts back what was copied beside the backups. On a pool it also recovers the claims.
// With kine it checks the database first, and reads the backup only if that is empty. Safe to repeat.
// Errors: those of wantedDatabase; NotFound; Unauthorized when the key does not open the backup; Invalid, naming the damage or the other
// cluster that it is of; Conflict when another cluster has the name.
func (b *Backups) FindBackup(ctx context.Context, in FindBackupInput) (FindBackupResult, error) {
	defer attempt.Heartbeat(ctx, "reading "+cmp.Or(in.Key, "the record"))()
	l, err := b.findRecord(ctx, in)
	rec := l.rec
	out := FindBackupResult{Record: rec, FromCopy: l.fromCopy, Outdated: l.outdated}
	if err = cmp.Or(err, refuseReleased(findOp, rec)); err != nil {
		return out, err
	}
	if err = b.findKept(ctx, l, in.Key, &out); err == nil && !out.KeepsObjects {
		out.Backup, out.Etcd, err = b.readWhole(ctx, l, in.Key)
	}
	if err != nil {
		return out, err
	}
	if !out.FromCopy {
		return out, b.recoverClaims(ctx, rec, secrets.Value{})
	}
	out.Record.Recovery = nil // an unfinished one, during which the copy was made
	out.Record.Owner = recoveredOwner(rec, l.last)
	out.Record.Inherit(l.last)
	if out.KeepsObjects {
		out.Record.VersionsAhead = aheadOf(rec, l.last)
	}
	if l.last.Phase == cluster.PhaseDeleted {
		// Nothing but a recovery, or its deletion, may continue from here.
		out.Record.Phase, out.Record.Failure = cluster.PhaseFailed, "it was deleted, and its recovery has not begun"
		out.Record.Recovery = &cluster.Recovery{Key: out.Backup.Key, Where: in.Where}
	}
	if err := b.putBack(ctx, rec, l.objects); err != nil {
		return out, err
	}
	_, err = b.Store.PutRecord(ctx, out.Record, l.revision) // last, so that one that can be read has its secrets
	return out, err
}

const findOp = "find the backup"

// lostRecord is the record of a cluster that is to be recovered.
type lostRecord struct {
	// rec is the one to use. last is the one that the store had, if any, at revision.
	rec, last cluster.Record
	revision  int64
	// objects were copied with the record, if that is fromCopy.
	objects            map[string]secrets.Value
	fromCopy, outdated bool
	// backups is nil if the recovery needs none.
	backups BackupStore
}

// findRecord reads the record of the cluster that a backup is of; without a key, of the last one with the name.
func (b *Backups) findRecord(ctx context.Context, in FindBackupInput) (l lostRecord, err error) {
	ref, err := backedUp(in.Key)
	if in.Key != "" && (err != nil || ref.Name != in.Name) {
		return l, fault.New(fault.Unsafe, findOp, "%s is not the key of a backup of cluster %q", in.Key, in.Name)
	}
	l.last, l.revision, err = b.Store.Record(ctx, in.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return l, err
	}
	l.rec, l.fromCopy = l.last, err != nil || l.last.Phase == cluster.PhaseDeleted
	where, copies := cmp.Or(in.Where, l.last.RestoresFrom()), recordCopies{store: b.Store, stores: b.Stores}
	switch {
	case l.fromCopy:
		err = b.readCopy(ctx, &l, where, cluster.Ref{Name: in.Name, UID: ref.UID})
	case in.Key == "":
		l.outdated = copies.tryCatchUp(ctx, l.last.Ref, where, isLater)
	case l.last.Ref != ref:
		return l, fault.New(fault.Conflict, findOp,
			"the backup belongs to a deleted cluster (uid %s), and another cluster now has its name (uid %s); delete that one first: %s",
			ref.UID, l.last.Ref.UID, remedy.Delete(ref.Name))
	default:
		if l.backups, err = b.Stores.Open(ctx, where); err != nil {
			return l, err
		}
		copies.backups = l.backups
		l.outdated, err = copies.catchUp(ctx, ref, isLater)
	}
	if l.outdated {
		l.rec, _, err = b.Store.Record(ctx, in.Name)
	}
	return l, err
}

// readCopy reads what was copied beside the backups of a cluster, which then stay for a while. ref may lack the uid.
func (b *Backups) readCopy(ctx context.Context, l *lostRecord, where string, ref cluster.Ref) (err error) {
	if l.backups, err = b.Stores.Open(ctx, where); err != nil {
		return err
	}
	if ref.UID == "" {
		newest, _, err := l.backups.CopiedRecord(ctx, ref.Name, "")
		if err != nil {
			return err
		}
		ref = newest.Ref
	}
	if err := b.Stores.Prolong(ctx, ref, b.Now().Add(whileRecovering)); err != nil {
		return err
	}
	l.rec, l.objects, err = l.backups.CopiedRecord(ctx, ref.Name, ref.UID)
	if l.last.Ref == l.rec.Ref && l.last.Replica.Generation >= l.rec.Replica.Generation { // the bucket may have lost the later one
		l.rec.Replica = l.last.Replica
		if l.rec.Spec.HasReplica() { // a former bucket still answers, and lacks the last writes; the last image may never have run
			l.rec.Spec.Kine.URL, l.rec.Spec.Kine.CA = l.last.Spec.Kine.URL, l.last.Spec.Kine.CA
			l.rec.SpecDigest = activities.SpecDigestOf(l.rec)
		}
	}
	return err
}

// readWhole reads a backup to its end, and notes beside it what that has shown.
func (b *Backups) readWhole(ctx context.Context, l lostRecord, key string) (found cluster.StoredBackup, has cluster.EtcdSnapshot, err error) {
	if found, err = l.backups.Backup(ctx, key); err != nil {
		return found, has, err
	}
	has, err = b.Files.Check(ctx, func(w io.Writer) error { return l.backups.ReadBackup(ctx, found, w) })
	if err == nil {
		err = ofCluster(l.rec, has.Members)
	}
	return found, has, noteCheck(ctx, l.backups, found, cluster.BackupProof{At: b.Now().UTC(), EtcdSnapshot: has}, err)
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
	return fault.New(fault.Conflict, op, "it belongs to a cluster that is unmanaged (uid %s), which Ichor does not recover", rec.Ref.UID)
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
