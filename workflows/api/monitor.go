package api

import (
	"context"

	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities/wire"
)

// TypeMonitorNodes reads the nodes of all groups of a task queue, and wakes a group when they have changed.
const TypeMonitorNodes = "MonitorNodes"

// ActivityAwaitChange is pending while a group leaves its nodes to the monitor, which completes it.
const ActivityAwaitChange = "AwaitChange"

// MonitorID returns the workflow id of the monitor of a task queue.
func MonitorID(queue string) string { return "monitor/" + queue }

// MonitorView is what Temporal knows of the last run of a monitor.
type MonitorView struct {
	// Monitor is its last heartbeat. A run that was terminated or cancelled keeps it.
	wire.Monitor
	// Run is nil if Temporal has none, and Activity before the run has scheduled it.
	Run      *workflowpb.WorkflowExecutionInfo
	Activity *workflowpb.PendingActivityInfo
	// Task is the workflow task that the run waits for, if any.
	Task *workflowpb.PendingWorkflowTaskInfo
}

// DescribeMonitor returns the monitor of a task queue. It needs no worker. Errors: those of Temporal, also for an absent workflow.
func DescribeMonitor(ctx context.Context, t client.Client, payloads converter.DataConverter, queue string) (MonitorView, error) {
	d, err := t.DescribeWorkflowExecution(ctx, MonitorID(queue), "")
	out := MonitorView{Run: d.GetWorkflowExecutionInfo(), Task: d.GetPendingWorkflowTask()}
	for _, out.Activity = range d.GetPendingActivities() {
		if payloads.FromPayloads(out.Activity.GetHeartbeatDetails(), &out.Monitor) != nil {
			out.Monitor = wire.Monitor{} // it proves no read
		}
	}
	return out, err
}
