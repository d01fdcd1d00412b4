package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RestoreCluster for the worker nodes.
const (
	stepProtect   = "protect surviving worker nodes"
	stepRejoin    = "worker nodes that are newer than the snapshot"
	stepLostNodes = "delete Node objects of lost machines"
)

// protect notes the worker nodes in the record whose volumes the restored etcd may lack. That leaves out only the machines that their
// groups have created and still wait for.
func (s *restoration) protect(ctx workflow.Context) error {
	if s.data.KeepsObjects {
		return nil
	}
	machines, err := runbook.ListMachines(ctx, s.Runbook)
	if err != nil {
		return err
	}
	groups, err := runbook.ReadAllGroups(ctx, &s.Caller, s.record)
	if err != nil {
		return err
	}
	awaited := map[string]bool{}
	for _, m := range groups.Members {
		phase := api.MemberPhase(m.Phase)
		awaited[m.Name] = !m.Adopted && (phase == api.MemberCreating || phase == api.MemberBooting)
	}
	s.left.Book = s.Runbook
	s.left.Find(slices.DeleteFunc(machines, func(m cloud.Machine) bool { return awaited[m.Name] }))
	s.record.Survivors = s.left.ForRecord(ctx)
	_, err = runbook.Call(ctx, &s.Caller, s.Short("record the surviving worker nodes"), runbook.A.Records.UpdateRecord,
		activities.RecordChange{Ref: s.Ref(), Survivors: &s.record.Survivors})
	return err
}

// rejoin brings the surviving worker nodes back, as a recovery does. The control planes are restored by then, so a failure is only noted.
func (s *restoration) rejoin(ctx workflow.Context) error {
	if s.data.KeepsObjects {
		return nil
	}
	silent, err := s.left.Rejoin(ctx)
	if err == nil {
		err = s.left.LeaveToRepair(ctx, silent)
	}
	if err != nil && ctx.Err() == nil {
		s.Note(ctx, "worker nodes that joined after the snapshot may have to be rebooted: %s", runbook.MessageOf(err))
	}
	return ctx.Err()
}

// deleteLostNodes is for worker nodes that were lost with the control planes. These are back by then, so a failure is only noted.
func (s *restoration) deleteLostNodes(ctx workflow.Context) error {
	_, err := runbook.Call(ctx, &s.Caller, s.Waiting(stepLostNodes, min(reapplyWithin, s.Timing().Joined)), runbook.A.Etcd.DeleteLostNodes,
		etcdact.DeleteLostNodesInput{Ref: s.Ref()})
	if err != nil && ctx.Err() == nil {
		s.Note(ctx, "Node objects of lost machines may be left: %s", runbook.MessageOf(err))
	}
	return ctx.Err()
}
