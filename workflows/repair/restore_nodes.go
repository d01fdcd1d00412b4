package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RestoreCluster for the worker nodes.
const (
	stepProtect = "protect surviving worker nodes"
	stepRejoin  = "worker nodes that are newer than the snapshot"
)

// protect notes the worker nodes in the record whose volumes the restored etcd may lack. That leaves out only the machines that their
// groups have created and still wait for.
func (s *restoration) protect(ctx workflow.Context) error {
	machines, err := runbook.Call(ctx, &s.Caller, s.Short("list the machines"), runbook.ACloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: s.Spec.Cloud, Owner: s.Owner()})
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
	_, err = runbook.Call(ctx, &s.Caller, s.Short("record the surviving worker nodes"), runbook.ARecords.UpdateRecord,
		activities.RecordChange{Ref: s.Ref(), Survivors: &s.record.Survivors})
	return err
}

// rejoin brings the surviving worker nodes back, as a recovery does. The control planes are restored by then, so a failure is only noted.
func (s *restoration) rejoin(ctx workflow.Context) error {
	if !runbook.Since(ctx, runbook.Release1) {
		return s.rejoinReady(ctx)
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

// rejoinReady is rejoin for runs from before runbook.Release1, which know only the nodes that have been ready.
func (s *restoration) rejoinReady(ctx workflow.Context) error {
	var workers []wire.UpgradeTarget
	for _, group := range s.GroupNames() {
		for _, m := range s.Group(group).Members {
			if m.Role == cluster.RoleWorker && m.Address != "" && runbook.Ready(m) {
				workers = append(workers, runbook.TargetOf(m))
			}
		}
	}
	if len(workers) == 0 {
		return nil
	}
	seen, err := runbook.Call(ctx, &s.Caller, s.Short("find nodes that Kubernetes does not know"), runbook.ATalos.ObserveNodes,
		talosact.ObserveNodesInput{Ref: s.Ref(), Nodes: workers})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		s.Note(ctx, "worker nodes that joined after the snapshot may have to be rebooted: %s", runbook.MessageOf(err))
		return nil
	}
	var newer []talosact.RebootInput
	for i, n := range seen.Nodes {
		if n.BootID != "" && slices.Contains(seen.Missing, n.Name) {
			work := activities.NodeWorkInput{Ref: s.Ref(), Target: workers[i], Holder: workflow.GetInfo(ctx).WorkflowExecution.ID}
			newer = append(newer, talosact.RebootInput{NodeWorkInput: work, BootID: n.BootID})
		}
	}
	s.SetDetail(ctx, stepRejoin, "%d rebooted", len(newer))
	return s.RebootToJoin(ctx, newer)
}
