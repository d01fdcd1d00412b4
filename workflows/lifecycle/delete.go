package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/datastore"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepResources is a step of DeleteCluster that shows how far it is.
const stepResources = "delete network and endpoint"

// DeleteCluster takes a last backup if the cluster answers. Then it deletes all resources with the cluster's tags and the load balancers
// that its controllers made, and lists them afterwards to prove that none is left. It also works for an incomplete cluster, after a loss
// of the Temporal database, and when run twice.
func DeleteCluster(ctx workflow.Context, in api.DeleteInput) (api.DeleteResult, error) {
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Name), api.TypeDeleteCluster); err != nil {
		return api.DeleteResult{}, err
	}
	if in.VolumesOf != "" { // no run of an older release has it
		return deleteKeptVolumes(ctx, cluster.Ref{Name: in.Name, UID: in.VolumesOf})
	}
	d := &deletion{Runbook: &runbook.Runbook{}, uid: in.UID, made: controllerCleanup{volumes: in.DeleteVolumes}}
	d.BlocksOnRefusal, d.resetsImported, d.skipsFailedBackup = true, in.ResetImported, in.SkipFailedBackup
	find := []runbook.Phase{{Name: "find the cluster", Do: d.find}}
	list, remove, end := d.steps()
	if d.opensLater(ctx) {
		list = slices.Insert(list, 0, runbook.Phase{Name: stepLastBackup, Do: d.lastBackup}, runbook.Phase{Name: "open the cloud account", Do: d.open})
	}
	if err := d.Begin(ctx, api.TypeDeleteCluster, cluster.Ref{Name: in.Name}, cluster.PhaseDeleting, slices.Concat(find, list, remove, end)); err != nil {
		return api.DeleteResult{}, err
	}
	err := d.Sequential(ctx, find)
	switch {
	case err != nil:
	case d.record.Importing():
		err = d.Step(ctx, "remove the import from the store", d.deleteImport)
	case d.record.Phase != cluster.PhaseDeleted:
		err = d.run(ctx, list, remove, end)
	case in.DeleteVolumes:
		err = d.Step(ctx, stepDeleteMade, d.deleteVolumesLater)
	}
	if err != nil {
		d.Progress.Failure = runbook.FailureOf(err)
		d.Details(ctx)
		return api.DeleteResult{}, err
	}
	d.result.Kept = append(d.result.Kept, d.formerVolumes()...)
	return d.result, nil
}

// steps are those after find: the ones that prepare, that delete at the same time, and that conclude.
func (d *deletion) steps() (list, remove, end []runbook.Phase) {
	list = []runbook.Phase{{Name: stepListMade, Do: d.listControllerResources}}
	remove = []runbook.Phase{
		{Name: "end node groups", Do: d.endGroups},
		{Name: "delete remaining machines", Do: d.machines},
		{Name: stepDeleteMade, Do: d.deleteControllerResources},
		{Name: stepResources, Do: d.resources},
		{Name: "clean up the image", Do: d.release},
	}
	end = []runbook.Phase{
		{Name: "confirm that nothing remains", Do: d.proveEmpty},
		{Name: "delete the secrets", Do: d.closeRecord},
	}
	return list, remove, end
}

// run runs the steps for a cluster that is not deleted yet.
func (d *deletion) run(ctx workflow.Context, list, remove, end []runbook.Phase) error {
	if err := d.Sequential(ctx, list); err != nil {
		return err
	}
	if d.record.Replica.Generation > 0 && !d.rollsBack {
		if err := d.Step(ctx, datastore.StepCloseReplica, d.closeReplica); err != nil {
			return err
		}
	}
	if err := d.deleteAll(ctx, remove); err != nil {
		return err
	}
	return d.Sequential(ctx, end)
}

// deletion is a running DeleteCluster, or the rollback of a creation.
type deletion struct {
	*runbook.Runbook
	uid    string         // of the cluster that is meant; may be empty
	record cluster.Record // as it was before the deletion
	result api.DeleteResult
	// resetsImported is the consent to delete an imported cluster.
	resetsImported bool
	// skipsFailedBackup is the consent to delete a cluster whose last backup fails.
	skipsFailedBackup bool
	// ended says that no group creates machines any more, and cleared that the cloud has accepted the
	// deletion of all machines, at clearedAt, or stuck why not.
	ended, cleared bool
	clearedAt      time.Time
	stuck          error
	made           controllerCleanup
	// rollsBack says that the creation has failed. attached are the policies that could not be detached.
	rollsBack bool
	attached  []string
}

