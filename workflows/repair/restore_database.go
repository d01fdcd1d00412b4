package repair

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RestoreCluster for a cluster with kine.
const (
	stepDatabase  = "check the database"
	stepPrepare   = "record the database"
	stepSave      = "back up the present objects"
	stepSaveAgain = "back up the restored objects"
	stepObjects   = "replace the objects"
	stepLostNode  = "delete Node objects of lost machines"
)

// databaseAttempts limits the calls of a database before anything is changed, so that a person soon learns that it does not answer.
const databaseAttempts = 3

// kineRestoration is the part of a restoration for a cluster whose objects are in a database. Its new etcd starts empty. Only a snapshot that
// the input names takes the objects back.
type kineRestoration struct {
	*restoration
	// holds says that the database had the cluster's objects at its last check. continues says that an earlier run has begun the restore.
	holds, continues bool
	// supersedes says that an earlier run, which this one does not continue, has started etcd on its new control planes.
	supersedes bool
	// unused is the key of the backup that a recovery has named and does not need.
	unused string
}

// run checks the database, and then takes those of the steps for etcd that are needed, and its own.
func (k *kineRestoration) run(ctx workflow.Context, steps []runbook.Phase) error {
	k.Progress.Steps = k.Progress.Steps[:1]
	if err := k.Step(ctx, stepDatabase, k.findObjects); err != nil {
		return err
	}
	if err := k.take(ctx, steps, k.plan()); err != nil {
		return err
	}
	k.result.Message = k.message("the objects in its database")
	return nil
}

// take shows and takes the steps for etcd, with others instead of some.
func (k *kineRestoration) take(ctx workflow.Context, steps []runbook.Phase, instead map[string][]runbook.Phase) error {
	var all []runbook.Phase
	for _, p := range steps {
		others, replaced := instead[p.Name]
		if !replaced {
			others = []runbook.Phase{p}
		}
		all = append(all, others...)
	}
	for _, p := range all {
		k.Progress.Steps = append(k.Progress.Steps, api.StepStatus{Name: p.Name, State: api.StepPending})
	}
	return k.Sequential(ctx, all)
}

func (k *kineRestoration) loads() bool { return k.in.Snapshot.Key != "" }

// plan replaces the objects before any new control plane exists: these then get a Kubernetes that fits the objects, whichever run creates them.
func (k *kineRestoration) plan() map[string][]runbook.Phase {
	prepare := runbook.Phase{Name: stepPrepare, Do: k.prepare}
	instead := map[string][]runbook.Phase{}
	switch {
	case k.loads():
		instead[stepProtect] = nil
		instead[stepRejoin] = []runbook.Phase{{Name: stepRejoin, Do: k.rejoin}, {Name: stepSaveAgain, Do: k.saveAgain}}
		instead[stepConfirm] = []runbook.Phase{
			{Name: "check the old control planes", Do: withVolumeCheck(k.restoration, k.proveStoppable)},
			{Name: "stop the old control planes", Do: k.retire},
			{Name: stepProtect, Do: k.protect},
			prepare,
			{Name: stepSave, Do: k.save},
			{Name: stepObjects, Do: k.restoreObjects},
		}
	case k.keepsObjects:
		instead[stepProtect], instead[stepRejoin] = nil, nil
		instead[stepReapply] = []runbook.Phase{{Name: stepLostNode, Do: k.deleteLostNodes}}
		fallthrough
	default:
		instead[stepRead] = nil
		instead[stepConfirm] = []runbook.Phase{{Name: stepConfirm, Do: k.proveLost}, prepare}
	}
	return instead
}

func (k *kineRestoration) objects() backup.ObjectsInput {
	return backup.ObjectsInput{Ref: k.Ref(), Key: k.in.Snapshot.Key, Recovers: k.in.OnlyIfGone}
}

// findObjects fails unless the database has the objects, or the input a snapshot. A recovery never replaces objects.
func (k *kineRestoration) findObjects(ctx workflow.Context) (err error) {
	opts := k.Short(stepDatabase)
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	if k.holds, err = runbook.Call(ctx, &k.Caller, opts, runbook.A.Restores.FindObjects, k.objects()); err != nil {
		return err
	}
	if k.in.OnlyIfGone && k.holds {
		k.unused, k.in.Snapshot = k.in.Snapshot.Key, wire.SnapshotResult{}
	}
	k.keepsObjects = !k.loads() && k.record.Restoring.Since.IsZero() // else an earlier run may have replaced them
	return nil
}

