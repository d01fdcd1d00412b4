package repair

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RestoreCluster that show how far they are, or that differ with kine.
const (
	stepRead    = "read the snapshot"
	stepConfirm = "confirm that etcd is lost"
	stepRestore = "restore etcd"
	stepVoteAll = "all vote in etcd"
)

// RestoreCluster restores a cluster whose control planes have lost etcd for good. It replaces all
// control planes, starts a new etcd from a snapshot on one of them, and adds the others. Then the
// old machines are deleted. It runs under cluster.LifecycleID, the lock of the cluster. Until the
// end the record names the old machines, so that a repetition finds their replacements. With kine
// the snapshot is optional; see kineRestoration and replicaRestoration.
func RestoreCluster(ctx workflow.Context, in api.RestoreInput) (api.RestoreResult, error) {
	s := &restoration{in: in, keepsOld: true}
	steps := []runbook.Phase{
		{Name: stepOpen, Do: func(ctx workflow.Context) error { return openAndAdmit(ctx, s) }},
		{Name: stepRead, Do: s.readSnapshot},
		{Name: stepConfirm, Do: s.proveLost},
		{Name: "new control plane machines", Do: s.machines},
		{Name: "endpoint members", Do: s.syncEndpoint},
		{Name: "machine API", Do: s.waitMachineAPIs},
		{Name: stepProtect, Do: s.protect},
		{Name: stepRestore, Do: s.restoreEtcd},
		{Name: "Kubernetes API", Do: s.waitKubernetes},
		{Name: stepVoteAll, Do: s.waitVoters},
		{Name: "control planes ready", Do: s.waitReady},
		{Name: "delete the old machines", Do: func(ctx workflow.Context) error { return deleteChecked(ctx, s) }},
		{Name: "delete old Node objects", Do: s.deleteNodeObjects},
		{Name: stepRejoin, Do: s.rejoin},
		{Name: "record the control planes", Do: s.recordControlPlanes},
		{Name: stepReapply, Do: s.reapply},
	}
	if err := s.begin(ctx, api.TypeRestoreCluster, in.Cluster, "", in.Problem, steps); err != nil {
		return api.RestoreResult{}, err
	}
	s.patches = runbook.Patches{Book: s.Runbook, New: in.Patches}
	err := runbook.ExplainLockOut(ctx, s.Runbook, s.run(ctx, steps), in.WithFile(remedy.Restore(in.Cluster)))
	if err == nil && s.admins != nil {
		s.result.Message += s.admins.CloseFormer(ctx)
	}
	if err == nil {
		s.result.Message += s.controlPlanes().NotWorking(ctx) + s.recoveryText()
	}
	return s.result, s.finish(ctx, s.withOldMachines(err))
}

// run takes the steps, of which the first one tells the datastore.
func (s *restoration) run(ctx workflow.Context, steps []runbook.Phase) error {
	switch err := s.Sequential(ctx, steps[:1]); {
	case err != nil:
		return err
	case s.Spec.HasReplica():
		return (&replicaRestoration{kineRestoration: kineRestoration{restoration: s}}).run(ctx, steps[1:])
	case s.Spec.HasDatabase():
		return (&kineRestoration{restoration: s}).run(ctx, steps[1:])
	case s.in.Snapshot.Key == "":
		return runbook.Fail(fault.Invalid, "snapshot.key: is required for a cluster with etcd, the store key of a snapshot")
	}
	if runbook.Since(ctx, runbook.Release3) {
		steps = append(steps, runbook.Phase{Name: stepSaveAgain, Do: s.saveAgain})
	}
	if err := s.Sequential(ctx, steps[1:]); err != nil {
		return err
	}
	s.result.Message = s.restoredText() + s.undo + s.leftText()
	return nil
}

func (s *restoration) restoredText() string {
	return fmt.Sprintf("cluster %q is restored from the snapshot %s on the control planes %s; later changes are lost",
		s.in.Cluster, s.in.Snapshot.Key, strings.Join(s.result.ControlPlanes, ", "))
}

// leftText says what is left for people to do. It follows a sentence.
func (s *restoration) leftText() string {
	return s.rotations + s.missingText() + runbook.UnfinishedText(s.record) + s.left.Text(s.record)
}

