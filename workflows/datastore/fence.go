package datastore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepConfirm = "confirm that etcd is lost"

// lossInput finds the old control planes, and what their group knows of them.
func (r *Run) lossInput(ctx workflow.Context) (in etcdact.EtcdLossInput, err error) {
	if r.Old = r.Record.ControlPlanes; len(r.Old) == 0 {
		return in, runbook.Fail(fault.Unsafe, "the record names no control planes")
	}
	if err := r.ProveGone(ctx); err != nil {
		return in, err
	}
	if err := r.askGroups(ctx); err != nil {
		return in, err
	}
	in = etcdact.EtcdLossInput{Ref: r.Ref(), Nodes: r.targets(), UnreachableIsLost: r.In.UnreachableIsLost, Snapshot: r.In.Snapshot.Key}
	in.NewPatches = r.In.Patches != nil
	if r.Spec.Cloud.HasPool() {
		in.Pool, in.NewPool = cmp.Or(r.In.Pool, r.Spec.Cloud.Pool), r.In.Pool != cluster.Source{}
	}
	for _, n := range r.Old {
		r.Replaced = append(r.Replaced, n.MachineID)
		if m, ok := r.FindMember(n.MachineID); ok && m.Kept {
			in.PoweredOff = append(in.PoweredOff, m.Name)
		}
	}
	return in, nil
}

// ProveGone is for a recovery. It fails if the cloud has the machine of an old control plane, or has lost the endpoint, which only RecoverCluster creates.
func (r *Run) ProveGone(ctx workflow.Context) error {
	if !r.In.OnlyIfGone {
		return nil
	}
	owned, err := r.Owned(ctx)
	if err != nil {
		return err
	}
	for _, m := range owned.Machines {
		if m.State != cloud.MachineDeleting && slices.ContainsFunc(r.Old, func(n cluster.NodeAddress) bool { return n.MachineID == m.Ref.ID }) {
			return runbook.Fail(fault.Conflict, "the machine of the control plane %s exists; to replace it and restore etcd, run: %s",
				m.Name, r.In.WithFile(remedy.RestoreFrom(r.In.Cluster, r.In.Snapshot.Key)))
		}
	}
	if r.Spec.Endpoint.Address != "" {
		return nil
	}
	_, err = runbook.Call(ctx, &r.Caller, r.Short("find the endpoint"), runbook.A.Cloud.GetEndpointHost,
		cloudact.EndpointInput{Cloud: r.Spec.Cloud, Have: owned.Resources})
	if runbook.KindOf(err) != fault.Internal {
		return err
	}
	var terminate remedy.Remedy
	for i, id := range r.Record.GroupWorkflows {
		if i > 0 {
			terminate += "; "
		}
		terminate += remedy.Terminate(runbook.TemporalOf(ctx), id)
	}
	return runbook.Fail(fault.Conflict, "the load balancer is gone, too, and the node groups still run; end them, and run the same command again: %s",
		terminate)
}

// targets are the old machines, with the addresses that their group knows.
func (r *Run) targets() []wire.UpgradeTarget {
	out := activities.ControlPlanes(r.Old)
	for i, n := range r.Old {
		if m, ok := r.FindMember(n.MachineID); ok && m.Address != "" {
			out[i] = runbook.TargetOf(m)
		}
	}
	return out
}

// askGroups waits for the members of all groups, and starts those that do not run: workers do so only while the cluster answers.
func (r *Run) askGroups(ctx workflow.Context) error {
	err := r.AskGroups(ctx, r.Record.GroupWorkflows)
	if runbook.KindOf(err) != fault.NotFound || r.Record.Phase != cluster.PhaseReady || !runbook.Since(ctx, runbook.Release3) {
		return err
	}
	r.Record.GroupWorkflows = runbook.WantedGroups(*r.Record, r.Spec)
	lost, err := runbook.LostGroups(ctx, r.Runbook, *r.Record)
	if err != nil {
		return err
	}
	owned, err := r.Owned(ctx)
	if err != nil {
		return err
	}
	isPlane := func(m cloud.Machine) bool {
		return m.Role == cluster.RoleControlPlane && m.State != cloud.MachineDeleting
	}
	if len(lost) == len(r.Record.GroupWorkflows) && !slices.ContainsFunc(owned.Machines, isPlane) {
		return runbook.Fail(fault.Conflict, "the cloud has no control plane, and no node group runs; run: %s", r.In.WithFile(remedy.Recover(r.Ref().Name)))
	}
	if err := r.StartMissingGroups(ctx, *r.Record, lost); err != nil {
		return err
	}
	return r.AskGroups(ctx, r.Record.GroupWorkflows)
}