// proveStoppable fails for a control plane that may run and cannot be stopped. It also tells whether this run continues a restore: that has
// ended if its old control planes serve again.
func (k *kineRestoration) proveStoppable(ctx workflow.Context) error {
	in, err := k.lossInput(ctx)
	if err != nil {
		return err
	}
	if k.record.Restoring.Key == k.in.Snapshot.Key {
		if err := k.proveLoss(ctx, in); runbook.KindOf(err) != fault.Unsafe {
			return err
		}
	}
	k.record.Restoring = cluster.Restoring{}
	// Without an etcd, control planes run no API server. RestoreEtcd records its machine first.
	k.supersedes = slices.ContainsFunc(k.controlPlanes().Members(), func(m api.MemberStatus) bool { return m.ID == k.record.BootstrapMachine })
	return k.proveStoppableAll(ctx, in)
}

// proveStoppableAll checks the old control planes, and those of a run that this one supersedes.
func (k *kineRestoration) proveStoppableAll(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	in.MayWork = true
	if err := k.proveLoss(ctx, in); err != nil || !k.supersedes {
		return err
	}
	in.Nodes, in.PoweredOff = k.controlPlanes().Targets(), nil
	return k.proveLoss(ctx, in)
}

// retire stops the old control planes, and those of a run that this one supersedes.
func (k *kineRestoration) retire(ctx workflow.Context) error {
	if k.supersedes {
		if err := k.adopt(ctx); err != nil {
			return err
		}
	}
	return k.endEtcd(ctx)
}

// adopt ends the old control planes, and makes those of the superseded run the old ones, so that this run and its repetitions replace them.
func (k *kineRestoration) adopt(ctx workflow.Context) error {
	if err := k.endEtcd(ctx); err != nil {
		return err
	}
	if k.oldKept {
		if err := k.deleteOld(ctx); err != nil {
			return err
		}
	}
	change := activities.RecordChange{Ref: k.Ref(), StillRestoring: true}
	for _, m := range k.controlPlanes().Members() {
		change.ControlPlanes = append(change.ControlPlanes, runbook.AddressOf(m))
	}
	rec, err := runbook.Call(ctx, &k.Caller, k.Short("record the control planes of the unfinished restore"), runbook.A.Records.UpdateRecord, change)
	if err != nil {
		return err
	}
	k.record.ControlPlanes = rec.ControlPlanes
	_, err = k.lossInput(ctx)
	return err
}

// prepare records the database for the new control planes, and which restore replaces its objects.
func (k *kineRestoration) prepare(ctx workflow.Context) error {
	restoring := k.record.Restoring
	if k.continues = !restoring.Since.IsZero(); k.loads() && !k.continues {
		restoring = cluster.Restoring{Since: workflow.Now(ctx).UTC(), Undoable: k.holds}
	}
	restoring.Key = k.in.Snapshot.Key
	return k.recordRestoring(ctx, restoring)
}

func (k *kineRestoration) recordRestoring(ctx workflow.Context, restoring cluster.Restoring) error {
	err := k.RetryWhenResumed(ctx, "database", func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &k.Caller, k.Short(stepPrepare), runbook.A.Restores.PrepareDatabase,
			backup.PrepareDatabaseInput{ObjectsInput: k.objects(), Restoring: restoring})
		if err == nil {
			k.record, k.holds = out.Record, out.Holds // the references may name another database by now
		}
		return err
	})
	if err == nil && k.in.OnlyIfGone && k.loads() && k.holds {
		return runbook.Fail(fault.Conflict, "the database has the cluster's objects by now, so the backup was not loaded; to go on with them, run: %s",
			k.in.WithFile(remedy.Recover(k.in.Cluster)))
	}
	return err
}

// save backs up the objects that are about to be replaced, by one request for all runs. If the database may have got others since, these get a
// backup of their own: only the database knows whether they are the restored ones.
func (k *kineRestoration) save(ctx workflow.Context) error {
	began := k.record.Restoring
	if began.Undoable {
		saved, err := k.saveAt(ctx, began.Since, "the restore")
		if err == nil && !saved { // else a repetition would store the restored objects for that request
			began.Undoable = false
			err = k.recordRestoring(ctx, began)
		}
		if err != nil || !k.continues {
			return err
		}
	}
	if !k.holds {
		return nil
	}
	_, err := k.saveAt(ctx, workflow.Now(ctx), "this run")
	return err
}