// deleteAll runs steps at the same time. When one fails, the others continue, so that as much as possible
// is deleted.
func (d *deletion) deleteAll(ctx workflow.Context, steps []runbook.Phase) error {
	return runbook.ForEach(ctx, "step", len(steps), steps, func(ctx workflow.Context, s runbook.Phase) error {
		return d.Step(ctx, s.Name, s.Do)
	})
}

// find reads the record and opens the cloud account, unless that comes later.
func (d *deletion) find(ctx workflow.Context) error {
	rec, err := runbook.Call(ctx, &d.Caller, d.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: d.Ref().Name})
	if runbook.KindOf(err) == fault.NotFound {
		return runbook.Fail(fault.NotFound, "the store has no record of a cluster %q", d.Ref().Name)
	}
	if err != nil {
		return err
	}
	if d.uid != "" && d.uid != rec.Ref.UID {
		return runbook.Fail(fault.Conflict, "the request is for a different cluster named %q than the one with uid %s; nothing was deleted",
			rec.Ref.Name, rec.Ref.UID)
	}
	d.record, d.Spec, d.Progress.Cluster = rec, rec.Spec, rec.Ref
	d.result.Cluster = rec.Ref
	if rec.Phase == cluster.PhaseDeleted {
		d.result.Message = fmt.Sprintf("cluster %q (uid %s) is already deleted; nothing was changed", rec.Ref.Name, rec.Ref.UID)
		d.Phase(ctx, cluster.PhaseDeleted)
		return nil
	}
	if err := plan.KeepsImported(rec, d.resetsImported); err != nil || rec.Importing() {
		d.Phase(ctx, rec.Phase)
		return err
	}
	if err := d.checkResets(ctx); err != nil {
		d.Phase(ctx, rec.Phase)
		return err
	}
	d.Phase(ctx, cluster.PhaseDeleting)
	if d.CreatesPending = rec.Phase != cluster.PhaseReady; d.opensLater(ctx) {
		return nil
	}
	return d.open(ctx)
}

// open marks the cluster as being deleted and opens the account.
func (d *deletion) open(ctx workflow.Context) error {
	return runbook.ForEach(ctx, "open", 2, []func(workflow.Context) error{
		func(ctx workflow.Context) error {
			_, err := runbook.Call(ctx, &d.Caller, d.Short("update the record"), runbook.A.Records.UpdateRecord,
				activities.RecordChange{Ref: d.Ref(), Phase: cluster.PhaseDeleting})
			return err
		},
		func(ctx workflow.Context) error { return d.OpenAccount(ctx, d.Spec.Cloud) },
	}, func(ctx workflow.Context, do func(workflow.Context) error) error { return do(ctx) })
}

// endGroups lets every group delete its machines, because only the group knows its creates in progress.
func (d *deletion) endGroups(ctx workflow.Context) error {
	defer func() { d.ended = true }()
	groups := d.record.GroupWorkflows
	if catalog.Of(d.Spec.Cloud).Resets {
		workers := plan.Except(groups, []string{cluster.GroupID(d.Ref().Name, cluster.ControlPlaneGroup)})
		if err := d.returnWorkers(ctx, workers); err != nil {
			return err
		}
		groups = plan.Except(groups, workers)
	}
	return d.endEach(ctx, groups)
}

func (d *deletion) endEach(ctx workflow.Context, groups []string) error {
	return runbook.ForEach(ctx, "end group", len(groups), groups, func(ctx workflow.Context, id string) error {
		err := d.EndGroup(ctx, d.Disruption(plan.ForDeletion), runbook.GroupOf(id), "the cluster is being deleted")
		d.result.Machines += d.Group(runbook.GroupOf(id)).Removed
		return err
	})
}

