package nodegroup

import (
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// repairs has RepairNodes run while a node of the group is not ready. That workflow looks after all groups of the
// cluster, so that one node is repaired at a time. Others of the groups may have started it.
type repairs struct {
	*group
	tasks *tasks
	// starting says that the start has no answer yet, started is when it was last requested in this run.
	starting bool
	started  time.Time
	// lacksPlane says that the group has begun without the machine of a recorded control plane.
	lacksPlane bool
}

// startRepairs starts RepairNodes when a node has become not ready, and again with each comparison with the cloud: the
// workflow may have ended while the node was not ready, for example because the cluster's spec had no repair.
func (r *repairs) startRepairs(ctx workflow.Context) {
	now := workflow.Now(ctx)
	// A control plane without a machine is replaced only beside others that may have quorum.
	replaceable := len(r.readyNodeNames()) > 1 && runbook.Since(ctx, runbook.Release3)
	due := replaceable && r.lacksPlane && r.started.IsZero() || slices.ContainsFunc(r.state.Members, func(m *api.Member) bool {
		fresh := m.NotReady.After(r.started) || r.state.LastCompared.After(r.started) || m.Lost && m.Since.After(r.started)
		return m.NeedsRepair() && (replaceable || !m.Lost) && m.Lease == nil && fresh
	})
	if !due || r.starting || r.in.Standalone != nil || !r.isWatched() {
		return
	}
	r.starting, r.started = true, now
	workflow.GoNamed(r.tasks.workCtx, "repairs", func(ctx workflow.Context) {
		defer func() { r.starting, r.dirty = false, true }()
		// Cancelling the context of a child cancels the child, so this one is left.
		detached, _ := workflow.NewDisconnectedContext(ctx)
		child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(detached, workflow.ChildWorkflowOptions{
			WorkflowID:            cluster.RepairID(r.in.Cluster.Name),
			ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_ABANDON,
			WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
			StaticSummary:         "repair nodes of " + r.in.Cluster.Name,
		}), api.TypeRepairNodes, api.RepairNodesInput{Cluster: r.in.Cluster, Timing: r.Timing()})
		// An error means that it runs already, or that the next comparison tries again.
		_ = child.GetChildWorkflowExecution().Get(detached, nil)
	})
}
