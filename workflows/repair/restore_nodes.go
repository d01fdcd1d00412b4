package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepRejoin = "worker nodes that are newer than the snapshot"

// rejoin reboots the worker nodes that joined after the snapshot. Nodes that do not answer are left to repairs.
func (s *restoration) rejoin(ctx workflow.Context) error {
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
		activities.ObserveNodesInput{Ref: s.Ref(), Nodes: workers})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		s.Note(ctx, "worker nodes that joined after the snapshot may have to be rebooted: %s", runbook.MessageOf(err))
		return nil
	}
	var newer []activities.RebootInput
	for i, n := range seen.Nodes {
		if n.BootID != "" && slices.Contains(seen.Missing, n.Name) {
			work := activities.NodeWorkInput{Ref: s.Ref(), Target: workers[i], Holder: workflow.GetInfo(ctx).WorkflowExecution.ID}
			newer = append(newer, activities.RebootInput{NodeWorkInput: work, BootID: n.BootID})
		}
	}
	s.SetDetail(ctx, stepRejoin, "%d rebooted", len(newer))
	return s.RebootToJoin(ctx, newer)
}
