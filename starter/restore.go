package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// newestSnapshot is the value of --snapshot that means the last one.
const newestSnapshot = "latest"

func newRestore(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Replace all control planes after quorum is lost, or return to a backup",
		Long: `restore is for a cluster that has permanently lost etcd quorum. It replaces all control
planes and restores etcd from the latest backup, or from --snapshot. Kubernetes changes
since that snapshot are lost.

With the datastore kine, the objects stay as they are in the database, and no backup is
needed. Only --snapshot replaces them, after a backup of the present ones. That also works
on a healthy cluster, and with an empty database.

Exit codes: 4 if etcd may still be working, 5 if there is no snapshot.

Otherwise restore refuses while etcd has a leader or the Kubernetes API is ready. It always
refuses while a running control plane is unreachable, since a firewall may be the cause.

The snapshot is verified before anything changes. The old control planes are powered off,
and deleted once the restored cluster is ready. Worker nodes reconnect by themselves. If
objects went back, they are not deleted automatically until you run ichor unprotect. After
a failure, run restore again. On your own machines, the old control planes are reset first,
and can be taken again.`,
		Example: `  ichor restore demo
  ichor restore demo --snapshot backups/demo/8cfcea34f534/etcd/scheduled-20261224T080000.000Z`,
		Args: cobra.ExactArgs(1),
	}
	snapshot := c.Flags().String("snapshot", "", "key of a backup or snapshot, or \"latest\", which is the default with the datastore etcd")
	unreachable := c.Flags().Bool("unreachable-is-lost", false, "treat running but unreachable control planes as lost")
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	file := newPoolFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if *snapshot == "" && cmd.Flags().Changed("snapshot") {
			return usageError{errors.New("which snapshot? set --snapshot to latest or to the key of one")}
		}
		found, err := a.store.snapshot(ctx, name, *snapshot)
		if err != nil {
			return err
		}
		pool, err := storeNewPool(ctx, a, name, *file)
		if err != nil {
			return err
		}
		text := restoreText(name, a.store.meant(ctx, name), found)
		if !*yes {
			if err := a.confirmed("restore cluster "+name, text, name); err != nil {
				return err
			}
		} else {
			fmt.Fprintln(a.err, printable(text))
		}
		return a.restore(ctx, api.RestoreInput{Cluster: name, UnreachableIsLost: *unreachable, Pool: pool}, found, *detach)
	}
	return c
}

// restoreText says what a restore does and loses.
func restoreText(name string, rec cluster.Record, from chosen) string {
	text := fmt.Sprintf("This replaces all control planes of cluster %q", name)
	switch {
	case !rec.Spec.UsesKine():
		text += fmt.Sprintf(" and restores etcd from %s. %s", from, from.lost(time.Now()))
	case from.Key == "":
		text += ". " + objectsStay
	default:
		text += fmt.Sprintf(", and the objects in its database by those of %s. %s The present objects are backed up first; "+
			"if that fails, the restore waits for your decision. The Kubernetes API is down until the new control planes run.", from, from.lost(time.Now()))
	}
	if rec.Spec.Cloud.HasPool() {
		text += " The old control planes are reset first, which wipes their etcd data and the volumes on their system disks."
	}
	return text
}

const objectsStay = "The objects in its database stay as they are."

// restore runs RestoreCluster with a snapshot, or with none.
func (a *app) restore(ctx context.Context, in api.RestoreInput, from chosen, detach bool) error {
	in.Snapshot.Key, in.Snapshot.SHA256, in.Snapshot.Bytes = from.Key, from.SHA256, from.Bytes
	return a.repair(ctx, in.Cluster, in.Cluster, api.TypeRestoreCluster, in.Cluster+": restore from "+from.source(), in, detach)
}

// snapshot finds a stored snapshot of a cluster. Without a key that is the newest one, and with kine none.
func (a storeAccess) snapshot(ctx context.Context, name, key string) (chosen, error) {
	st, rec, err := a.openRecord(ctx, name)
	if err != nil {
		return chosen{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	folder := store.InstancePrefix(rec.Ref) + snapshotFolder
	if key == newestSnapshot && rec.Restoring.Key != "" { // the unfinished restore has made a newer backup, of what it replaces
		key = rec.Restoring.Key
	}
	switch {
	case key == "" && rec.Spec.UsesKine():
		return chosen{}, nil
	case key == "", key == newestSnapshot:
		return a.newest(ctx, st, rec)
	case strings.HasPrefix(key, store.BackupPrefix(rec.Ref)):
		return a.backup(ctx, st, rec, key)
	case !strings.HasPrefix(key, folder):
		return chosen{}, usageError{fmt.Errorf("--snapshot: %q is not the key of a backup of this cluster; %s lists them", key, remedy.ListBackups(name))}
	}
	found, at, err := st.Streams().GetWithTime(ctx, key)
	return chosen{Stream: found, at: at}, err
}

// snapshotFolder has the snapshots that upgrades store, in the folder of a cluster.
const snapshotFolder = "etcd/"