// controlPlanes are those that are not replaced.
func (r *Run) controlPlanes() runbook.ControlPlanes {
	return runbook.ControlPlanes{Runbook: r.Runbook, Without: r.Replaced}
}

// proveLost fails unless each old control plane has lost etcd, and ends one that runs with corrupt data. save, if any, comes before that.
func (r *Run) proveLost(ctx workflow.Context, save func(workflow.Context) error) error {
	in, err := r.lossInput(ctx)
	if err != nil {
		return err
	}
	in.MayBeCorrupt = true
	loss, err := runbook.Call(ctx, &r.Caller, r.Waiting(stepConfirm, r.Timing().Bootstrap), runbook.A.Etcd.ProveEtcdLost, in)
	if err != nil {
		return err
	}
	if err = r.checkVolumes(ctx, false); err == nil && save != nil {
		err = save(ctx)
	}
	if err != nil || !loss.Corrupt {
		return err
	}
	return r.endEtcd(ctx)
}

func (r *Run) proveLoss(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	_, err := runbook.Call(ctx, &r.Caller, r.Waiting(stepConfirm, r.Timing().Bootstrap), runbook.A.Etcd.ProveEtcdLost, in)
	return err
}

// checkVolumes fails if old control planes have local volumes that the input does not give up. A recovery deletes no machine.
// It is called twice. Before anything changes, Kubernetes may not answer, and only user volumes are known then. The restored objects tell the
// others, while a cloud still keeps the machines.
func (r *Run) checkVolumes(ctx workflow.Context, restored bool) error {
	if r.In.OnlyIfGone || !runbook.Since(ctx, runbook.Release3) {
		return nil
	}
	again := remedy.RestoreFrom(r.In.Cluster, r.In.Snapshot.Key)
	switch {
	case r.In.SkipFailedBackup:
		again = remedy.RestoreWithoutBackup(r.In.Cluster, r.In.Snapshot.Key, r.In.UnreachableIsLost)
	case r.In.UnreachableIsLost:
		again = remedy.ConfirmLoss(r.In.Cluster, r.In.Snapshot.Key)
	}
	return runbook.Do(ctx, &r.Caller, r.Waiting("check for local volumes", r.Timing().Bootstrap), runbook.A.Talos.CheckOldVolumes, talosact.OldVolumesInput{
		Ref: r.Ref(), Nodes: r.Old, Lose: r.In.Lose, Command: r.In.WithFile(again), Restored: restored,
	})
}

// KeepsOld reports whether the old machines are only turned off, and deleted last. Nothing could turn a machine of a pool on again, and most
// pools have no spare ones: there the old ones are reset, and can be taken again.
func (r *Run) KeepsOld() bool { return !catalog.Of(r.Spec.Cloud).NoPowerControl }

// endEtcd ends the old etcd, which new control planes would join, and with it the API servers, which would write to the restored objects.
func (r *Run) endEtcd(ctx workflow.Context) error {
	stop := r.resetOld
	if r.KeepsOld() {
		stop, r.oldKept = r.stopOld, true
	}
	if err := stop(ctx); err != nil {
		return err
	}
	in := etcdact.EtcdLossInput{Ref: r.Ref(), Nodes: r.targets(), Snapshot: r.In.Snapshot.Key, UnreachableIsLost: true}
	return r.proveLoss(ctx, in)
}