// saveAt takes the backup of a time, and notes it for the result. Rows that cannot be read may be the reason for the restore, so a person
// may decide to go on without it.
func (k *kineRestoration) saveAt(ctx workflow.Context, at time.Time, before string) (saved bool, err error) {
	var key string
	try := func(ctx workflow.Context) (err error) {
		key, err = k.backUp(ctx, at)
		return err
	}
	if k.in.SkipFailedBackup { // no run of an older release has it
		err = try(ctx)
	} else {
		err = k.RetryWhenResumed(ctx, "backup", try)
	}
	// Runs from before runbook.Release3 take a resume for the consent.
	for asks := !k.in.SkipFailedBackup; asks && runbook.KindOf(err) == fault.Invalid; asks = runbook.Since(ctx, runbook.Release3) {
		if err := k.awaitRetry(ctx, before, err); err != nil {
			return false, err
		}
		err = k.RetryWhenResumed(ctx, "backup", try) // the cause may be removed
	}
	switch {
	case runbook.KindOf(err) == fault.Invalid, k.in.SkipFailedBackup && err != nil && ctx.Err() == nil:
		k.undo += ". The objects from before " + before + " could not be backed up: " + runbook.MessageOf(err)
		return false, nil
	case err != nil:
		return false, err
	}
	k.undo += ". To get the objects from before " + before + " back, run: " + string(remedy.RestoreFrom(k.in.Cluster, key))
	k.SetDetail(ctx, stepSave, "%s", key)
	return true, nil
}

// awaitRetry blocks the run, whose input has no consent to replace objects without a backup.
func (k *kineRestoration) awaitRetry(ctx workflow.Context, before string, cause error) error {
	name, retry := k.in.Cluster, "To try again"
	if !runbook.Since(ctx, runbook.Release3) {
		retry = "To try once more, and otherwise lose them for good"
	}
	skip := k.in.WithFile(remedy.RestoreWithoutBackup(name, k.in.Snapshot.Key, k.in.UnreachableIsLost))
	return k.ask(ctx, fmt.Sprintf("the objects from before %s cannot be backed up: %s — the Kubernetes API is down. %s, run: %s. Otherwise run: %s. "+
		"Then, to keep what the database has, run: %s. Or, to replace the objects without a backup, which loses them for good, run: %s",
		before, runbook.MessageOf(cause), retry, remedy.Resume(name), remedy.Cancel(name), remedy.Restore(name), remedy.Losing(skip, k.in.Lose...)))
}

// ask blocks the run until a person resumes it.
func (k *kineRestoration) ask(ctx workflow.Context, question string) error {
	seen := k.Resumed
	k.Blocked = question
	k.Details(ctx)
	err := workflow.Await(ctx, func() bool { return k.Resumed > seen })
	k.Blocked = ""
	k.Details(ctx)
	return err
}

func (k *kineRestoration) restoreObjects(ctx workflow.Context) error {
	return k.RetryWhenResumed(ctx, "database", func(ctx workflow.Context) error {
		return runbook.Do(ctx, &k.Caller, k.Transferring(stepObjects, k.Timing().Image), runbook.A.Restores.RestoreObjects,
			backup.RestoreObjectsInput{Ref: k.Ref(), Snapshot: k.in.Snapshot, Since: k.record.Restoring.Since})
	})
}

// deleteLostNodes is for worker nodes that were lost with the control planes. These are back by then, so a failure is only noted.
func (k *kineRestoration) deleteLostNodes(ctx workflow.Context) error {
	_, err := runbook.Call(ctx, &k.Caller, k.Waiting(stepLostNode, min(reapplyWithin, k.Timing().Joined)), runbook.A.Etcd.DeleteLostNodes,
		etcdact.DeleteLostNodesInput{Ref: k.Ref()})
	if err != nil && ctx.Err() == nil {
		k.Note(ctx, "Node objects of lost machines may be left: %s", runbook.MessageOf(err))
	}
	return ctx.Err()
}

func (k *kineRestoration) message(objects string) string {
	if k.loads() {
		return k.restoredText() + k.undo + k.leftText()
	}
	return fmt.Sprintf("cluster %q is restored on the control planes %s, with %s",
		k.in.Cluster, strings.Join(k.result.ControlPlanes, ", "), objects) + api.UnusedBackup(k.in.Cluster, k.unused) + k.leftText()
}
