package worker

import (
	"context"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"k8s.io/utils/lru"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// knownRuns is how many runs a worker remembers as original. Another one costs a read of its first event.
const knownRuns = 10_000

// resetRuns refuses the activities of runs that come from a reset. Temporal schedules those again that were pending at the
// point of the reset, with their inputs of that time, before the workflow can end. It refuses those that an older run has left, too.
type resetRuns struct {
	interceptor.WorkerInterceptorBase
	temporal client.Client
	original *lru.Cache
}

func newResetRuns(temporal client.Client) *resetRuns {
	return &resetRuns{temporal: temporal, original: lru.New(knownRuns)}
}

func (r *resetRuns) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &resetRunsInbound{ActivityInboundInterceptorBase: interceptor.ActivityInboundInterceptorBase{Next: next}, runs: r}
}

// check reads the first event of an activity's run, which a reset copies with the id of the first run. Errors: Unsafe for a
// run that comes from a reset, or is older; Unavailable.
func (r *resetRuns) check(ctx context.Context, info activity.Info) error {
	const op = "find out whether the workflow was reset"
	run := info.WorkflowExecution
	if _, known := r.original.Get(run.RunID); known {
		return nil
	}
	out, err := r.temporal.WorkflowService().GetWorkflowExecutionHistory(ctx, &workflowservice.GetWorkflowExecutionHistoryRequest{
		Namespace: info.Namespace, Execution: &commonpb.WorkflowExecution{WorkflowId: run.ID, RunId: run.RunID}, MaximumPageSize: 1,
	})
	if err != nil {
		return connect.Worker.Fault(op, err)
	}
	events := out.GetHistory().GetEvents()
	if len(events) == 0 {
		return fault.New(fault.Unavailable, op, "its history is empty")
	}
	if events[0].GetWorkflowExecutionStartedEventAttributes().GetOriginalExecutionRunId() != run.RunID {
		return fault.New(fault.Unsafe, info.ActivityType.Name, "its workflow was reset, so the request is out of date; nothing was changed")
	}
	d, err := r.temporal.DescribeWorkflowExecution(ctx, run.ID, run.RunID)
	if err != nil {
		return connect.Worker.Fault(op, err)
	}
	if older, err := api.IsOlderRun(ctx, r.temporal, d.GetWorkflowExecutionInfo()); err != nil {
		return connect.Worker.Fault(op, err)
	} else if older {
		return fault.New(fault.Unsafe, info.ActivityType.Name, "its workflow %s; nothing was changed", api.OlderRunText)
	}
	r.original.Add(run.RunID, nil)
	return nil
}

type resetRunsInbound struct {
	interceptor.ActivityInboundInterceptorBase
	runs *resetRuns
}

func (i *resetRunsInbound) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	if err := i.runs.check(ctx, activity.GetInfo(ctx)); err != nil {
		return nil, err
	}
	return i.Next.ExecuteActivity(ctx, in)
}