// restoration is a running RestoreCluster.
type restoration struct {
	repair
	in api.RestoreInput
	// old are the control planes that have lost etcd. keepsOld says that they are deleted last, oldKept
	// that the group keeps them now.
	old               []cluster.NodeAddress
	keepsOld, oldKept bool
	result            api.RestoreResult
	left              runbook.Survivors
	// admins is nil unless the input has other administrators.
	admins  *runbook.Administrators
	patches runbook.Patches
	// keepsObjects says that no object goes back to an earlier state, which takes kine.
	keepsObjects bool
	// takenBy is the latest time of the snapshot's data; zero if it is not known.
	takenBy time.Time
	// missing are the parts of the spec that could not be applied again.
	missing []string
	// rotations is what the result says about secrets that are newer than the data of etcd.
	rotations string
	// undo is what the result says about the objects that were replaced.
	undo string
}

// withOldMachines adds the kept old control planes to an error.
func (s *restoration) withOldMachines(err error) error {
	if err == nil || !s.oldKept {
		return err
	}
	var names []string
	for _, n := range s.old {
		names = append(names, n.Name)
	}
	text := fmt.Sprintf("the old control planes are turned off and kept with their disks: %s. Run the same command to continue", strings.Join(names, ", "))
	if !s.Spec.HasReplica() { // a closed generation is never served again
		text += "; docs/guides/control-plane.md explains how to go back to them"
	}
	if temporal.IsCanceledError(err) {
		s.Progress.Notes = append(s.Progress.Notes, text)
		return err
	}
	return runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), text)
}

// readSnapshot fails if the snapshot is damaged or of another cluster.
func (s *restoration) readSnapshot(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &s.Caller, s.Transferring("read the snapshot", s.Timing().Image), runbook.A.Restores.CheckSnapshot,
		backup.CheckSnapshotInput{Ref: s.Ref(), Snapshot: s.in.Snapshot})
	s.takenBy = out.TakenBy
	return err
}

// lossInput finds the old control planes, and what their group knows of them.
func (s *restoration) lossInput(ctx workflow.Context) (in etcdact.EtcdLossInput, err error) {
	s.old, s.result.Cluster = s.record.ControlPlanes, s.Ref()
	if len(s.old) == 0 {
		return in, runbook.Fail(fault.Unsafe, "the record names no control planes")
	}
	if err := s.proveGone(ctx); err != nil {
		return in, err
	}
	if err := askGroups(ctx, s); err != nil {
		return in, err
	}
	in = etcdact.EtcdLossInput{Ref: s.Ref(), Nodes: s.targets(), UnreachableIsLost: s.in.UnreachableIsLost, Snapshot: s.in.Snapshot.Key}
	in.NewPatches = s.in.Patches != nil
	if s.Spec.Cloud.HasPool() {
		in.Pool, in.NewPool = cmp.Or(s.in.Pool, s.Spec.Cloud.Pool), s.in.Pool != cluster.Source{}
	}
	for _, n := range s.old {
		s.replaced = append(s.replaced, n.MachineID)
		if m, ok := s.FindMember(n.MachineID); ok && m.Kept {
			in.PoweredOff = append(in.PoweredOff, m.Name)
		}
	}
	return in, nil
}

// proveGone is for a recovery. It fails if the cloud has the machine of an old control plane, or has lost the endpoint, which only RecoverCluster creates.
func (s *restoration) proveGone(ctx workflow.Context) error {
	if !s.in.OnlyIfGone {
		return nil
	}
	owned, err := s.Owned(ctx)
	if err != nil {
		return err
	}
	for _, m := range owned.Machines {
		if m.State != cloud.MachineDeleting && slices.ContainsFunc(s.old, func(n cluster.NodeAddress) bool { return n.MachineID == m.Ref.ID }) {
			return runbook.Fail(fault.Conflict, "the machine of the control plane %s exists; to replace it and restore etcd, run: %s",
				m.Name, s.in.WithFile(remedy.RestoreFrom(s.in.Cluster, s.in.Snapshot.Key)))
		}
	}
	if s.Spec.Endpoint.Address != "" {
		return nil
	}
	_, err = runbook.Call(ctx, &s.Caller, s.Short("find the endpoint"), runbook.A.Cloud.GetEndpointHost,
		cloudact.EndpointInput{Cloud: s.Spec.Cloud, Have: owned.Resources})
	if runbook.KindOf(err) != fault.Internal {
		return err
	}
	var terminate remedy.Remedy
	for i, id := range s.record.GroupWorkflows {
		if i > 0 {
			terminate += "; "
		}
		terminate += remedy.Terminate(runbook.TemporalOf(ctx), id)
	}
	return runbook.Fail(fault.Conflict, "the load balancer is gone, too, and the node groups still run; end them, and run the same command again: %s",
		terminate)
}