func (d *deletion) machines(ctx workflow.Context) error {
	err := endSweeps(ctx, d.Runbook) // while the groups end; they would report machines that are being deleted
	if werr := workflow.Await(ctx, func() bool { return d.ended }); werr != nil {
		return werr
	}
	// Groups have deleted their machines. Others may exist without a group, or with one that does not run.
	n, merr := requestMachines(ctx, d.Runbook)
	d.result.Machines += n
	d.cleared, d.clearedAt, d.stuck = merr == nil, workflow.Now(ctx), merr
	return cmp.Or(merr, err)
}

func (d *deletion) resources(ctx workflow.Context) error {
	if err := d.awaitBalancersGone(ctx); err != nil {
		return err
	}
	begun := workflow.Now(ctx)
	out, err := deleteResources(ctx, d.Runbook, true)
	d.result.Resources += out.Deleted
	switch {
	case d.heldByMachines(begun, err) && runbook.Since(ctx, runbook.Release3):
		d.SetDetail(ctx, stepResources, "waits for the machines to be deleted")
	case err != nil || out.Waiting == 0:
		return err
	default:
		d.SetDetail(ctx, stepResources, "%d resources wait for the machines to be deleted", out.Waiting)
	}
	if err := workflow.Await(ctx, func() bool { return d.cleared || d.stuck != nil }); err != nil || d.stuck != nil {
		return cmp.Or(err, d.stuck)
	}
	out, err = deleteResources(ctx, d.Runbook, false)
	d.result.Resources += out.Deleted
	return err
}

// heldByMachines reports whether a call has used up its time, and machines were in its way for more than half of that. Some clouds delete a
// network as soon as they have accepted the deletion of its machines, so the call does not leave it for later, and that deletion may be blocked.
func (d *deletion) heldByMachines(begun time.Time, err error) bool {
	kind := runbook.KindOf(err)
	return (kind.Retryable() || kind == fault.Ambiguous) && (!d.cleared || d.clearedAt.Sub(begun) > d.Timing().Delete/2)
}

func (d *deletion) release(ctx workflow.Context) error {
	for _, f := range d.record.Former.Images {
		if err := d.ReleaseImage(ctx, runbook.PinnedImage(f)); err != nil {
			return err
		}
	}
	return d.ReleaseImage(ctx, d.record.Pinned)
}

func (d *deletion) proveEmpty(ctx workflow.Context) error {
	err := proveEmpty(ctx, d.Runbook, func(ctx workflow.Context) error {
		if err := d.endGroups(ctx); err != nil {
			return err
		}
		return d.release(ctx)
	})
	if err != nil {
		return err
	}
	return d.proveControllerResourcesGone(ctx)
}

func (d *deletion) closeRecord(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &d.Caller, d.Short("delete the secrets, close the record"), runbook.A.Records.ForgetCluster,
		activities.ForgetClusterInput{Ref: d.Ref(), RolledBack: d.rollsBack})
	if err != nil {
		return err
	}
	d.result.Message = fmt.Sprintf("cluster %q is deleted: the account has no resource with its tags", d.Ref().Name)
	if d.Spec.Cloud.HasPool() {
		d.result.Message = fmt.Sprintf("cluster %q is deleted: it has no machine of the pool any more", d.Ref().Name)
	}
	if !d.Spec.HasReplica() {
		d.result.KeptDatabase = d.Spec.Kine.URL
	}
	if d.attached = out.Kept; len(out.Kept) > 0 {
		d.result.Message += "; not detached: " + strings.Join(out.Kept, "; ")
	}
	if len(out.Credentials) > 0 {
		d.result.Message += "; still valid, so delete them in the cloud: " + strings.Join(out.Credentials, "; ")
	}
	d.Phase(ctx, cluster.PhaseDeleted)
	return nil
}

// removeMachines deletes every machine with the cluster's tag and returns how many it deleted.
func removeMachines(ctx workflow.Context, l *runbook.Runbook) (int, error) {
	machines, err := runbook.ListMachines(ctx, l)
	if err != nil {
		return 0, err
	}
	return len(machines), l.DeleteMachines(ctx, l.Disruption(plan.ForDeletion), machines, false)
}

// requestMachines deletes the machines whose deletion has not begun, and returns their number when the cloud
// has accepted that.
func requestMachines(ctx workflow.Context, l *runbook.Runbook) (int, error) {
	machines, err := runbook.ListMachines(ctx, l)
	if err != nil {
		return 0, err
	}
	machines = slices.DeleteFunc(machines, func(m cloud.Machine) bool { return m.State == cloud.MachineDeleting })
	return len(machines), l.DeleteMachines(ctx, l.Disruption(plan.ForDeletion), machines, true)
}