// stopOld turns the old control planes off, so that the old etcd cannot connect to the new one.
func (r *Run) stopOld(ctx workflow.Context) error {
	return r.RetryWhenResumed(ctx, "turn the old control planes off", func(ctx workflow.Context) error {
		return runbook.DoDisruptive(ctx, r.Disruption(plan.ForRestore), r.Waiting("turn the old control planes off", r.Timing().Running),
			runbook.A.Talos.StopControlPlanes,
			talosact.StopControlPlanesInput{Ref: r.Ref(), Nodes: r.targets()})
	})
}

// resetOld gives the old machines back to their pool. Their group would take the first replacement while the others still have a quorum.
func (r *Run) resetOld(ctx workflow.Context) error {
	machines, err := runbook.ListMachines(ctx, r.Runbook)
	if err != nil {
		return err
	}
	machines = slices.DeleteFunc(machines, func(m cloud.Machine) bool { return !slices.Contains(r.Replaced, m.Ref.ID) })
	return r.DeleteMachines(ctx, r.Disruption(plan.ForRestore), machines, false)
}

// ReplaceOld asks for a new machine for each old one, turns off those that are kept, and returns the names of the new ones.
func (r *Run) ReplaceOld(ctx workflow.Context) (names []string, err error) {
	for _, n := range r.Old {
		res, err := r.replaceMember(ctx, "replace "+n.Name, n, r.KeepsOld())
		switch {
		case err != nil:
			return nil, err
		case res.By == "":
			return nil, runbook.Fail(fault.Conflict, "%s was removed without a replacement; run: %s", n.Name, remedy.Status(r.In.Cluster))
		}
		r.oldKept, names = r.KeepsOld(), append(names, res.By)
	}
	if slices.Sort(names); r.KeepsOld() {
		err = r.stopOld(ctx)
	}
	return names, err
}

// replaceMember tells the group to replace an old control plane, and with keep to keep its machine. Called
// again without keep, the group deletes the machine.
func (r *Run) replaceMember(ctx workflow.Context, summary string, n cluster.NodeAddress, keep bool) (temporalact.ReplaceResult, error) {
	return runbook.CallDisruptive(ctx, r.Disruption(plan.ForRestore), r.Short(summary), runbook.A.Groups.ReplaceMember, temporalact.ReplaceInput{
		Ref: r.Ref(), Group: cluster.ControlPlaneGroup, Machine: n.MachineID, OutOfEtcd: true, Lost: true, Keep: keep, Replaced: r.oldKept && !keep,
		RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID, SharesNoEtcd: len(r.Old) == 1 && keep == r.KeepsOld(),
	})
}

// DeleteOld deletes the old machines, unless the restored objects show that they have local volumes.
func (r *Run) DeleteOld(ctx workflow.Context) error {
	if err := r.checkVolumes(ctx, true); err != nil {
		return err
	}
	return r.deleteOld(ctx)
}

// deleteOld lets the group delete the old machines.
func (r *Run) deleteOld(ctx workflow.Context) error {
	for _, n := range r.Old {
		if _, err := r.replaceMember(ctx, "delete "+n.Name, n, false); err != nil {
			return err
		}
	}
	r.oldKept = false
	return r.AwaitOldLeft(ctx)
}

// AwaitOldLeft waits until the old machines have left their group. One that cannot be deleted must not hold up a restore.
func (r *Run) AwaitOldLeft(ctx workflow.Context) error {
	for _, n := range r.Old {
		if err := r.controlPlanes().AwaitLeft(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// WithOldMachines adds the kept old control planes to an error.
func (r *Run) WithOldMachines(err error) error {
	if err == nil || !r.oldKept {
		return err
	}
	var names []string
	for _, n := range r.Old {
		names = append(names, n.Name)
	}
	text := fmt.Sprintf("the old control planes are turned off and kept with their disks: %s. Run the same command to continue", strings.Join(names, ", "))
	if !r.closesOld {
		text += "; docs/guides/control-plane.md explains how to go back to them"
	}
	if temporal.IsCanceledError(err) {
		r.Progress.Notes = append(r.Progress.Notes, text)
		return err
	}
	return runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), text)
}
