package lifecycle

import (
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// configs renders the base configs. With kine it then gives an empty database the objects of the backup, before any API server runs.
func (r *recovery) configs(ctx workflow.Context) error {
	if err := r.baseConfigs(ctx); err != nil {
		return err
	}
	if err := r.patches.Record(ctx, &r.backup.Record); err != nil || !r.Spec.HasDatabase() {
		return err
	}
	if r.Spec.HasReplica() {
		return r.nextGeneration(ctx)
	}
	// An earlier run may have rendered them, with other values of the references.
	_, err := runbook.Call(ctx, &r.Caller, r.Short("record the database"), runbook.A.Restores.PrepareDatabase, backup.PrepareDatabaseInput{
		ObjectsInput: backup.ObjectsInput{Ref: r.Ref(), Key: r.backup.Backup.Key, Recovers: true}, Restoring: r.backup.Record.Restoring,
	})
	if err != nil || r.backup.KeepsObjects {
		return err
	}
	return runbook.Do(ctx, &r.Caller, r.Transferring("load the objects of the backup", r.Timing().Image), runbook.A.Restores.RestoreObjects,
		backup.RestoreObjectsInput{Ref: r.Ref(), Snapshot: r.snapshot()})
}

// nextGeneration gives the new control plane a generation of the replica, unless an earlier run of this recovery has, and that is intact and has not
// lost its machine. A machine keeps its generation, since its disk may have later writes.
func (r *recovery) nextGeneration(ctx workflow.Context) error {
	machines, err := listMachines(ctx, &r.Runbook)
	if err != nil {
		return err
	}
	user := r.backup.Record.BootstrapMachine
	lost := user != "" && !hasMachine(machines, user)
	had, recovery := r.backup.Record.Replica, "recovery "+r.backup.Record.Recovery.ID
	in := backup.GenerationInput{Ref: r.Ref(), From: r.backup.Generation, By: had.FilledBy, Snapshot: r.snapshot()}
	begun := strings.HasPrefix(had.FilledBy, recovery) || user != "" && runbook.Since(ctx, runbook.Release3) // a restore may have replaced its machine
	if !begun || !r.backup.KeepsObjects || had.Generation != in.From || r.backup.Closed || lost {
		in.By = recovery + " after " + strconv.Itoa(in.From)
		if _, err := runbook.CloseReplica(ctx, &r.Runbook, plan.ForRestore, in); err != nil {
			return err
		}
	}
	rec, err := runbook.FillReplica(ctx, &r.Runbook, in)
	r.backup.Record.Replica = rec.Replica
	return err
}

func (r *recovery) snapshot() wire.SnapshotResult {
	from := r.backup.Backup
	return wire.SnapshotResult{Key: from.Key, SHA256: from.SHA256, Bytes: from.Bytes}
}

// goesBack reports whether the objects are those of a backup, or lack the last writes.
// With kine, an earlier run or an unfinished restore may have loaded them.
func (r *recovery) goesBack() bool {
	rec := r.backup.Record
	return !r.backup.KeepsObjects || rec.Recovery.Key != "" || !rec.Restoring.Since.IsZero() || rec.Spec.HasReplica() && !rec.Replica.Complete
}

// dataText says which objects the cluster has, and what it means that a backup was not needed. That follows a sentence.
func (r *recovery) dataText() (data, unused string) {
	if !r.backup.KeepsObjects {
		return "the data of " + r.backup.Backup.At.Format(time.RFC3339), ""
	}
	if r.in.Key != r.backup.Record.Recovery.Key {
		unused = api.UnusedBackup(r.in.Cluster, r.in.Key)
	}
	if r.Spec.HasReplica() {
		return api.ReplicaObjects(r.backup.Record.Replica), unused
	}
	return "the objects in its database", unused
}
