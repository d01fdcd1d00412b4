package repair

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepReplica = "read the replica"

// replicaRestoration is the part of a restoration for a database on the control plane. It closes the old one's generation of the replica, and
// fills the next for the new one. A machine that an earlier run has created is given that, too.
type replicaRestoration struct {
	kineRestoration
	found backup.FoundReplica
	next  backup.GenerationInput
	// disk is the result of lastControlPlane. consents says that a person accepts the loss of what only that machine has.
	disk     string
	consents bool
}

// run fills the next generation before it stops the old machine, which on a pool wipes its disk.
func (r *replicaRestoration) run(ctx workflow.Context, steps []runbook.Phase) error {
	r.Progress.Steps = r.Progress.Steps[:1]
	if err := r.Step(ctx, stepReplica, r.find); err != nil {
		return err
	}
	first := []runbook.Phase{{Name: "check the old control plane", Do: withVolumeCheck(r.restoration, r.checkOld)}}
	if r.record.Replica.FilledBy != r.next.By {
		if first = append(first, runbook.Phase{Name: runbook.StepCloseReplica, Do: r.close}); r.loads() {
			first = append(first, runbook.Phase{Name: stepSave, Do: r.saveClosed})
		}
	}
	if r.supersedes { // before the next generation exists, which a repetition would take for that of the failed machine
		first = append(first, runbook.Phase{Name: "record the failed control plane as the old one", Do: r.adopt})
	}
	instead := map[string][]runbook.Phase{
		stepConfirm: append(first, runbook.Phase{Name: runbook.StepFillReplica, Do: r.fill}, runbook.Phase{Name: "stop the old control plane", Do: r.endEtcd}),
		stepProtect: {{Name: stepProtect, Do: r.afterLoss(r.protect, nil)}},
		stepRejoin:  {{Name: stepRejoin, Do: r.afterLoss(r.rejoin, nil)}},
		stepReapply: {{Name: stepReapply, Do: r.afterLoss(r.reapply, r.deleteLostNodes)}},
	}
	if r.loads() {
		instead[stepRejoin] = append(instead[stepRejoin], runbook.Phase{Name: stepSaveAgain, Do: r.saveAgain})
	} else {
		instead[stepRead] = nil
	}
	if err := r.take(ctx, steps, instead); err != nil {
		return err
	}
	r.result.Message = r.message(api.ReplicaObjects(r.record.Replica))
	return nil
}

// afterLoss returns a step that is needed only if writes may have been lost. otherwise may be nil.
func (r *replicaRestoration) afterLoss(do, otherwise func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		switch {
		case !r.keepsObjects:
			return do(ctx)
		case otherwise != nil:
			return otherwise(ctx)
		}
		return nil
	}
}

// find fails unless the replica has the objects, or the input a snapshot. A run continues an unfinished restore, unless it names another
// snapshot, or the generation of that restore cannot be used, or its machine is lost or has failed.
func (r *replicaRestoration) find(ctx workflow.Context) (err error) {
	opts := r.Transferring(stepReplica, r.Timing().Image)
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	if r.found, err = runbook.Call(ctx, &r.Caller, opts, runbook.A.Restores.FindReplica, r.objects()); err != nil {
		return err
	}
	if r.in.OnlyIfGone && r.found.Holds {
		r.unused, r.in.Snapshot = r.in.Snapshot.Key, wire.SnapshotResult{}
	}
	if r.disk, err = r.lastControlPlane(ctx); err != nil {
		return err
	}
	if r.supersedes, err = r.successorFailed(ctx); err != nil {
		return err
	}
	began := r.record.Restoring
	follows := r.record.Replica.FilledBy == restoreID(began)
	unused := r.found.Position == 1 && !r.record.BootstrapsSuccessor() // one may serve without uploading
	usable := r.found.Holds && !r.found.Closed && r.found.Generation == r.record.Replica.Generation && (unused || r.disk != "")
	if r.continues = follows && r.loads() && began.Key == r.in.Snapshot.Key; r.continues {
		r.undo = ". If the objects from before the restore could be read, they are in the first backup since " + began.Since.Format(time.RFC3339) + ": " +
			string(remedy.ListBackups(r.in.Cluster))
	}
	if !follows || !usable || r.supersedes || r.loads() && !r.continues {
		began = cluster.Restoring{Key: r.in.Snapshot.Key, Since: workflow.Now(ctx).UTC()}
	}
	r.consents = follows && unused // the earlier run has asked
	r.next = backup.GenerationInput{Ref: r.Ref(), From: r.found.Generation, By: restoreID(began), Restoring: began, Snapshot: r.in.Snapshot}
	return nil
}

