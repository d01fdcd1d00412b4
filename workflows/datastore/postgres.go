package datastore

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	stepDatabase = "check the database"
	stepPrepare  = "record the database"
	stepObjects  = "replace the objects"
)

// postgres has the objects on a server that outlasts the control planes.
type postgres struct {
	kine
	// holds says that the database had the cluster's objects at its last check.
	holds bool
}

// Check plans to replace the objects before any new control plane exists: these then get a Kubernetes that fits the objects, whichever run
// creates them.
func (p *postgres) Check(ctx workflow.Context) (Plan, error) {
	if err := p.Step(ctx, stepDatabase, p.find); err != nil {
		return Plan{}, err
	}
	prepare := runbook.Phase{Name: stepPrepare, Do: p.prepare}
	if !p.Loads() {
		confirm := runbook.Phase{Name: stepConfirm, Do: func(ctx workflow.Context) error { return p.proveLost(ctx, nil) }}
		return Plan{Fence: []runbook.Phase{confirm}, Load: []runbook.Phase{prepare}}, nil
	}
	return Plan{
		Fence:   []runbook.Phase{{Name: "check the old control planes", Do: p.checkOld(p.proveStoppable)}, {Name: "stop the old control planes", Do: p.retire}},
		Load:    []runbook.Phase{prepare, {Name: stepSave, Do: p.save}, {Name: stepObjects, Do: p.restoreObjects}},
		InPlace: true,
	}, nil
}

// Recover gives an empty database the objects of the backup. It records the database again, since an earlier run may have rendered the base
// configs with other values of the references.
func (p *postgres) Recover(ctx workflow.Context, found backup.FindBackupResult) error {
	_, err := p.record(ctx, p.Record.Restoring)
	if err == nil && runbook.Since(ctx, runbook.Release3) {
		err = p.refuseFilled()
	}
	if p.KeepsObjects = found.KeepsObjects; err != nil || p.KeepsObjects {
		return err
	}
	return p.load(ctx, "load the objects of the backup", time.Time{})
}

func (*postgres) Objects() string { return "the objects in its database" }

// find fails unless the database has the objects, or the input a snapshot.
func (p *postgres) find(ctx workflow.Context) (err error) {
	if p.holds, err = runbook.Call(ctx, &p.Caller, fewAttempts(p.Short(stepDatabase)), runbook.A.Restores.FindObjects, p.objects()); err != nil {
		return err
	}
	p.preferObjects(p.holds)
	p.KeepsObjects = !p.Loads() && p.Record.Restoring.Since.IsZero() // else an earlier run may have replaced them
	return nil
}

// proveStoppable fails for a control plane that may run and cannot be stopped. It also tells whether this run continues a restore: that has
// ended if its old control planes serve again.
func (p *postgres) proveStoppable(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	if p.Record.Restoring.Key == p.In.Snapshot.Key {
		if err := p.proveLoss(ctx, in); runbook.KindOf(err) != fault.Unsafe {
			return err
		}
	}
	p.Record.Restoring = cluster.Restoring{}
	// Without an etcd, control planes run no API server. RestoreEtcd records its machine first.
	p.supersedes = slices.ContainsFunc(p.controlPlanes().Members(), func(m api.MemberStatus) bool { return m.ID == p.Record.BootstrapMachine })
	return p.proveStoppableAll(ctx, in)
}

// retire stops the old control planes, and those of a run that this one supersedes.
func (p *postgres) retire(ctx workflow.Context) error {
	if p.supersedes {
		if err := p.adopt(ctx); err != nil {
			return err
		}
	}
	return p.endEtcd(ctx)
}

// prepare records the database for the new control planes, and which restore replaces its objects.
func (p *postgres) prepare(ctx workflow.Context) error {
	restoring := p.Record.Restoring
	if p.continues = !restoring.Since.IsZero(); p.Loads() && !p.continues {
		restoring = cluster.Restoring{Since: workflow.Now(ctx).UTC(), Undoable: p.holds}
	}
	restoring.Key = p.In.Snapshot.Key
	return p.recordRestoring(ctx, restoring)
}

func (p *postgres) recordRestoring(ctx workflow.Context, restoring cluster.Restoring) error {
	return p.RetryWhenResumed(ctx, "database", func(ctx workflow.Context) error {
		rec, err := p.record(ctx, restoring)
		if err != nil {
			return err
		}
		*p.Record = rec
		return p.refuseFilled()
	})
}

// record also checks the database again, since the references may name another one by now.
func (p *postgres) record(ctx workflow.Context, restoring cluster.Restoring) (cluster.Record, error) {
	out, err := runbook.Call(ctx, &p.Caller, p.Short(stepPrepare), runbook.A.Restores.PrepareDatabase,
		backup.PrepareDatabaseInput{ObjectsInput: p.objects(), Restoring: restoring})
	p.holds = out.Holds
	return out.Record, err
}

// refuseFilled fails for a recovery that has found the database empty, if that has objects now.
func (p *postgres) refuseFilled() error {
	if p.In.OnlyIfGone && p.Loads() && p.holds {
		return runbook.Fail(fault.Conflict, "the database has the cluster's objects by now, so the backup was not loaded; to go on with them, run: %s",
			p.In.WithFile(remedy.Recover(p.In.Cluster)))
	}
	return nil
}

// save backs up the objects that are about to be replaced, by one request for all runs. If the database may have got others since, these get a
// backup of their own: only the database knows whether they are the restored ones.
func (p *postgres) save(ctx workflow.Context) error {
	began := p.Record.Restoring
	if began.Undoable {
		saved, err := p.saveAt(ctx, began.Since, "the restore")
		if err == nil && !saved { // else a repetition would store the restored objects for that request
			began.Undoable = false
			err = p.recordRestoring(ctx, began)
		}
		if err != nil || !p.continues {
			return err
		}
	}
	if !p.holds {
		return nil
	}
	_, err := p.saveAt(ctx, workflow.Now(ctx), "this run")
	return err
}

func (p *postgres) restoreObjects(ctx workflow.Context) error {
	return p.RetryWhenResumed(ctx, "database", func(ctx workflow.Context) error { return p.load(ctx, stepObjects, p.Record.Restoring.Since) })
}

// load gives the database the objects of the snapshot. since is that of backup.RestoreObjectsInput.
func (p *postgres) load(ctx workflow.Context, summary string, since time.Time) error {
	return runbook.Do(ctx, &p.Caller, p.Transferring(summary, p.Timing().Image), runbook.A.Restores.RestoreObjects,
		backup.RestoreObjectsInput{Ref: p.Ref(), Snapshot: p.In.Snapshot, Since: since})
}
