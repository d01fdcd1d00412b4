package nodegroup

import (
	"errors"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// MonitorNodes has one worker read the nodes of all groups of its task queue, and another one when that is lost. Workers start it while
// there are groups, and it ends with the last one. A run has a single attempt of one activity, so it never shows as failing, and is never
// older than a day or than its worker.
func MonitorNodes(ctx workflow.Context, in wire.Monitor) (none struct{}, err error) {
	if err := runbook.CheckID(ctx, api.MonitorID(workflow.GetInfo(ctx).TaskQueueName), api.TypeMonitorNodes); err != nil {
		return none, err
	}
	runbook.ShowPage(ctx, runbook.Page{Otherwise: runbook.Line{Text: "for changes of nodes, of which it tells their groups"}})
	var last wire.Monitor
	err = workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		Summary: "read the nodes of all groups", StartToCloseTimeout: watch.MonitorTurn + time.Hour, HeartbeatTimeout: watch.MonitorTimeout(in),
		RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: 1},
	}), runbook.A.Watch.MonitorGroups, in).Get(ctx, &last)
	timeout, lost := errors.AsType[*temporal.TimeoutError](err)
	switch {
	case err == nil && len(last.Read) == 0:
		return none, nil
	case err == nil, lost && timeout.HasLastHeartbeatDetails() && timeout.LastHeartbeatDetails(&last) == nil:
		in = last
	default:
		if err := runbook.Sleep(ctx, wire.DefaultTiming().Backoff, "try another worker"); err != nil {
			return none, err
		}
	}
	return none, workflow.NewContinueAsNewError(ctx, api.TypeMonitorNodes, in)
}
