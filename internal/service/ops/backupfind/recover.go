package backupfind

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// LostCluster finds a backup of a cluster, also if the cluster was deleted or its record is lost. Without a key that is the newest one, and
// with kine none.
func LostCluster(ctx context.Context, a *Finder, name, key, from string) (Chosen, cluster.Record, error) {
	st, err := runs.StoreOf(ctx, a.Installation)
	if err != nil {
		return Chosen{}, cluster.Record{}, err
	}
	rec, err := runs.ReadRecord(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return Chosen{}, rec, err
	}
	if err := runs.RefuseReleased(rec); err != nil {
		return Chosen{}, rec, err
	}
	missing := err != nil || rec.Phase == cluster.PhaseDeleted
	if key == "" && !missing && rec.Spec.HasDatabase() {
		return Chosen{}, rec, nil
	}
	return lostBackup(ctx, a, st, rec, lostRequest{name: name, key: key, from: from, missing: missing})
}

// lostRequest has the arguments of ichor recover. missing says that the store has no record of the cluster, or that of its deletion.
type lostRequest struct {
	name, key, from string
	missing         bool
}

// lostBackup is the part of lostCluster that reads the store of backups.
func lostBackup(ctx context.Context, a *Finder, st *store.Store, rec cluster.Record, r lostRequest) (Chosen, cluster.Record, error) {
	name, key, from, missing := r.name, cmp.Or(r.key, NewestSnapshot), r.from, r.missing
	restored := rec.BootstrapMachine != "" && !rec.Spec.HasDatabase()
	continues := false
	if rec.Recovers() { // continue with the same backup, unless another one is named
		from = cmp.Or(from, rec.Recovery.Where)
		if key == NewestSnapshot && rec.Recovery.Key != "" {
			key, continues = rec.Recovery.Key, true
		}
	}
	uid, err := UIDOfBackup(name, key)
	if err != nil {
		return Chosen{}, rec, err
	}
	if from != "" {
		rec.Spec.Backup = &cluster.Backup{Where: from}
		rec.Recovery = nil
	}
	backups, err := a.BackupStore(ctx, st, rec)
	if err != nil {
		return Chosen{}, rec, err
	}
	if !missing && uid != "" && uid != rec.Ref.UID {
		return Chosen{}, rec, nameIsTaken(ctx, backups, name, uid, key)
	}
	if missing {
		c, err := backups.Backups().CopiedCluster(ctx, name, uid)
		if err != nil {
			return Chosen{}, rec, err
		}
		if rec = c.Record; r.key == "" && rec.Spec.HasDatabase() {
			return Chosen{}, rec, nil
		}
	}
	if key != NewestSnapshot {
		found, err := named(ctx, backups, key)
		if !continues || restored || !found.damaged && !fault.Is(err, fault.Invalid) {
			return found, rec, err
		} // it was found to be damaged before etcd was restored
	}
	found, err := newestOf(ctx, backups, rec)
	return found, rec, err
}

// UIDOfBackup returns the uid of the cluster in the key of a backup; it is empty for the newest backup.
func UIDOfBackup(name, key string) (string, error) {
	if key == NewestSnapshot {
		return "", nil
	}
	ref, ok := store.BackupOf(key)
	if !ok || ref.Name != name {
		return "", report.BadRequest{Err: fmt.Errorf("--backup: is not the key of a backup of this cluster; %s lists them", remedy.ListBackups(name))}
	}
	return ref.UID, nil
}

// nameIsTaken refuses the backup of a deleted cluster. It advises deleting the cluster that has its name only if the backup could be used then.
func nameIsTaken(ctx context.Context, backups *store.Store, name, uid, key string) error {
	const op, taken = "recover the cluster", "the backup belongs to a deleted cluster, and another one now has its name"
	found, err := named(ctx, backups, key)
	if err == nil {
		_, err = backups.Backups().CopiedCluster(ctx, name, uid)
	}
	switch {
	case err != nil:
		return fault.New(fault.Conflict, op, "%s; the backup cannot be read either: %v", taken, err)
	case found.damaged:
		return fault.New(fault.Conflict, op, "%s; the backup was also damaged at its last check", taken)
	}
	return fault.New(fault.Conflict, op, "%s; delete that first, with: %s", taken, remedy.Delete(name))
}
