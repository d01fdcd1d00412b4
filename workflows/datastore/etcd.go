package datastore

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// etcd has the objects on the control planes themselves, so new ones always get those of a snapshot, by StartEtcd.
type etcd struct{ *Run }

func (e etcd) Check(workflow.Context) (Plan, error) {
	if !e.Loads() {
		return Plan{}, runbook.Fail(fault.Invalid, "snapshot.key: is required for a cluster with etcd, the store key of a snapshot")
	}
	return Plan{Fence: []runbook.Phase{{Name: stepConfirm, Do: func(ctx workflow.Context) error { return e.proveLost(ctx, e.save) }}}}, nil
}

func (etcd) Recover(workflow.Context, backup.FindBackupResult) error { return nil }
func (etcd) Connect(workflow.Context, []wire.UpgradeTarget) error    { return nil }
func (etcd) IsExternal() bool                                        { return false }
func (etcd) Objects() string                                         { return "the objects of its etcd" }

// save backs up what the old control planes still have. After an earlier run has restored etcd, their addresses may be those of new ones.
func (e etcd) save(ctx workflow.Context) error {
	if !runbook.Since(ctx, runbook.Release3) || e.In.OnlyIfGone || e.Record.BootstrapsSuccessor() {
		return nil
	}
	skip := e.In.WithFile(remedy.RestoreWithoutBackup(e.In.Cluster, e.In.Snapshot.Key, e.In.UnreachableIsLost))
	key, missing, err := runbook.LastBackup{BeforeRestore: true, SkipFailed: e.In.SkipFailedBackup, Skip: skip}.Take(ctx, e.Runbook)
	if e.Undo = ". The data of the old etcd is in the backup " + key; key == "" {
		e.Undo = ". There is no backup of the old etcd, because " + missing
	}
	return err
}
