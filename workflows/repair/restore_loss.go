package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// askGroups waits for the members of all groups, and starts those that do not run: workers do so only while the cluster answers.
func askGroups(ctx workflow.Context, s *restoration) error {
	err := s.AskGroups(ctx, s.record.GroupWorkflows)
	if runbook.KindOf(err) != fault.NotFound || s.record.Phase != cluster.PhaseReady || !runbook.Since(ctx, runbook.Release3) {
		return err
	}
	s.record.GroupWorkflows = runbook.WantedGroups(s.record, s.Spec)
	lost, err := runbook.LostGroups(ctx, s.Runbook, s.record)
	if err != nil {
		return err
	}
	owned, err := s.Owned(ctx)
	if err != nil {
		return err
	}
	isPlane := func(m cloud.Machine) bool {
		return m.Role == cluster.RoleControlPlane && m.State != cloud.MachineDeleting
	}
	if len(lost) == len(s.record.GroupWorkflows) && !slices.ContainsFunc(owned.Machines, isPlane) {
		return runbook.Fail(fault.Conflict, "the cloud has no control plane, and no node group runs; run: %s", s.in.WithFile(remedy.Recover(s.Ref().Name)))
	}
	if err := s.StartMissingGroups(ctx, s.record, lost); err != nil {
		return err
	}
	return s.AskGroups(ctx, s.record.GroupWorkflows)
}

// proveLost fails unless each old control plane has lost etcd. It backs up what is left of it, and ends one that runs with corrupt data.
func (s *restoration) proveLost(ctx workflow.Context) error {
	in, err := s.lossInput(ctx)
	if err != nil {
		return err
	}
	in.MayBeCorrupt = true
	loss, err := runbook.Call(ctx, &s.Caller, s.Waiting(stepConfirm, s.Timing().Bootstrap), runbook.A.Etcd.ProveEtcdLost, in)
	if err != nil {
		return err
	}
	if err := checkVolumes(ctx, s, false); err != nil {
		return err
	}
	if err := s.saveEtcd(ctx); err != nil || !loss.Corrupt {
		return err
	}
	return s.endEtcd(ctx)
}

func (s *restoration) proveLoss(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	_, err := runbook.Call(ctx, &s.Caller, s.Waiting(stepConfirm, s.Timing().Bootstrap), runbook.A.Etcd.ProveEtcdLost, in)
	return err
}

// endEtcd ends the old etcd, which new control planes would join, and with it the API servers, which would write to the restored objects.
func (s *restoration) endEtcd(ctx workflow.Context) error {
	stop := s.resetOld
	if !catalog.Of(s.Spec.Cloud).NoPowerControl {
		stop, s.oldKept = s.stopOld, true
	}
	if err := stop(ctx); err != nil {
		return err
	}
	in := etcdact.EtcdLossInput{Ref: s.Ref(), Nodes: s.targets(), Snapshot: s.in.Snapshot.Key, UnreachableIsLost: true}
	return s.proveLoss(ctx, in)
}

// resetOld gives the old machines back to their pool. Their group would take the first replacement while the others still have a quorum.
func (s *restoration) resetOld(ctx workflow.Context) error {
	machines, err := runbook.Call(ctx, &s.Caller, s.Short("list the machines"), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: s.Spec.Cloud, Owner: s.Owner()})
	if err != nil {
		return err
	}
	machines = slices.DeleteFunc(machines, func(m cloud.Machine) bool { return !slices.Contains(s.replaced, m.Ref.ID) })
	return s.DeleteMachines(ctx, s.Disruption(plan.ForRestore), machines, false)
}
