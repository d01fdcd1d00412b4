package lifecycle

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepLastBackup = "take a last backup"

// opensLater reports whether the deletion begins only after the last backup, whose copy of the record has to be that of a living cluster.
func (d *deletion) opensLater(ctx workflow.Context) bool {
	return !d.rollsBack && runbook.Since(ctx, runbook.Release3)
}

// lastBackup is not for a deletion that is continued, which has passed this step, nor for backups that end with their cluster.
func (d *deletion) lastBackup(ctx workflow.Context) (err error) {
	if d.record.Phase == cluster.PhaseDeleting || d.Spec.Backup.Grace() == 0 {
		return nil
	}
	last := runbook.LastBackup{SkipFailed: d.skipsFailedBackup, Skip: remedy.DeleteWithoutBackup(d.Ref().Name, d.made.volumes, d.resetsImported)}
	last.Successors = successors(ctx, &d.Caller, d.record)
	if d.result.Backup, d.result.NoBackup, err = last.Take(ctx, d.Runbook); err != nil {
		d.Phase(ctx, d.record.Phase)
	}
	return err
}

// successors are the control planes on which an unfinished restore has started etcd. If they are not known, the backup fails and says so.
func successors(ctx workflow.Context, d *runbook.Caller, rec cluster.Record) (out []cluster.NodeAddress) {
	if !rec.BootstrapsSuccessor() {
		return nil
	}
	machines, _ := runbook.Call(ctx, &runbook.Caller{CloudContext: d.CloudContext}, d.Short("list the control planes"), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: rec.Spec.Cloud, Owner: cloud.Owner{Cluster: rec.Ref, Group: cluster.ControlPlaneGroup}})
	for _, m := range machines {
		if m.Address() != "" && !slices.ContainsFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool { return n.MachineID == m.Ref.ID }) {
			out = append(out, cluster.NodeAddress{MachineID: m.Ref.ID, Name: m.Name, Address: m.Address(), Private: m.Private})
		}
	}
	return out
}
