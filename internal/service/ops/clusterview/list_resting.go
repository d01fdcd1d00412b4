package clusterview

import (
	"context"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// restingGroup returns a group without a query, which takes a worker and several calls within Temporal. It reports whether the description
// proves that the group is healthy: it says so in its memo, has nothing to do but to wait for the monitor, and that has read its nodes.
// unlisted is the number of its nodes that are not among the members. All are ready.
func (s *ClusterStatus) restingGroup(ctx context.Context, q *runs.TaskQueue, t client.Client, id string) (g api.GroupStatus, unlisted int, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflowExecution(ctx, id, "")
	info, pending := d.GetWorkflowExecutionInfo(), d.GetPendingActivities()
	memo := info.GetMemo().GetFields()[api.MemoHealthy]
	if err != nil || memo == nil || info.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING || d.GetPendingWorkflowTask() != nil ||
		len(pending) != 1 || pending[0].GetActivityType().GetName() != api.ActivityAwaitChange {
		return g, 0, false
	}
	var h api.HealthyGroup
	if q.Installation.Payloads().FromPayload(memo, &h) != nil || h.RunID != info.GetExecution().GetRunId() {
		return g, 0, false
	}
	var size api.GroupMemo
	if saved := info.GetMemo().GetFields()[api.MemoState]; saved == nil || q.Installation.Payloads().FromPayload(saved, &size) != nil {
		return g, 0, false
	}
	g = h.Status
	g.Read = time.Unix(0, 0) // only a read of the monitor counts
	groupview.AddLastRead(ctx, &q.Monitors, t, q.Installation.Payloads(), s.cli, id, &g)
	return g, max(size.Target-len(g.Members), 0), !groupview.NodesUnknown(g, time.Now())
}
