package starter

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
)

func newRecover(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "recover NAME",
		Short: "Recreate a lost or deleted cluster from a backup or its database",
		Long: `recover recreates a cluster that was deleted or has lost all its machines, even if
Temporal's data is lost. It uses the recorded spec and keys, and restores etcd from a
backup. Kubernetes changes since that backup are lost.

With the datastore kine, the objects stay as they are in the database, and no backup is
needed. An empty database is refused, unless --backup names the backup to load into it.
With sqlite, the same holds for its replica, which may lack the last writes.

Exit codes: 4 if a control plane machine still exists (use ichor restore), 5 if there is no
backup.

It needs the store, its key and the cloud account. It deletes nothing; after a failure, run
it again. If the node groups are still running in Temporal, it works like ichor restore.

Afterwards this installation manages the cluster, and workers of the previous one
stop. --take-over makes only that switch, for a running cluster.`,
		Example: `  ichor recover demo
  ichor recover demo --from s3://backups?region=eu-central-1`,
		Args: cobra.ExactArgs(1),
	}
	key := c.Flags().String("backup", backupfind.NewestSnapshot, "key of a backup, or \"latest\" for the newest verified one")
	from := c.Flags().String("from", "", "URL of the backup store, if the cluster's record is lost")
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	onlyTakeOver := c.Flags().Bool("take-over", false, "transfer a running cluster to this installation; restore nothing")
	file := newRepairFile(c)
	c.MarkFlagsMutuallyExclusive("take-over", "file")
	c.MarkFlagsMutuallyExclusive("take-over", "patches")
	c.MarkFlagsMutuallyExclusive("take-over", "backup")
	c.MarkFlagsMutuallyExclusive("take-over", "from")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := runs.ValidName(name); err != nil {
			return err
		}
		if *onlyTakeOver {
			return takeOver(ctx, a, name, *yes)
		}
		if !cmd.Flags().Changed("backup") {
			*key = ""
		} else if _, err := backupfind.UIDOfBackup(name, *key); err != nil {
			return err
		}
		via, r := a.Runs.Operations(), ops.RecoverRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, Backup: *key, From: *from}
		var err error
		if r.Admins, err = file.load(ctx, a, name); err != nil {
			return err
		}
		r.Patches = file.planePatches()
		p, err := cli.Invoke(ctx, a.Terminal, via, ops.DescribeRecovery, r)
		if err != nil {
			return err
		}
		if r.Pool, err = file.store(ctx, a); err != nil {
			return err
		}
		if err := confirmOrTell(a.Terminal, "recover cluster "+name, p.Text, name, *yes); err != nil {
			return err
		}
		if err := passRecordedCredentials(ctx, a, name, *from); err != nil {
			return err
		}
		r.Backup, r.Seen = p.Key, p.Seen
		return repair(ctx, a, ops.Recover, r, false)
	}
	return c
}

// passRecordedCredentials gives the local worker those of a cluster again, since ichor up removes them after a deletion, and those of the
// backup's store. The recovery takes a lost record from the backup, and names the variables that it lacks.
func passRecordedCredentials(ctx context.Context, a *cli.App, name, from string) error {
	if a.Config.Local == nil {
		return nil
	}
	return a.Config.Local.PassCredentials(ctx, a.Err, cli.SpecNeeds(a.Store.RecordReader(ctx, name)().Spec, from))
}
