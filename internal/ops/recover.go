package ops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// RecoverRequest creates a lost or deleted cluster again.
type RecoverRequest struct {
	ClusterRequest
	// Backup is a key or "latest". Without one it is the newest, and with kine none.
	Backup string `json:"backup,omitempty"`
	// From is that of a BackupsQuery, and Pool that of a RestoreRequest.
	From string         `json:"from,omitempty"`
	Pool cluster.Source `json:"pool,omitzero"`
}

func (r *RecoverRequest) subject() Subject {
	s := ofCluster(&r.ClusterRequest, Part("backup", r.Backup))
	s.OnlyDirect = onlyDirect(r.From != "" || r.Pool != cluster.Source{}, "--from or --file", "recover", r.Cluster)
	return s
}

func (a lifecycler) DescribeRecovery(ctx context.Context, r RecoverRequest) (Preview, error) {
	find := &backupFinder{in: a.in}
	defer find.close()
	found, rec, err := lostCluster(ctx, find, r.Cluster, r.Backup, r.From)
	if err = cmp.Or(err, checkSeenCluster(r.Seen, r.Cluster, rec)); err != nil {
		return Preview{}, err
	}
	return Preview{Text: recoverText(rec, found), Key: found.Key, Seen: Seen{UID: rec.Ref.UID}}, nil
}

// Recover starts RecoverCluster, or RestoreCluster if the cluster's node groups still run.
func (a lifecycler) Recover(ctx context.Context, r RecoverRequest) (out Started, err error) {
	name, find := r.Cluster, &backupFinder{in: a.in}
	defer find.close()
	found, rec, err := lostCluster(ctx, find, name, r.Backup, r.From)
	if err = cmp.Or(err, checkSeenCluster(r.Seen, name, rec)); err != nil {
		return out, err
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	if r.From == "" && rec.Phase == cluster.PhaseReady && isRunning(ctx, t, GroupName{Cluster: name, Group: cluster.ControlPlaneGroup}) {
		return a.restore(ctx, r.ClusterRequest, api.RestoreInput{OnlyIfGone: true, Pool: r.Pool}, found) // the groups make the machines
	}
	out.Run, err = a.start(ctx, t, r.ID, Run{Cluster: name, Type: api.TypeRecoverCluster}, "recover from "+found.source(), cluster.PhaseCreating, rec,
		api.RecoverInput{Cluster: name, Key: found.Key, Where: r.From, Pool: r.Pool})
	return out, err
}

// recoverText says what a recovery does and loses. Only the worker can tell whether a database is empty.
func recoverText(rec cluster.Record, from chosen) string {
	text := fmt.Sprintf("This creates new machines for cluster %q", rec.Ref.Name)
	switch {
	case !rec.Spec.HasDatabase():
		return text + fmt.Sprintf(" and restores etcd from %s. %s", from, from.lost(time.Now()))
	case rec.Spec.HasReplica() && from.Key == "":
		return text + ". " + fromReplica
	case rec.Spec.HasReplica():
		return text + fmt.Sprintf(". %s Only if the replica is empty or damaged, they come from %s. In that case: %s", fromReplica, from, from.lost(time.Now()))
	case from.Key == "":
		return text + ". " + objectsStay
	}
	return text + fmt.Sprintf(". %s Only if it is empty, it gets those of %s. In that case: %s", objectsStay, from, from.lost(time.Now()))
}

// lostCluster finds a backup of a cluster, also if the cluster was deleted or its record is lost. Without a key that is the newest one, and
// with kine none.
func lostCluster(ctx context.Context, a *backupFinder, name, key, from string) (chosen, cluster.Record, error) {
	st, err := storeOf(ctx, a.in)
	if err != nil {
		return chosen{}, cluster.Record{}, err
	}
	rec, err := ReadRecord(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return chosen{}, rec, err
	}
	if err := RefuseReleased(rec); err != nil {
		return chosen{}, rec, err
	}
	missing := err != nil || rec.Phase == cluster.PhaseDeleted
	if key == "" && !missing && rec.Spec.HasDatabase() {
		return chosen{}, rec, nil
	}
	return lostBackup(ctx, a, st, rec, lostRequest{name: name, key: key, from: from, missing: missing})
}

// lostRequest has the arguments of ichor recover. missing says that the store has no record of the cluster, or that of its deletion.
type lostRequest struct {
	name, key, from string
	missing         bool
}

// lostBackup is the part of lostCluster that reads the store of backups.
func lostBackup(ctx context.Context, a *backupFinder, st *store.Store, rec cluster.Record, r lostRequest) (chosen, cluster.Record, error) {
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
		return chosen{}, rec, err
	}
	if from != "" {
		rec.Spec.Backup = &cluster.Backup{Where: from}
		rec.Recovery = nil
	}
	backups, err := a.backupStore(ctx, st, rec)
	if err != nil {
		return chosen{}, rec, err
	}
	if !missing && uid != "" && uid != rec.Ref.UID {
		return chosen{}, rec, nameIsTaken(ctx, backups, name, uid, key)
	}
	if missing {
		c, err := backups.Backups().CopiedCluster(ctx, name, uid)
		if err != nil {
			return chosen{}, rec, err
		}
		if rec = c.Record; r.key == "" && rec.Spec.HasDatabase() {
			return chosen{}, rec, nil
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
		return "", badRequest{fmt.Errorf("--backup: is not the key of a backup of this cluster; %s lists them", remedy.ListBackups(name))}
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