// successorFailed reports whether an earlier run has made a control plane that this one has to replace. A recovery deletes no machine.
func (r *replicaRestoration) successorFailed(ctx workflow.Context) (bool, error) {
	if !r.record.BootstrapsSuccessor() || r.in.OnlyIfGone && r.disk != "" {
		return false, nil
	}
	if err := askGroups(ctx, r.restoration); err != nil {
		return false, err
	}
	m, ok := r.FindMember(r.record.BootstrapMachine)
	return ok && m.Phase == api.MemberFailed, nil
}

// lastControlPlane returns the name of the machine that has served last; empty if it is gone.
func (r *replicaRestoration) lastControlPlane(ctx workflow.Context) (string, error) {
	machines, err := runbook.Call(ctx, &r.Caller, r.Short("list the machines"), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: r.Spec.Cloud, Owner: r.Owner()})
	for _, m := range machines {
		if m.Ref.ID == r.record.BootstrapMachine && m.State != cloud.MachineDeleting {
			return m.Name, nil
		}
	}
	return "", err
}

func restoreID(r cluster.Restoring) string {
	return "restore " + r.Since.UTC().Format(time.RFC3339Nano)
}

// checkOld fails for a control plane that may run and cannot be stopped.
func (r *replicaRestoration) checkOld(ctx workflow.Context) error {
	in, err := r.lossInput(ctx)
	if err != nil {
		return err
	}
	if in.UnreachableIsLost { // if it is unreachable, the person has given up its disk
		if err := r.proveLoss(ctx, in); runbook.KindOf(err) != fault.Unsafe {
			r.consents = !r.record.BootstrapsSuccessor()
			return err
		}
	}
	return r.proveStoppableAll(ctx, in)
}

// close ends the old generation. It asks first if the replica is behind, while a cancellation still leaves the cluster as it is, and
// afterwards if the last upload does not arrive.
func (r *replicaRestoration) close(ctx workflow.Context) (err error) {
	if r.found.Behind && !r.found.Closed && r.mustAsk() {
		err = r.askForDisk(ctx, "Nothing has been changed yet")
	}
	for reconnected := false; err == nil; reconnected = true {
		err = r.RetryWhenResumed(ctx, "replica", func(ctx workflow.Context) (err error) {
			r.found.ReplicaState, err = runbook.CloseReplica(ctx, r.Runbook, plan.ForRestore, r.next)
			return err
		})
		switch {
		case err != nil, r.found.Final:
			return err
		case !reconnected && r.reconnect(ctx):
		case r.mustAsk():
			err = r.askForDisk(ctx, "The control plane stops serving when it reaches the bucket")
		default:
			return nil
		}
	}
	return err
}

// reconnect gives the last control plane the recorded key and image, for lack of which it may not upload, and reports whether it has answered.
func (r *replicaRestoration) reconnect(ctx workflow.Context) bool {
	m, ok := r.FindMember(r.record.BootstrapMachine)
	if !ok || r.disk == "" {
		return false
	}
	opts := r.Short("connect " + m.Name + " to the bucket")
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	in := datastore.KineInput{Ref: r.Ref(), Node: runbook.AddressOf(m)}
	return runbook.DoDisruptive(ctx, r.Disruption(plan.ForRestore), opts, runbook.A.Datastore.RestartKine, in) == nil
}

func (r *replicaRestoration) mustAsk() bool { return r.disk != "" && !r.consents }

// askForDisk blocks the run, since a disk may have later writes than the replica.
func (r *replicaRestoration) askForDisk(ctx workflow.Context, state string) error {
	r.consents = true
	return r.ask(ctx, fmt.Sprintf("%s, and the disk of %s may have later writes, which this restore deletes. %s. To keep them, first let that "+
		"machine run and reach the bucket. To go on, with them or without, run: %s", plan.LastWrite(r.found.ReplicaState), r.disk, state,
		remedy.Resume(r.in.Cluster)))
}

// saveClosed backs up the objects that the snapshot replaces. A control plane uploads missing files before it finishes.
func (r *replicaRestoration) saveClosed(ctx workflow.Context) (err error) {
	before := "the restore"
	if r.continues {
		before = "this run"
	}
	if r.found.Holds || r.found.Final {
		_, err = r.saveAt(ctx, r.next.Restoring.Since, before)
	}
	return err
}

func (r *replicaRestoration) fill(ctx workflow.Context) error {
	return r.RetryWhenResumed(ctx, "replica", func(ctx workflow.Context) error {
		rec, err := runbook.FillReplica(ctx, r.Runbook, r.next)
		if err == nil {
			r.record, r.keepsObjects = rec, rec.Replica.Complete
		}
		return err
	})
}
