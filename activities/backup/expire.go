package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/backupplan"
)

// PruneBackupsInput names a cluster.
type PruneBackupsInput struct {
	Ref cluster.Ref `json:"ref"`
}

// PruneBackupsResult counts what was deleted.
type PruneBackupsResult struct {
	Removed int `json:"removed,omitempty"`
	// Kept counts expired backups that the store does not delete, since its owner protects them.
	Kept int `json:"kept,omitempty"`
	// Unread says why backups in a former store do not expire.
	Unread []string `json:"unread,omitempty"`
}

// keptBackups is a store that has backups of a cluster.
type keptBackups struct {
	BackupStore
	where string
	all   []cluster.StoredBackup
	// left counts those that are not deleted.
	left int
}

func keptIn(ctx context.Context, ref cluster.Ref, where string, open func(context.Context, string) (BackupStore, error)) (*keptBackups, error) {
	store, err := open(ctx, where)
	if err != nil {
		return nil, err
	}
	all, err := store.Backups(ctx, ref)
	return &keptBackups{store, where, all, len(all)}, err
}

// PruneBackups deletes the scheduled backups that newer, proven ones replace, also in the stores that earlier specs have named. Others
// stay, and so do the source of an unfinished restore, and the one that tells when an etcd was last started for a test. Safe to repeat and to
// run at the same time, since the choice depends on the backups and their age alone.
func (b *Backups) PruneBackups(ctx context.Context, in PruneBackupsInput) (PruneBackupsResult, error) {
	defer attempt.Heartbeat(ctx, "deleting expired backups")()
	var out PruneBackupsResult
	rec, _, err := activities.ReadRecord(ctx, b.Store, in.Ref)
	if err != nil {
		return out, err
	}
	own, err := keptIn(ctx, in.Ref, rec.Spec.Backup.Store(), b.Stores.Open)
	if err != nil {
		return out, err
	}
	stores := []*keptBackups{own}
	for _, where := range rec.Former.Backups {
		former, err := keptIn(ctx, in.Ref, where, b.Stores.OpenFormer)
		if err != nil {
			out.Unread = append(out.Unread, err.Error())
			continue
		}
		stores = append(stores, former)
	}
	needed := []string{lastStarted(own.all, b.Now()), rec.Restoring.Key}
	if rec.Recovers() {
		needed = append(needed, rec.Recovery.Key)
	}
	if err := b.prune(ctx, stores, rec.Spec, needed, &out); err != nil {
		return out, err
	}
	return out, b.forgetEmpty(ctx, in.Ref, stores[1:])
}

// prune deletes the backups that others replace, wherever those are, except for those with needed keys.
func (b *Backups) prune(ctx context.Context, stores []*keptBackups, spec cluster.Spec, needed []string, out *PruneBackupsResult) error {
	in := map[string]*keptBackups{} // by key
	var ages []backupplan.BackupAge
	for _, p := range stores {
		for _, s := range p.all {
			// Two URLs may lead to one store, and a backup must not replace itself. It counts in the first store that has it.
			if wire.IsScheduled(s.Key) && in[s.Key] == nil {
				in[s.Key] = p
				age := backupplan.BackupAge{Name: s.Key, At: s.At, Proven: s.Usable()}
				if s.Proof != nil {
					age.Members = membersOf(spec, s.Proof.EtcdSnapshot)
				}
				ages = append(ages, age)
			}
		}
	}
	for _, key := range backupplan.ExpiredBackups(ages, spec.Backup.Kept(b.Settings.Keep)) {
		if slices.Contains(needed, key) {
			continue
		}
		switch err := in[key].DeleteBackup(ctx, key); {
		case fault.Is(err, fault.Unauthorized, fault.Invalid):
			out.Kept++
		case err != nil:
			return fmt.Errorf("delete an expired backup: %w", err)
		default:
			out.Removed++
			in[key].left--
		}
	}
	return nil
}

// leastRaise is how far the revision of a database rises at least, at a restore and after it has gone back.
const leastRaise = 1_000_000_000

// membersOf returns names that backups share only if nothing was dropped between them. A database has no members, so its revision tells that.
func membersOf(spec cluster.Spec, has cluster.EtcdSnapshot) []string {
	if spec.HasDatabase() {
		return []string{strconv.FormatInt(has.Revision/leastRaise, 10)}
	}
	return has.Members
}