// targets are the old machines, with the addresses that their group knows.
func (s *restoration) targets() []wire.UpgradeTarget {
	out := activities.ControlPlanes(s.old)
	for i, n := range s.old {
		if m, ok := s.FindMember(n.MachineID); ok && m.Address != "" {
			out[i] = runbook.TargetOf(m)
		}
	}
	return out
}

// machines replaces each old machine, turns the old ones off, and waits until the new ones run.
func (s *restoration) machines(ctx workflow.Context) error {
	// Nothing could turn a machine of a pool on again, and most pools have no spare ones: the old ones are reset, and can be taken again.
	s.keepsOld = s.keepsOld && !catalog.Of(s.Spec.Cloud).NoPowerControl
	if err := s.replacePool(ctx); err != nil {
		return err
	}
	if err := s.patches.Record(ctx, &s.record); err != nil {
		return err
	}
	if err := s.acceptFormerKeys(ctx); err != nil {
		return err
	}
	if err := s.dropAhead(ctx); err != nil {
		return err
	}
	s.result.ControlPlanes = nil
	for _, n := range s.old {
		res, err := s.replaceOld(ctx, "replace "+n.Name, n, s.keepsOld)
		switch {
		case err != nil:
			return err
		case res.By == "":
			return runbook.Fail(fault.Conflict, "%s was removed without a replacement; run: %s", n.Name, remedy.Status(s.in.Cluster))
		}
		s.oldKept = s.keepsOld
		s.result.ControlPlanes = append(s.result.ControlPlanes, res.By)
	}
	slices.Sort(s.result.ControlPlanes)
	if s.keepsOld {
		if err := s.stopOld(ctx); err != nil {
			return err
		}
	}
	if err := s.awaitNew(ctx, runbook.Runs); err != nil || s.keepsOld {
		return err
	}
	return s.awaitOldGone(ctx)
}

// replacePool records the pool of the input, if it has one.
func (s *restoration) replacePool(ctx workflow.Context) error {
	if s.in.Pool == (cluster.Source{}) {
		return nil
	}
	rec, err := runbook.RecordPool(ctx, s.Runbook, s.in.Pool)
	if err == nil {
		s.record = rec
	}
	return err
}

// replaceOld tells the group to replace an old control plane, and with keep to keep its machine. Called
// again without keep, the group deletes the machine.
func (s *restoration) replaceOld(ctx workflow.Context, summary string, n cluster.NodeAddress, keep bool) (temporalact.ReplaceResult, error) {
	return runbook.CallDisruptive(ctx, s.Disruption(plan.ForRestore), s.Short(summary), runbook.A.Groups.ReplaceMember, temporalact.ReplaceInput{
		Ref: s.Ref(), Group: cluster.ControlPlaneGroup, Machine: n.MachineID, OutOfEtcd: true, Lost: true, Keep: keep, Replaced: s.oldKept && !keep,
		RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID, SharesNoEtcd: len(s.old) == 1 && keep == s.keepsOld,
	})
}

// stopOld turns the old control planes off, so that the old etcd cannot connect to the new one.
func (s *restoration) stopOld(ctx workflow.Context) error {
	return s.RetryWhenResumed(ctx, "turn the old control planes off", func(ctx workflow.Context) error {
		return runbook.DoDisruptive(ctx, s.Disruption(plan.ForRestore), s.Waiting("turn the old control planes off", s.Timing().Running),
			runbook.A.Talos.StopControlPlanes,
			talosact.StopControlPlanesInput{Ref: s.Ref(), Nodes: s.targets()})
	})
}

// deleteOld lets the group delete the old machines.
func (s *restoration) deleteOld(ctx workflow.Context) error {
	for _, n := range s.old {
		if _, err := s.replaceOld(ctx, "delete "+n.Name, n, false); err != nil {
			return err
		}
	}
	s.oldKept = false
	return s.awaitOldGone(ctx)
}

