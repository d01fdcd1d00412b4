package datastore

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepSave = "back up the present objects"

// databaseAttempts limits the calls of a database or a bucket, so that a person soon learns that it does not answer.
const databaseAttempts = 3

// kine is what PostgreSQL and SQLite share. The new etcd starts empty, and only a snapshot that the input names takes the objects back.
type kine struct {
	*Run
	// continues says that an earlier run has begun the restore.
	continues bool
	// supersedes says that an earlier run, which this one does not continue, has started etcd on its new control planes.
	supersedes bool
}

func (*kine) IsExternal() bool { return true }

func (k *kine) Connect(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	for _, t := range nodes {
		if err := k.restart(ctx, k.Short("connect "+t.Node.Name+" to the database"), t.Node); err != nil {
			return err
		}
	}
	return nil
}

func (k *kine) restart(ctx workflow.Context, opts workflow.ActivityOptions, node cluster.NodeAddress) error {
	return runbook.DoDisruptive(ctx, k.Disruption(plan.ForRestore), opts, runbook.A.Datastore.RestartKine, datastore.KineInput{Ref: k.Ref(), Node: node})
}

// fewAttempts limits a call to databaseAttempts.
func fewAttempts(opts workflow.ActivityOptions) workflow.ActivityOptions {
	opts.RetryPolicy.MaximumAttempts = databaseAttempts
	return opts
}

// preferObjects sets the snapshot of a recovery aside if the database holds the objects, which a recovery never replaces.
func (k *kine) preferObjects(holds bool) {
	if k.In.OnlyIfGone && holds {
		k.Unused, k.In.Snapshot = k.In.Snapshot.Key, wire.SnapshotResult{}
	}
}

// checkOld returns a step that finds the old control planes and changes nothing. It fails if prove does, or if they have local volumes.
func (k *kine) checkOld(prove func(workflow.Context, etcdact.EtcdLossInput) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		in, err := k.lossInput(ctx)
		if err == nil {
			err = prove(ctx, in)
		}
		if err != nil {
			return err
		}
		return k.checkVolumes(ctx, false)
	}
}

func (k *kine) objects() backup.ObjectsInput {
	return backup.ObjectsInput{Ref: k.Ref(), Key: k.In.Snapshot.Key, Recovers: k.In.OnlyIfGone}
}

// proveStoppableAll checks the old control planes, and those of a run that this one supersedes.
func (k *kine) proveStoppableAll(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	in.MayWork = true
	if err := k.proveLoss(ctx, in); err != nil || !k.supersedes {
		return err
	}
	in.Nodes, in.PoweredOff = k.controlPlanes().Targets(), nil
	return k.proveLoss(ctx, in)
}

// adopt ends the old control planes, and makes those of the superseded run the old ones, so that this run and its repetitions replace them.
func (k *kine) adopt(ctx workflow.Context) error {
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
	k.Record.ControlPlanes = rec.ControlPlanes
	_, err = k.lossInput(ctx)
	return err
}

// saveAt takes the backup of a time, and notes it for the result. Rows that cannot be read may be the reason for the restore, so a person
// may decide to go on without it.
func (k *kine) saveAt(ctx workflow.Context, at time.Time, before string) (saved bool, err error) {
	var key string
	try := func(ctx workflow.Context) (err error) {
		key, err = k.backUp(ctx, at)
		return err
	}
	if k.In.SkipFailedBackup { // no run of an older release has it
		err = try(ctx)
	} else {
		err = k.RetryWhenResumed(ctx, "backup", try)
	}
	// Runs from before runbook.Release3 take a resume for the consent.
	for asks := !k.In.SkipFailedBackup; asks && runbook.KindOf(err) == fault.Invalid; asks = runbook.Since(ctx, runbook.Release3) {
		if err := k.awaitRetry(ctx, before, err); err != nil {
			return false, err
		}
		err = k.RetryWhenResumed(ctx, "backup", try) // the cause may be removed
	}
	switch {
	case runbook.KindOf(err) == fault.Invalid, k.In.SkipFailedBackup && err != nil && ctx.Err() == nil:
		k.Undo += ". The objects from before " + before + " could not be backed up: " + runbook.MessageOf(err)
		return false, nil
	case err != nil:
		return false, err
	}
	k.Undo += ". To get the objects from before " + before + " back, run: " + string(remedy.RestoreFrom(k.In.Cluster, key))
	k.SetDetail(ctx, stepSave, "%s", key)
	return true, nil
}

// awaitRetry blocks the run, whose input has no consent to replace objects without a backup.
func (k *kine) awaitRetry(ctx workflow.Context, before string, cause error) error {
	name, retry := k.In.Cluster, "To try again"
	if !runbook.Since(ctx, runbook.Release3) {
		retry = "To try once more, and otherwise lose them for good"
	}
	skip := k.In.WithFile(remedy.RestoreWithoutBackup(name, k.In.Snapshot.Key, k.In.UnreachableIsLost))
	return k.ask(ctx, fmt.Sprintf("the objects from before %s cannot be backed up: %s — the Kubernetes API is down. %s, run: %s. Otherwise run: %s. "+
		"Then, to keep what the database has, run: %s. Or, to replace the objects without a backup, which loses them for good, run: %s",
		before, runbook.MessageOf(cause), retry, remedy.Resume(name), remedy.Cancel(name), remedy.Restore(name), remedy.Losing(skip, k.In.Lose...)))
}

// ask blocks the run until a person resumes it.
func (k *kine) ask(ctx workflow.Context, question string) error {
	seen := k.Resumed
	k.Blocked = question
	k.Details(ctx)
	err := workflow.Await(ctx, func() bool { return k.Resumed > seen })
	k.Blocked = ""
	k.Details(ctx)
	return err
}
