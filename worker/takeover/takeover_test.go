package takeover

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
)

// oneRun is a Temporal with one running workflow of 0.5.0.
type oneRun struct {
	client.Client
	info   *workflowpb.WorkflowExecutionInfo
	events []*historypb.HistoryEvent
	// buffered is a cancellation that has arrived while a workflow task is out. It is not in the history yet.
	buffered bool
	// unreadable is the answer to requests for the history.
	unreadable error
	// refusal is the answer to requests for changes, and changes lists those that were accepted.
	refusal error
	changes []string
}

func withOneRun(t *testing.T) (*Runs, *oneRun) {
	t.Helper()
	run, events := recorded(t, "histories/release0-life/provision-success", " 7630e8e9")
	temporal := &oneRun{events: events, info: &workflowpb.WorkflowExecutionInfo{
		Execution: &commonpb.WorkflowExecution{WorkflowId: run.id, RunId: run.runID}, Status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING,
	}}
	return &Runs{Temporal: temporal, Log: slog.New(slog.DiscardHandler)}, temporal
}

func (o *oneRun) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	return &workflowservice.ListWorkflowExecutionsResponse{Executions: []*workflowpb.WorkflowExecutionInfo{o.info}}, nil
}

func (o *oneRun) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return &workflowservice.DescribeWorkflowExecutionResponse{
		WorkflowExecutionInfo: o.info, WorkflowExtendedInfo: &workflowpb.WorkflowExecutionExtendedInfo{CancelRequested: o.buffered},
	}, nil
}

func (o *oneRun) GetWorkflowHistory(context.Context, string, string, bool, enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	return &unread{o.events, o.unreadable}
}

func (o *oneRun) TerminateWorkflow(context.Context, string, string, string, ...any) error {
	return o.change("terminate")
}

func (o *oneRun) WorkflowService() workflowservice.WorkflowServiceClient { return starts{of: o} }

func (o *oneRun) change(what string) error {
	if o.refusal == nil {
		o.changes, o.info.Status = append(o.changes, what), enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED
	}
	return o.refusal
}

type starts struct {
	workflowservice.WorkflowServiceClient
	of *oneRun
}

func (s starts) StartWorkflowExecution(
	context.Context, *workflowservice.StartWorkflowExecutionRequest, ...grpc.CallOption,
) (*workflowservice.StartWorkflowExecutionResponse, error) {
	return &workflowservice.StartWorkflowExecutionResponse{}, s.of.change("replace")
}

type unread struct {
	events []*historypb.HistoryEvent
	err    error
}

func (u *unread) HasNext() bool { return len(u.events) > 0 }

func (u *unread) Next() (e *historypb.HistoryEvent, _ error) {
	e, u.events = u.events[0], u.events[1:]
	return e, u.err
}

func TestWhatHappensAfterTheSearchCounts(t *testing.T) {
	cancellation := &historypb.HistoryEvent{EventType: enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_CANCEL_REQUESTED}
	for name, c := range map[string]struct {
		happens func(*oneRun)
		want    []string
		fails   bool
	}{
		"nothing":                      {happens: func(*oneRun) {}, want: []string{"replace"}},
		"a cancellation":               {happens: func(o *oneRun) { o.events = append(o.events, cancellation) }, want: []string{"terminate"}},
		"a cancellation during a task": {happens: func(o *oneRun) { o.buffered = true }, want: []string{"terminate"}},
		"the run is deleted":           {happens: func(o *oneRun) { o.unreadable = serviceerror.NewNotFound("gone") }},
		"the history is not available": {happens: func(o *oneRun) { o.unreadable = serviceerror.NewUnavailable("not now") }, fails: true},
	} {
		runs, temporal := withOneRun(t)
		found, err := runs.find(t.Context())
		if err != nil || len(found) != 1 {
			t.Fatalf("found %v: %v", found, err)
		}
		c.happens(temporal)
		if err := runs.replace(t.Context(), found[0]); (err != nil) != c.fails || !slices.Equal(temporal.changes, c.want) {
			t.Errorf("%s: changes %v, want %v; %v", name, temporal.changes, c.want, err)
		}
	}
}

// The list goes on showing the run after its takeover, as Temporal's does for a while.
func TestInterruptedTakeoverIsDoneOnceByLaterWorkers(t *testing.T) {
	runs, temporal := withOneRun(t)
	temporal.refusal = serviceerror.NewUnavailable("not now")
	if err := runs.TakeOver(t.Context()); err == nil {
		t.Error("the refusal is not reported")
	}
	temporal.refusal = nil
	for range 2 {
		if err := (&Runs{Temporal: temporal, Log: runs.Log}).TakeOver(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if !slices.Equal(temporal.changes, []string{"replace"}) {
		t.Errorf("changes %v", temporal.changes)
	}
}

func TestOnlyTasksOfOlderRunsAreDropped(t *testing.T) {
	runs, temporal := withOneRun(t)
	if _, err := runs.find(t.Context()); err != nil {
		t.Fatal(err)
	}
	older := temporal.info.GetExecution()
	for runID, dropped := range map[string]bool{older.GetRunId(): true, "its-successor": false} {
		var task workflowservice.PollWorkflowTaskQueueResponse
		err := runs.Hold(t.Context(), "", nil, &task, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
			task.TaskToken, task.WorkflowExecution = []byte("token"), &commonpb.WorkflowExecution{WorkflowId: older.GetWorkflowId(), RunId: runID}
			return nil
		})
		if err != nil || (len(task.GetTaskToken()) == 0) != dropped {
			t.Errorf("the task of %s is %v: %v", runID, &task, err)
		}
	}
}
