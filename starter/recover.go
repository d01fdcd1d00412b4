package starter

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func newRecover(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "recover NAME",
		Short: "Recreate a lost or deleted cluster from a backup or its database",
		Long: `recover recreates a cluster that was deleted or has lost all its machines, even if
Temporal's data is lost. It uses the recorded spec and keys, and restores etcd from a
backup. Kubernetes changes since that backup are lost.

With the datastore kine, the objects stay as they are in the database, and no backup is
needed. An empty database is refused, unless --backup names the backup to load into it.

Exit codes: 4 if a control plane machine still exists (use ichor restore), 5 if there is no
backup.

It needs the store, its key and the cloud account. It deletes nothing; after a failure, run
it again. If the node groups are still running in Temporal, it works like ichor restore.

Afterwards this Temporal namespace manages the cluster, and workers of the previous one
stop. --take-over makes only that switch, for a running cluster.`,
		Example: `  ichor recover demo
  ichor recover demo --from s3://backups?region=eu-central-1`,
		Args: cobra.ExactArgs(1),
	}
	key := c.Flags().String("backup", newestSnapshot, "key of a backup, or \"latest\" for the newest verified one")
	from := c.Flags().String("from", "", "URL of the backup store, if the cluster's record is lost")
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	takeOver := c.Flags().Bool("take-over", false, "transfer a running cluster to this Temporal namespace; restore nothing")
	file := newPoolFlag(c)
	c.MarkFlagsMutuallyExclusive("take-over", "file")
	c.MarkFlagsMutuallyExclusive("take-over", "backup")
	c.MarkFlagsMutuallyExclusive("take-over", "from")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := validName(name); err != nil {
			return err
		}
		if *takeOver {
			return a.store.takeOver(ctx, name, *yes)
		}
		if !cmd.Flags().Changed("backup") {
			*key = ""
		} else if _, err := uidOfBackup(name, *key); err != nil {
			return err
		}
		found, rec, err := a.store.lostCluster(ctx, name, *key, *from)
		if err != nil {
			return err
		}
		pool, err := storeNewPool(ctx, a, name, *file)
		if err != nil {
			return err
		}
		text := recoverText(rec, found)
		if !*yes {
			if err := a.confirmed("recover cluster "+name, text, name); err != nil {
				return err
			}
		} else {
			fmt.Fprintln(a.err, printable(text))
		}
		t, err := a.temporal.dial(ctx)
		if err != nil {
			return err
		}
		defer t.Close()
		if *from == "" && rec.Phase == cluster.PhaseReady && isRunning(ctx, t, groupName{name, cluster.ControlPlaneGroup}) {
			return a.restore(ctx, api.RestoreInput{Cluster: name, OnlyIfGone: true, Pool: pool}, found, false) // the groups make the machines
		}
		if err := a.queue.served(ctx, t, api.TypeRecoverCluster); err != nil {
			return err
		}
		run, err := a.runs.start(ctx, t, name, api.TypeRecoverCluster, name+": recover from "+found.source(), "", []temporal.SearchAttributeUpdate{
			api.AttrPhase.ValueSet(string(cluster.PhaseCreating)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
		}, api.RecoverInput{Cluster: name, Key: found.Key, Where: *from, Pool: pool})
		if err != nil {
			return err
		}
		return a.followRecovery(ctx, t, name, run)
	}
	return c
}

// recoverText says what a recovery does and loses. Only the worker can tell whether a database is empty.
func recoverText(rec cluster.Record, from chosen) string {
	text := fmt.Sprintf("This creates new machines for cluster %q", rec.Ref.Name)
	switch {
	case !rec.Spec.UsesKine():
		return text + fmt.Sprintf(" and restores etcd from %s. %s", from, from.lost(time.Now()))
	case from.Key == "":
		return text + ". " + objectsStay
	}
	return text + fmt.Sprintf(". %s Only if it is empty, it gets those of %s. In that case: %s", objectsStay, from, from.lost(time.Now()))
}

// followRecovery follows a run of RecoverCluster and prints its result.
func (a *app) followRecovery(ctx context.Context, t client.Client, name string, run client.WorkflowRun) error {
	var out api.RecoverResult
	if err := a.runs.follow(ctx, t, name, api.TypeRecoverCluster, run, &out); err != nil {
		return err
	}
	if a.isJSON() {
		return cmp.Or(a.printResult(out), missingNodesError(name, out.Missing), addonsError(name, out.FailedAddons()))
	}
	fmt.Fprintln(a.out)
	printMessage(a.out, out.Message)
	printRefusals(a.out, "Warnings", out.Warnings())
	return cmp.Or(missingNodesError(name, out.Missing), addonsError(name, out.FailedAddons()))
}

// lostCluster finds a backup of a cluster, also if the cluster was deleted or its record is lost. Without a key that is the newest one, and
// with kine none.
func (a storeAccess) lostCluster(ctx context.Context, name, key, from string) (chosen, cluster.Record, error) {
	st, err := a.openStore(ctx)
	if err != nil {
		return chosen{}, cluster.Record{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, err := record(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return chosen{}, rec, err
	}
	if err := refuseReleased(rec); err != nil {
		return chosen{}, rec, err
	}
	missing := err != nil || rec.Phase == cluster.PhaseDeleted
	if key == "" && !missing && rec.Spec.UsesKine() {
		return chosen{}, rec, nil
	}
	return a.lostBackup(ctx, st, rec, lostRequest{name: name, key: key, from: from, missing: missing})
}

// lostRequest has the arguments of ichor recover. missing says that the store has no record of the cluster, or that of its deletion.
type lostRequest struct {
	name, key, from string
	missing         bool
}

// lostBackup is the part of lostCluster that reads the store of backups.
func (a storeAccess) lostBackup(ctx context.Context, st *store.Store, rec cluster.Record, r lostRequest) (chosen, cluster.Record, error) {
	name, key, from, missing := r.name, cmp.Or(r.key, newestSnapshot), r.from, r.missing
	restored := rec.BootstrapMachine != "" && !rec.Spec.UsesKine()
	continues := false
	if rec.Recovers() { // continue with the same backup, unless another one is named
		from = cmp.Or(from, rec.Recovery.Where)
		if key == newestSnapshot && rec.Recovery.Key != "" {
			key, continues = rec.Recovery.Key, true
		}
	}
	uid, err := uidOfBackup(name, key)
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
		if rec = c.Record; r.key == "" && rec.Spec.UsesKine() {
			return chosen{}, rec, nil
		}
	}
	if key != newestSnapshot {
		found, err := named(ctx, backups, key)
		if !continues || restored || !found.damaged && !fault.Is(err, fault.Invalid) {
			return found, rec, err
		} // it was found to be damaged before etcd was restored
	}
	found, err := newestOf(ctx, backups, rec)
	return found, rec, err
}

// uidOfBackup returns the uid of the cluster in the key of a backup; it is empty for the newest backup.
func uidOfBackup(name, key string) (string, error) {
	if key == newestSnapshot {
		return "", nil
	}
	ref, ok := store.BackupOf(key)
	if !ok || ref.Name != name {
		return "", usageError{fmt.Errorf("--backup: is not the key of a backup of this cluster; %s lists them", remedy.ListBackups(name))}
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
