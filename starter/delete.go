package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

func newDelete(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a cluster and its cloud resources",
		Long: `delete cancels any running operation, deletes every cloud resource with the cluster's tags,
and verifies that none is left. It is safe to repeat, and also works after a failed creation
or the loss of Temporal's database. Machines of a pool are reset and keep their data disks;
delete waits for dirty ones until they return or are forgotten.

Volumes are kept unless you pass --delete-volumes, which also works after the cluster is
deleted.

Load balancers created by the cluster's controllers are deleted too. Backups are kept for 30
days by default. With the datastore kine, the objects stay in the database, and delete
prints how to drop its tables.

The request includes the cluster's uid, so it cannot delete a later cluster with the same
name. If the store is unreadable, delete says so and uses only the name.

An imported cluster needs --reset-imported, since Ichor has not installed its machines. An
unfinished import is only removed from the store.

A released cluster is never deleted. --forget removes its record and keys from the store, which
frees its name. Its machines and backups stay.`,
		Args: cobra.ExactArgs(1),
	}
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	volumes := c.Flags().Bool("delete-volumes", false, "also delete persistent volumes, except those with reclaim policy Retain")
	forget := c.Flags().Bool("forget", false, "remove a released cluster from the store; delete no machine")
	imported := c.Flags().Bool("reset-imported", false, "reset the machines of an imported cluster, too")
	c.MarkFlagsMutuallyExclusive("forget", "delete-volumes")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := validName(name); err != nil {
			return err
		}
		if *forget {
			return exportCommands{a}.forget(ctx, name, *yes)
		}
		a.store.tellOwner(ctx, name, afterDeletion)
		meant := a.store.meant(ctx, name) // before the question, which may stay open for long
		if err := cmp.Or(refuseReleased(meant), plan.KeepsImported(meant, *imported)); err != nil {
			return err
		}
		pool := meant.Spec.Cloud.HasPool()
		if !pool {
			printMade(a.err, meant, *volumes, time.Now())
		}
		if !*yes && (!meant.Importing() || *imported) {
			if err := a.confirm(name, meant.Spec, *volumes); err != nil {
				return err
			}
		}
		t, err := a.temporal.dial(ctx)
		if err != nil {
			return err
		}
		defer t.Close()
		run, undone, err := a.deletion(ctx, t, meant, api.DeleteInput{Name: name, DeleteVolumes: *volumes, ResetImported: *imported})
		if err != nil {
			return err
		}
		var result api.DeleteResult
		if err := a.runs.follow(ctx, t, name, api.TypeDeleteCluster, run, &result); err != nil {
			return err
		}
		if undone && result.Machines+result.Resources == 0 {
			result.Message = fmt.Sprintf("cluster %q is deleted: its creation was canceled and removed its resources", name)
		}
		if a.isJSON() {
			return a.printResult(result)
		}
		fmt.Fprintln(a.out)
		printMessage(a.out, fmt.Sprintf("%s (%s, %s)", result.Message, count(result.Machines, "machine"), count(result.Resources, "resource")))
		if !pool {
			printKept(a.out, result, time.Now())
		}
		printKeptDatabase(a.out, result)
		return nil
	}
	return c
}

