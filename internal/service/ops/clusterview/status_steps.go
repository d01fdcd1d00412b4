package clusterview

import (
	"context"

	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// querySteps finds child workflows that a reset has terminated. Temporal does not tell their operation.
func (s *ClusterStatus) querySteps(ctx context.Context, t client.Client) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	name := s.Cluster.Name
	if l := s.Lifecycle; l != nil && l.Running {
		for _, child := range l.Children {
			if kind := child.GetWorkflowTypeName(); (kind == api.TypeUpgradeNode || kind == api.TypeHoldImage) && lostChild(ctx, t, child) {
				s.cutOff = append(s.cutOff, report.Problem{
					What: "the operation is stuck: resetting an earlier run terminated its step " + child.GetWorkflowId(),
					Do:   "end it with: " + remedy.Terminate(s.cli, cluster.LifecycleID(name)) + "; then run its command again",
				})
			}
		}
	}
}

// lostChild reports whether the reset of an earlier run under a child's id has terminated the child.
func lostChild(ctx context.Context, t client.Client, child *workflowpb.PendingChildExecutionInfo) bool {
	own, err := t.DescribeWorkflowExecution(ctx, child.GetWorkflowId(), child.GetRunId())
	if err != nil || own.GetWorkflowExecutionInfo().GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED {
		return false
	}
	last, err := t.DescribeWorkflowExecution(ctx, child.GetWorkflowId(), "")
	return err == nil && last.GetWorkflowExecutionInfo().GetFirstRunId() != child.GetRunId()
}
