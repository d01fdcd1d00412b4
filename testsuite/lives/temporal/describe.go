package temporal

import (
	"context"
	"slices"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func (r *run) info() *workflowpb.WorkflowExecutionInfo {
	return &workflowpb.WorkflowExecutionInfo{
		Execution: r.execution(), Type: r.began.GetWorkflowType(), TaskQueue: r.began.GetTaskQueue().GetName(), Status: r.status,
		StartTime: r.events[0].GetEventTime(), ExecutionTime: timestamppb.New(r.due()), CloseTime: r.closed,
		HistoryLength: int64(len(r.events)), HistorySizeBytes: r.bytes,
		FirstRunId: r.began.GetFirstExecutionRunId(), ParentExecution: r.began.GetParentWorkflowExecution(),
		Memo: &commonpb.Memo{Fields: r.memo}, SearchAttributes: &commonpb.SearchAttributes{IndexedFields: r.attributes},
	}
}

func (c *connection) describeWorkflow(_ context.Context, in *api.DescribeWorkflowExecutionRequest) (*api.DescribeWorkflowExecutionResponse, error) {
	r, err := c.find(in.GetExecution())
	if err != nil {
		return nil, err
	}
	out := &api.DescribeWorkflowExecutionResponse{
		WorkflowExecutionInfo: r.info(),
		ExecutionConfig: fill(&workflowpb.WorkflowExecutionConfig{
			UserMetadata: r.events[0].GetUserMetadata(), DefaultWorkflowTaskTimeout: r.began.GetWorkflowTaskTimeout(),
		}, r.began),
		WorkflowExtendedInfo: &workflowpb.WorkflowExecutionExtendedInfo{CancelRequested: !r.cancelRequested.IsZero()},
	}
	if r.task != nil {
		out.PendingWorkflowTask = &workflowpb.PendingWorkflowTaskInfo{
			State: enumspb.PENDING_WORKFLOW_TASK_STATE_SCHEDULED, Attempt: 1, ScheduledTime: r.events[r.task.scheduled-1].GetEventTime(),
		}
		if r.task.started != 0 {
			out.PendingWorkflowTask.State = enumspb.PENDING_WORKFLOW_TASK_STATE_STARTED
		}
	}
	for _, a := range r.activities {
		out.PendingActivities = append(out.PendingActivities, a.info())
	}
	for _, ch := range r.children {
		out.PendingChildren = append(out.PendingChildren, &workflowpb.PendingChildExecutionInfo{
			WorkflowId: ch.first.id, RunId: ch.first.runID, WorkflowTypeName: ch.first.began.GetWorkflowType().GetName(),
			InitiatedId: ch.initiated, ParentClosePolicy: ch.policy,
		})
	}
	return out, nil
}

func (a *activity) info() *workflowpb.PendingActivityInfo {
	out := fill(&workflowpb.PendingActivityInfo{
		State: enumspb.PENDING_ACTIVITY_STATE_SCHEDULED, Attempt: a.attempt, ScheduledTime: timestamppb.New(a.due),
		HeartbeatDetails: a.details, LastHeartbeatTime: a.lastHeartbeat,
		LastFailure: a.lastFailure, LastAttemptCompleteTime: a.failed, LastWorkerIdentity: a.worker,
	}, a.options, a.options.GetRetryPolicy())
	if all := a.options.GetScheduleToCloseTimeout().AsDuration(); all > 0 {
		out.ExpirationTime = timestamppb.New(a.scheduled.Add(all))
	}
	if a.token != "" {
		out.State, out.LastStartedTime = enumspb.PENDING_ACTIVITY_STATE_STARTED, timestamppb.New(a.started)
	}
	if a.cancelRequested != 0 {
		out.State = enumspb.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED
	}
	return out
}

// history returns the first page of a history, which has all events unless the caller limits it, or waits for the last event. The
// token of that wait is the id of the run.
func (c *connection) history(ctx context.Context, in *api.GetWorkflowExecutionHistoryRequest) (*api.GetWorkflowExecutionHistoryResponse, error) {
	if token := in.GetNextPageToken(); len(token) > 0 {
		in.Execution.RunId = string(token)
	}
	r, err := c.find(in.GetExecution())
	if err != nil {
		return nil, err
	}
	out := &api.GetWorkflowExecutionHistoryResponse{History: &historypb.History{}}
	if last := in.GetHistoryEventFilterType() == enumspb.HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT; last != in.GetWaitNewEvent() {
		return nil, c.unsupported("following a history, or reading its last event without waiting")
	} else if !last {
		out.History.Events = r.events
		if size := int(in.GetMaximumPageSize()); size > 0 {
			out.History.Events = r.events[:min(size, len(r.events))]
		}
		return out, nil
	}
	err = c.awaitBriefly(ctx, func() bool { return !r.open() })
	if r.open() {
		out.NextPageToken = []byte(r.runID)
	} else {
		out.History.Events = []*historypb.HistoryEvent{r.lastEvent()}
	}
	return out, err
}

// historyReverse returns all events, the newest first. The server's pages, too, may be longer than the caller has asked for.
func (c *connection) historyReverse(
	_ context.Context, in *api.GetWorkflowExecutionHistoryReverseRequest,
) (*api.GetWorkflowExecutionHistoryReverseResponse, error) {
	r, err := c.find(in.GetExecution())
	if err != nil {
		return nil, err
	}
	events := slices.Clone(r.events)
	slices.Reverse(events)
	return &api.GetWorkflowExecutionHistoryReverseResponse{History: &historypb.History{Events: events}}, nil
}