// deletion returns the run that deletes the cluster: a running one, or a new one after the
// operation with the lock has stopped. It reports whether that was a creation, which may have
// removed all resources already.
func (a *app) deletion(
	ctx context.Context, t client.Client, meant cluster.Record, in api.DeleteInput,
) (run client.WorkflowRun, undone bool, err error) {
	name := in.Name
	held, err := describe(ctx, t, name)
	if err != nil {
		return nil, false, err
	}
	if held != nil && held.Running {
		if held.Type == api.TypeDeleteCluster && !a.queue.strandedRun(ctx, t, cluster.LifecycleID(name)).mistaken() {
			fmt.Fprintf(a.err, "The cluster is already being deleted (run %s).\n", held.RunID)
			return t.GetWorkflow(ctx, cluster.LifecycleID(name), held.RunID), false, nil
		}
		if err := a.store.stillMeant(ctx, name, meant); err != nil {
			return nil, false, err
		}
		if undone, err = a.runs.stopForDeletion(ctx, t, name, held); err != nil {
			return nil, false, err
		}
		if !isLive(meant) { // the operation may have written a record since
			meant = a.store.meant(ctx, name)
		}
	}
	in.UID = meant.Ref.UID
	run, err = a.runs.start(ctx, t, name, api.TypeDeleteCluster, name+": delete", "",
		[]temporal.SearchAttributeUpdate{api.AttrPhase.ValueSet(string(cluster.PhaseDeleting))}, in)
	return run, undone, err
}

// stopForDeletion cancels the operation with the lock and waits for its end. It reports whether that was a creation that had begun.
func (rc *runControl) stopForDeletion(ctx context.Context, t client.Client, name string, held *lifecycle) (undone bool, err error) {
	fmt.Fprintf(rc.ui.err, "Canceling %s (run %s) and waiting until it has stopped.\n", held.Type, held.RunID)
	if err := t.CancelWorkflow(ctx, cluster.LifecycleID(name), held.RunID); err != nil && !ended(err) {
		return false, connect.CLI.Fault("cancel "+held.Type, err)
	}
	switch text, err := rc.queue.endUnbegun(ctx, t, name, held.RunID); {
	case err != nil:
		return false, err
	case text != "":
		fmt.Fprintln(rc.ui.err, text+".")
		return false, nil
	}
	var discarded any
	err = rc.follow(ctx, t, name, held.Type, t.GetWorkflow(ctx, cluster.LifecycleID(name), held.RunID), &discarded)
	if failed, ok := errors.AsType[*runError](err); ok {
		fmt.Fprintf(rc.ui.err, "%s has ended: %v\n", held.Type, failed)
		err = nil
	}
	return held.runsAs() == api.TypeProvisionCluster, err
}

func isLive(rec cluster.Record) bool { return rec.Ref.UID != "" && rec.Phase.Managed() }

// stillMeant fails if the cluster that was meant has been deleted since. The running operation is then that of a later cluster,
// which may not have written its record yet.
func (a storeAccess) stillMeant(ctx context.Context, name string, meant cluster.Record) error {
	if !isLive(meant) {
		return nil
	}
	st, now, err := a.openRecord(ctx, name)
	if err != nil {
		return err
	}
	_ = st.Close() // nothing is buffered
	if isLive(now) && now.Ref.UID == meant.Ref.UID {
		return nil
	}
	return fault.New(fault.Conflict, "delete cluster "+name,
		"the cluster with uid %s was already deleted; nothing was changed; check which cluster has its name now: %s", meant.Ref.UID, remedy.Status(name))
}

// confirm asks before a cluster is deleted.
func (ui *console) confirm(name string, spec cluster.Spec, volumes bool) error {
	text := "This deletes cluster %q with all its machines, their disks and its load balancers. Its volumes stay."
	switch {
	case spec.Cloud.HasPool():
		text = "This deletes cluster %q. Its machines are reset, which wipes the data on their system disks, and return to the pool. Their data disks are kept."
	case volumes:
		text = "This deletes cluster %q with all its machines, their disks, its load balancers, and its volumes with their data."
	}
	if text = fmt.Sprintf(text, name); spec.UsesKine() {
		text += " " + staysInDatabase(spec.Kine.URL)
	}
	return ui.confirmed("delete cluster "+name, text, name)
}

func validName(name string) error {
	probe := cluster.Cluster{Metadata: cluster.Metadata{Name: name}}
	for _, p := range probe.Validate() {
		if p.Field == "metadata.name" {
			return usageError{fmt.Errorf("the cluster name %s", p.Reason)}
		}
	}
	return nil
}