// deleteResources deletes the infrastructure. With machines it leaves what has to wait for their end.
func deleteResources(ctx workflow.Context, l *runbook.Runbook, machines bool) (cloudact.DeleteResourcesResult, error) {
	return runbook.Call(ctx, &l.Caller, l.Waiting("delete load balancer, network and placement groups", l.Timing().Delete),
		runbook.A.Cloud.DeleteResources, cloudact.DeleteResourcesInput{Cloud: l.Spec.Cloud, Owner: l.Owner(), Machines: machines})
}

// proveEmpty lists the cluster's resources until there are none. If creates are pending, one empty list
// is not enough. Resources that appear are deleted, groups and images by releaseOthers, and the proof
// starts again.
func proveEmpty(ctx workflow.Context, l *runbook.Runbook, releaseOthers func(workflow.Context) error) error {
	pending := l.CreatesPending // releaseOthers sets it for groups that have ended, whose creates are settled
	var left []string           // shown only after a failure, since the next round deletes it
	defer func() { l.Progress.Remaining = left }()
	for round := 0; ; round++ {
		ev := plan.CreateAttempt{Unanswered: pending, SentAt: workflow.Now(ctx)}
		owned, err := someOf(waitDeleted(ctx, l, "confirm that nothing remains", cloudact.ListOwnedInput{Cloud: l.Spec.Cloud, Owner: l.Owner()}))
		if owned == nil && err == nil && pending {
			owned, err = runbook.Find(ctx, &l.Caller, &ev, func(ctx workflow.Context, _ bool) (*activities.ListOwnedResult, error) {
				return someOf(l.Owned(ctx))
			})
		}
		if err != nil || owned == nil {
			left = nil
			return err
		}
		left = describe(*owned)
		if round == runbook.MaxCleanups {
			return runbook.Fail(fault.Conflict, "%d resources keep appearing: %s", len(left), strings.Join(left, ", "))
		}
		if round > 0 {
			if err := runbook.Sleep(ctx, 5*l.Timing().Backoff, "list the remaining resources again"); err != nil {
				return err
			}
		}
		if err := releaseOthers(ctx); err != nil {
			return err
		}
		if err := releaseTagged(ctx, l, owned.Images); err != nil {
			return err
		}
		if _, err := removeMachines(ctx, l); err != nil {
			return err
		}
		if _, err := deleteResources(ctx, l, false); err != nil {
			return err
		}
	}
}

// releaseTagged releases images that carry the cluster's uid.
func releaseTagged(ctx workflow.Context, l *runbook.Runbook, images []cloud.Image) error {
	for _, i := range images {
		in := api.ImageInput{
			Cloud: l.Spec.Cloud, Account: l.CloudContext.Account, User: l.Ref(), CloudContext: l.CloudContext,
			Image: cloud.ImageSpec{Name: i.Name}, Release: true,
		}
		if _, err := runbook.HoldImage(ctx, &l.Caller, in); err != nil {
			return err
		}
	}
	return nil
}

// someOf returns nil for an empty list.
func someOf(out activities.ListOwnedResult, err error) (*activities.ListOwnedResult, error) {
	if err != nil || out.Empty() {
		return nil, err
	}
	return &out, nil
}

func endSweeps(ctx workflow.Context, l *runbook.Runbook) error {
	return runbook.Do(ctx, &l.Caller, l.Short("end the sweeps for orphaned machines"), runbook.A.Sweeps.DeleteSweep, sweep.EnsureSweepInput{Ref: l.Ref()})
}

// describe lists every resource with its name and id.
func describe(o activities.ListOwnedResult) []string {
	var out []string
	for _, m := range o.Machines {
		out = append(out, fmt.Sprintf("machine %s (%s)", m.Name, m.Ref.Cloud))
	}
	for _, r := range o.Resources {
		out = append(out, fmt.Sprintf("%s %s (%s)", r.Kind, r.Name, r.ID))
	}
	for _, i := range o.Images {
		out = append(out, fmt.Sprintf("use of image %s (%s)", i.Name, i.ID))
	}
	return out
}
