package starter

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newRestore(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Replace all control planes after quorum is lost, or return to a backup",
		Long: `restore is for a cluster that has permanently lost etcd quorum. It replaces all control
planes and restores etcd from the latest backup, or from --snapshot. Kubernetes changes
since that snapshot are lost. What a control plane still has of etcd is backed up first, and
never counts as the latest backup.

With the datastore kine, the objects stay as they are in the database, and no backup is
needed. Only --snapshot replaces them, after a backup of the present ones. That also works
on a healthy cluster, and with an empty database.

With sqlite, the objects come from the replica, or from --snapshot. A control plane that
runs uploads its last writes first, so restore is also how it gets a new machine. If its
disk may have writes that the replica lacks, restore waits for ichor resume.

Exit codes: 4 if etcd may still be working or local volumes would be lost, 5 if there is
no snapshot.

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
	skip := c.Flags().Bool("skip-failed-backup", false, "restore even if the present objects cannot be backed up")
	lose := c.Flags().StringSlice("lose", nil, cli.LoseUsage)
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	file := newRepairFile(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if *snapshot == "" && cmd.Flags().Changed("snapshot") {
			return cli.UsageError{Err: errors.New("which snapshot? set --snapshot to latest or to the key of one")}
		}
		via := a.Runs.Operations()
		r := ops.RestoreRequest{
			ClusterRequest: ops.ClusterRequest{Cluster: name}, Snapshot: *snapshot, UnreachableIsLost: *unreachable, SkipFailedBackup: *skip, Lose: *lose,
		}
		var err error
		if r.Admins, err = file.load(ctx, a, name); err != nil {
			return err
		}
		r.Patches = file.planePatches()
		p, err := cli.Invoke(ctx, a.Terminal, via, ops.DescribeRestore, r)
		if err != nil {
			return err
		}
		if r.Pool, err = file.store(ctx, a); err != nil {
			return err
		}
		if err := confirmOrTell(a.Terminal, "restore cluster "+name, p.Text, name, *yes); err != nil {
			return err
		}
		r.Snapshot, r.Seen = p.Key, p.Seen
		return repair(ctx, a, ops.Restore, r, *detach)
	}
	return c
}

// confirmOrTell asks before something is lost. With yes it only says what.
func confirmOrTell(ui *cli.Terminal, op, text, name string, yes bool) error {
	if !yes {
		return ui.Confirmed(op, text, name)
	}
	fmt.Fprintln(ui.Err, phrase.Printable(text))
	return nil
}
