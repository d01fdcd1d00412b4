package starter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/exportcmd"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

func newDelete(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a cluster and its cloud resources",
		Long: `delete cancels any running operation, and takes a last backup if the cluster answers. Then it
deletes every cloud resource with the cluster's tags, and verifies that none is left. It is
safe to repeat, and also works after a failed creation or the loss of Temporal's database.
Machines of a pool are reset, but not their data disks; delete waits for dirty ones until
they return or are forgotten.

Volumes are kept unless you pass --delete-volumes, which also works after the cluster is
deleted. ichor status lists kept volumes until they are gone. Once another cluster has the
name, only --delete-volumes-of deletes them.

Load balancers created by the cluster's controllers are deleted too. Backups are kept for 30
days by default. With the datastore kine, the objects stay in the database, and delete
prints how to drop its tables.

The request includes the cluster's uid, so it cannot delete a later cluster with the same
name. If the store is unreadable, delete says so and uses only the name.

An imported cluster needs --reset-imported, since Ichor has not installed its machines. An
unfinished import is only removed from the store.

An unmanaged cluster is never deleted. --forget removes its record and keys from the store, which
frees its name. Its machines and backups stay.`,
		Args: cobra.ExactArgs(1),
	}
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	volumes := c.Flags().Bool("delete-volumes", false, "also delete persistent volumes, except those with reclaim policy Retain")
	forget := c.Flags().Bool("forget", false, "remove an unmanaged cluster from the store; delete no machine")
	imported := c.Flags().Bool("reset-imported", false, "reset the machines of an imported cluster, too")
	skip := c.Flags().Bool("skip-failed-backup", false, "delete the cluster even if its last backup fails")
	of := c.Flags().String("delete-volumes-of", "", "delete only the volumes that the deleted cluster with this uid has kept")
	c.MarkFlagsMutuallyExclusive("forget", "delete-volumes", "delete-volumes-of")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := runs.ValidName(name); err != nil {
			return err
		}
		if cmd.Flags().Changed("delete-volumes-of") {
			return deleteKeptVolumes(ctx, a, name, *of, *yes)
		}
		if *forget {
			return exportcmd.ForgetCluster(ctx, a, name, *yes)
		}
		r := ops.DeleteRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, DeleteVolumes: *volumes, ResetImported: *imported, SkipFailedBackup: *skip}
		return deleteCluster(ctx, a, r, *yes)
	}
	return c
}

// deleteCluster asks, follows the deletion, and prints what it has left.
func deleteCluster(ctx context.Context, a *cli.App, r ops.DeleteRequest, yes bool) error {
	name := r.Cluster
	p, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.DescribeDeletion, r) // before the question, which may stay open for long
	if err != nil {
		return err
	}
	meant := p.Record
	r.Seen.UID, r.WasGone = meant.Ref.UID, !runs.IsLive(meant)
	pool := meant.Spec.Cloud.HasPool()
	if !pool {
		show.PrintControllerObjects(a.Err, meant, r.DeleteVolumes, time.Now())
	}
	if !yes && (!meant.Importing() || r.ResetImported) {
		if err := confirmDeletion(a.Terminal, name, meant.Spec, r.DeleteVolumes, p.Losses); err != nil {
			return err
		}
	}
	run, undone, err := followDeletion(ctx, a.Runs, r)
	if err != nil {
		return err
	}
	var result api.DeleteResult
	if err := a.Runs.FollowRun(ctx, a.Runs.Operations(), run, &result); err != nil {
		return err
	}
	if undone && result.Machines+result.Resources == 0 {
		result.Message = fmt.Sprintf("cluster %q is deleted: its creation was canceled and removed its resources", name)
	}
	if a.IsJSON() {
		return a.PrintResult(result)
	}
	fmt.Fprintln(a.Out)
	show.PrintLastBackup(a.Out, result)
	show.PrintMessage(a.Out,
		fmt.Sprintf("%s (%s, %s)", result.Message, phrase.Count(result.Machines, "machine"), phrase.Count(result.Resources, "resource")))
	if !pool {
		show.PrintKept(a.Out, result, time.Now())
	}
	show.PrintKeptDatabase(a.Out, result)
	return nil
}

// followDeletion returns the run that deletes the cluster: a running one, or a new one after the
// operation with the lock has stopped. It reports whether that was a creation, which may have
// removed all resources already.
func followDeletion(ctx context.Context, rc *cli.RunControl, r ops.DeleteRequest) (run ops.Run, undone bool, err error) {
	via := rc.Operations()
	first, err := cli.Invoke(ctx, rc.UI, via, ops.Delete, r)
	if err != nil || !first.Stopping {
		return first.Run, false, err
	}
	var discarded any
	err = rc.FollowRun(ctx, via, first.Run, &discarded)
	if failed, ok := errors.AsType[*report.RunError](err); ok {
		fmt.Fprintf(rc.UI.Err, "%s has ended: %v\n", first.Run.Type, failed)
	} else if err != nil {
		return run, false, err
	}
	r.Stopped = true
	second, err := cli.Invoke(ctx, rc.UI, via, ops.Delete, r)
	return second.Run, first.Creation, err
}

// confirmDeletion asks before a cluster is deleted.
func confirmDeletion(ui *cli.Terminal, name string, spec cluster.Spec, volumes bool, losses string) error {
	text := "This deletes cluster %q with all its machines, their disks and its load balancers. Its volumes stay."
	switch {
	case catalog.Of(spec.Cloud).Resets:
		text = "This deletes cluster %q. Its machines are reset, which wipes the data on their system disks, and return to the pool. Their data disks are kept."
	case volumes:
		text = "This deletes cluster %q with all its machines, their disks, its load balancers, and its volumes with their data."
	}
	if text = fmt.Sprintf(text, name) + losses; spec.HasDatabase() {
		text += " " + show.ObjectsStay(spec)
	}
	if spec.HasReplica() {
		text += " Writes that the control plane cannot upload are lost (for the lag, see: " + string(remedy.Status(name)) + ")."
	}
	return ui.Confirmed("delete cluster "+name, text, name)
}
