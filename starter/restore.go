package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// newestSnapshot is the value of --snapshot that means the last one.
const newestSnapshot = "latest"

func newRestore(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Restore a cluster from an etcd snapshot after its control planes are lost",
		Long: `restore is for a cluster that has lost its etcd for good: all control planes, or so many
that there is no quorum. It replaces all control planes, starts a new etcd from a snapshot
on one of them, and adds the others; workers reconnect by themselves. All changes in
Kubernetes since the snapshot are lost. The snapshot is read first: if it is damaged, nothing
changes.

restore refuses while a control plane has an etcd leader, while the Kubernetes API is
ready, and while a control plane whose machine runs does not answer: a firewall may be the
cause. The old control planes are turned off, and deleted when the restored cluster is
ready. After a failure, run restore again to continue.`,
		Example: `  ichor restore demo --snapshot latest
  ichor restore demo --snapshot backups/demo/8cfcea34f534/etcd/scheduled-20261224T080000.000Z`,
		Args: cobra.ExactArgs(1),
	}
	snapshot := c.Flags().String("snapshot", "", "store key of a backup or snapshot, or latest for the newest one that is complete")
	unreachable := c.Flags().Bool("unreachable-is-lost", false, "treat control planes as lost whose machines run but do not answer")
	yes := c.Flags().BoolP("yes", "y", false, "do not ask for confirmation; required where standard input is no terminal")
	detach := c.Flags().Bool("detach", false, "start the workflow and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if *snapshot == "" {
			return usageError{errors.New("which snapshot? set --snapshot to latest or to the key of one")}
		}
		found, err := storeAccess{a}.snapshot(ctx, name, *snapshot)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("This replaces all control planes of cluster %q and restores etcd from %s. %s", name, found, found.lost(time.Now()))
		if !*yes {
			if err := a.confirmed("restore cluster "+name, text, name); err != nil {
				return err
			}
		} else {
			fmt.Fprintln(a.err, printable(text))
		}
		return a.restore(ctx, api.RestoreInput{Cluster: name, UnreachableIsLost: *unreachable}, found, *detach)
	}
	return c
}

// restore runs RestoreCluster with a snapshot.
func (a *app) restore(ctx context.Context, in api.RestoreInput, from chosen, detach bool) error {
	in.Snapshot.Key, in.Snapshot.SHA256, in.Snapshot.Bytes = from.Key, from.SHA256, from.Bytes
	return a.repair(ctx, in.Cluster, in.Cluster, api.TypeRestoreCluster, in.Cluster+": restore from "+from.Key, in, detach)
}

// snapshot finds a stored snapshot of a cluster.
func (a storeAccess) snapshot(ctx context.Context, name, key string) (chosen, error) {
	st, rec, err := a.openRecord(ctx, name)
	if err != nil {
		return chosen{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	folder := store.InstancePrefix(rec.Ref) + snapshotFolder
	switch {
	case key == newestSnapshot:
		return a.newest(ctx, st, rec)
	case strings.HasPrefix(key, store.BackupPrefix(rec.Ref)):
		return a.backup(ctx, st, rec, key)
	case !strings.HasPrefix(key, folder):
		return chosen{}, usageError{fmt.Errorf("--snapshot: %q is not the key of a backup of this cluster; ichor backups %s lists them", key, name)}
	}
	found, at, err := st.StreamTime(ctx, key)
	return chosen{Stream: found, at: at}, err
}

// snapshotFolder has the snapshots that upgrades store, in the folder of a cluster.
const snapshotFolder = "etcd/"