// forgetEmpty deletes the copies of the record from former stores without backups, and forgets these stores.
func (b *Backups) forgetEmpty(ctx context.Context, ref cluster.Ref, former []*keptBackups) error {
	former = slices.DeleteFunc(former, func(p *keptBackups) bool { return p.left > 0 })
	if len(former) == 0 {
		return nil
	}
	rec, _, err := activities.ReadRecord(ctx, b.Store, ref)
	if err != nil {
		return err
	}
	// The spec may name one of them again since they were read.
	former = slices.DeleteFunc(former, func(p *keptBackups) bool { return p.where == rec.Spec.Backup.Store() })
	for _, p := range former {
		if err := p.DeleteBackups(ctx, ref); err != nil {
			return fmt.Errorf("delete the copies of the record in a previous backup store: %w", err)
		}
	}
	_, err = activities.SwapRecord(ctx, b.Store, b.Now, ref, func(rec *cluster.Record) (bool, error) {
		rec.Former.Backups = slices.DeleteFunc(rec.Former.Backups, func(where string) bool {
			return slices.ContainsFunc(former, func(p *keptBackups) bool { return p.where == where })
		})
		return true, nil
	})
	return err
}

// ExpireBackupsInput is empty.
type ExpireBackupsInput struct{}

// ExpireBackupsResult lists the clusters whose backups were deleted.
type ExpireBackupsResult struct {
	Clusters []cluster.Ref `json:"clusters,omitempty"`
}

// ExpireBackups deletes the backups of clusters that were deleted long enough ago. If a cluster was recovered, they
// stay. Safe to repeat.
func (b *Backups) ExpireBackups(ctx context.Context, _ ExpireBackupsInput) (ExpireBackupsResult, error) {
	defer attempt.Heartbeat(ctx, "deleting backups of deleted clusters")()
	var out ExpireBackupsResult
	ended, err := b.Stores.Ended(ctx)
	if err != nil {
		return out, err
	}
	var failed []error
	for _, e := range ended {
		if b.Now().Before(e.Until) {
			continue
		}
		switch deleted, err := b.expire(ctx, e); {
		case fault.Is(err, fault.Unauthorized, fault.Invalid): // protected by the owner of the store
			activity.GetLogger(ctx).Warn("the backups of a deleted cluster are kept", "cluster", e.Ref.Name, "uid", e.Ref.UID, "error", err)
		case err != nil: // those of other clusters go on
			failed = append(failed, fmt.Errorf("backups of the deleted cluster %q (uid %s): %w", e.Ref.Name, e.Ref.UID, err))
		case deleted:
			out.Clusters = append(out.Clusters, e.Ref)
		}
	}
	return out, errors.Join(failed...)
}

// expire deletes the backups of a deleted cluster, unless it was recovered: here, or elsewhere, which newer backups show. It begins with
// the newest store. While one does not answer, those in it and in older stores stay: a cluster that was recovered from there does not use
// the newer stores.
func (b *Backups) expire(ctx context.Context, e activities.EndedBackups) (deleted bool, err error) {
	rec, _, err := b.Store.Record(ctx, e.Ref.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return false, err
	}
	if err == nil && rec.Ref == e.Ref && rec.Phase != cluster.PhaseDeleted {
		return false, nil // ReopenRecord forgets the note
	}
	var stores []BackupStore
	var silent error
	open := b.Stores.Open
	for _, where := range slices.Backward(slices.Concat(e.Former, []string{e.Where})) {
		backups, last, err := lastIn(ctx, e.Ref, where, open)
		if err != nil {
			silent = err
			break
		}
		if last != nil && last.At.After(e.At) {
			activity.GetLogger(ctx).Warn("the backups of a deleted cluster are kept, "+
				"because it was recovered elsewhere", "cluster", e.Ref.Name, "uid", e.Ref.UID)
			return false, b.Stores.ForgetEnded(ctx, e.Ref)
		}
		stores, open = append(stores, backups), b.Stores.OpenFormer
	}
	for _, backups := range stores {
		if err := backups.DeleteBackups(ctx, e.Ref); err != nil {
			return false, err
		}
	}
	if silent != nil {
		return false, silent // the note stays, so that the rest is tried again
	}
	return true, b.Stores.ForgetEnded(ctx, e.Ref)
}

// lastIn opens a store and returns the newest backup in it, nil for none. A store that stays silent must not hold up the others.
func lastIn(
	ctx context.Context, ref cluster.Ref, where string, open func(context.Context, string) (BackupStore, error),
) (BackupStore, *cluster.StoredBackup, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	backups, err := open(ctx, where)
	if err != nil {
		return nil, nil, err
	}
	last, err := backups.LastBackup(ctx, ref, func(cluster.StoredBackup) bool { return true })
	return backups, last, err
}