func (s *restoration) awaitOldGone(ctx workflow.Context) error {
	for _, n := range s.old {
		if err := s.controlPlanes().AwaitGone(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (s *restoration) waitMachineAPIs(ctx workflow.Context) error {
	all := s.controlPlanes().Members()
	restored := slices.ContainsFunc(all, func(m api.MemberStatus) bool { return m.ID == s.record.BootstrapMachine }) // by an earlier run
	for _, m := range all {
		up, err := s.awaitBoot(ctx, m, restored, s.syncEndpoint)
		if err != nil {
			return err
		}
		if i := slices.Index(s.result.ControlPlanes, m.Name); i >= 0 {
			s.result.ControlPlanes[i] = up.Name
		}
	}
	slices.Sort(s.result.ControlPlanes)
	return nil
}

// restoreEtcd starts a new etcd on one machine, which is recorded before the first call, so that a
// repetition uses the same.
func (s *restoration) restoreEtcd(ctx workflow.Context) error {
	nodes := s.controlPlanes().Targets()
	at := max(0, slices.IndexFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == s.record.BootstrapMachine }))
	target, peers := nodes[at], slices.Delete(slices.Clone(nodes), at, at+1)
	s.SetDetail(ctx, stepRestore, "on %s", target.Node.Name)
	return s.RetryWhenResumed(ctx, "etcd", func(ctx workflow.Context) error {
		if err := s.patches.Apply(ctx, nodes); err != nil {
			return err
		}
		if err := runbook.ConnectRestored(ctx, s.Runbook, nodes); err != nil {
			return err
		}
		return blamePatch(s, runbook.DoDisruptive(ctx, s.Disruption(plan.ForRestore), s.Transferring("restore etcd on "+target.Node.Name, s.Timing().Bootstrap),
			runbook.A.Restores.RestoreEtcd,
			backup.RestoreEtcdInput{
				NodeWorkInput: activities.NodeWorkInput{Ref: s.Ref(), Target: target, Holder: workflow.GetInfo(ctx).WorkflowExecution.ID},
				Snapshot:      s.in.Snapshot, Peers: peers, Replaces: s.record.BootstrapMachine,
			}))
	})
}

// blamePatch is for the error that blocks a restore whose new control planes do not serve.
func blamePatch(s *restoration, err error) error {
	return s.patches.Explain(err, "cancel this run, and run", remedy.RestoreFrom(s.in.Cluster, s.in.Snapshot.Key))
}

func (s *restoration) waitKubernetes(ctx workflow.Context) error {
	if err := admitOnWorkers(ctx, s); err != nil {
		return err
	}
	err := s.RetryWhenResumed(ctx, "Kubernetes API", func(ctx workflow.Context) error {
		return blamePatch(s, runbook.Do(ctx, &s.Caller, s.Waiting("Kubernetes API", s.Timing().Bootstrap), runbook.A.Kube.WaitKubernetesAPI,
			kubeact.WaitAPIInput{Ref: s.Ref()}))
	})
	if err == nil && !s.keepsObjects {
		s.rotations = s.RedoRotations(ctx, s.record.Revoked)
	}
	return err
}

func (s *restoration) waitVoters(ctx workflow.Context) error { return s.allVote(ctx, stepVoteAll) }

// waitReady leaves failed nodes to an unfinished recovery or creation, if their etcd works. The recorded spec may be the cause, and can be
// corrected only after this restore. It needs no version gate, since older releases restore only ready clusters.
func (s *restoration) waitReady(ctx workflow.Context) error {
	renewCredential(ctx, s)
	err := s.awaitNew(ctx, runbook.Ready)
	failed := slices.ContainsFunc(s.controlPlanes().Members(), func(m api.MemberStatus) bool { return m.Phase == api.MemberFailed })
	if err == nil || ctx.Err() != nil || !failed || s.record.Phase == cluster.PhaseReady {
		return err
	}
	return s.waitVoters(ctx)
}

// awaitNew waits until ok is true for every new control plane.
func (s *restoration) awaitNew(ctx workflow.Context, ok func(api.MemberStatus) bool) error {
	for i, name := range s.result.ControlPlanes {
		m, err := s.awaitMember(ctx, name, ok)
		if err != nil {
			return err
		}
		s.result.ControlPlanes[i] = m.Name
	}
	slices.Sort(s.result.ControlPlanes)
	return nil
}

// deleteNodeObjects deletes the Node objects of the old control planes, which are part of the
// snapshot.
func (s *restoration) deleteNodeObjects(ctx workflow.Context) error {
	for _, n := range s.old {
		if err := s.controlPlanes().DeleteNodeObject(ctx, n); err != nil {
			return err
		}
	}
	return nil
}
