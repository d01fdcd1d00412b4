package temporal

import (
	"cmp"
	"context"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
)

// latency is the time until a worker can have a workflow task. Without it a whole operation might pass in one instant, which no
// fault can interrupt.
const latency = 10 * time.Millisecond

var errNoWorkflowTask = serviceerror.NewNotFound("Workflow task not found.")

// workflowTask is the one task of a run that is scheduled or started.
type workflowTask struct {
	scheduled, started int64 // events
	token              string
	timeout            *time.Timer
}

// scheduleTask makes sure that the workflow will see its history.
func (r *run) scheduleTask() {
	if !r.open() || r.task != nil {
		return
	}
	r.task = &workflowTask{scheduled: r.record(&historypb.WorkflowTaskScheduledEventAttributes{
		TaskQueue: r.began.GetTaskQueue(), StartToCloseTimeout: r.began.GetWorkflowTaskTimeout(), Attempt: 1,
	})}
	r.after(latency, func() {
		if r.open() {
			r.workflowTasks = append(r.workflowTasks, r)
		}
	})
}

// mayRun reports whether the worker may have the tasks and queries of a run.
func (c *connection) mayRun(r *run) bool {
	return r.began.GetTaskQueue().GetName() == c.queue && (r.sticky == nil || r.sticky == c || !r.sticky.left.IsZero())
}

// takeFirst removes the first element that fits from a queue.
func takeFirst[T any](queue *[]*T, fits func(*T) bool) *T {
	i := slices.IndexFunc(*queue, fits)
	if i < 0 {
		return nil
	}
	first := (*queue)[i]
	*queue = slices.Delete(*queue, i, i+1)
	return first
}

// pollWorkflowTask treats the sticky queue of a worker and the normal one alike.
func (c *connection) pollWorkflowTask(_ context.Context, in *api.PollWorkflowTaskQueueRequest) (*api.PollWorkflowTaskQueueResponse, error) {
	var out *api.PollWorkflowTaskQueueResponse
	err := c.poll(in.GetIdentity(), cmp.Or(in.GetTaskQueue().GetNormalName(), in.GetTaskQueue().GetName()), func() bool {
		if r := takeFirst(&c.workflowTasks, c.mayRun); r != nil {
			out = r.startTask(c)
		} else if q := takeFirst(&c.queries, func(q *query) bool { return c.mayRun(q.run) }); q != nil {
			out = q.start(c)
		}
		return out != nil
	})
	return out, err
}

// taskFor returns what a workflow task and a query have in common, with the whole history.
func (r *run) taskFor(token string) *api.PollWorkflowTaskQueueResponse {
	return &api.PollWorkflowTaskQueueResponse{
		TaskToken: []byte(token), WorkflowExecution: r.execution(), WorkflowType: r.began.GetWorkflowType(), Attempt: 1,
		WorkflowExecutionTaskQueue: r.began.GetTaskQueue(), PreviousStartedEventId: r.previousTask, History: &historypb.History{Events: r.events},
	}
}

// Pad tells the worker from now on that each history of one workflow is larger by so many bytes.
func (w *Worker) Pad(id string, bytes int64) {
	c := w.connection
	c.change(func() { c.padded, c.padding = id, bytes })
}

func (r *run) startTask(c *connection) *api.PollWorkflowTaskQueueResponse {
	task, size := r.task, r.bytes
	if c.padded == r.id {
		size += c.padding
	}
	task.token = r.token(r)
	task.started = r.record(&historypb.WorkflowTaskStartedEventAttributes{
		ScheduledEventId: task.scheduled, Identity: c.identity, HistorySizeBytes: size,
		SuggestContinueAsNew: len(r.events) >= suggestedEvents || size >= suggestedBytes,
	})
	task.timeout = r.after(r.began.GetWorkflowTaskTimeout().AsDuration(), func() {
		if r.task != task {
			return
		}
		r.record(&historypb.WorkflowTaskTimedOutEventAttributes{
			ScheduledEventId: task.scheduled, StartedEventId: task.started, TimeoutType: enumspb.TIMEOUT_TYPE_START_TO_CLOSE,
		})
		r.sticky = nil
		r.endTask()
		r.scheduleTask()
	})
	out := r.taskFor(task.token)
	out.StartedEventId, out.Messages = task.started, r.sendUpdates()
	out.ScheduledTime, out.StartedTime = r.events[task.scheduled-1].GetEventTime(), r.lastEvent().GetEventTime()
	if r.sticky == c {
		out.History.Events = r.events[r.previousTask:]
	}
	return out
}

// endTask forgets the started task, and records what has happened since its start. It reports whether anything has.
func (r *run) endTask() (news bool) {
	r.task.timeout.Stop()
	delete(r.started, r.task.token)
	buffered := r.buffered
	r.task, r.buffered = nil, nil
	for _, f := range buffered {
		f()
	}
	return len(buffered) > 0
}

func (r *run) recordFailedTask(why *historypb.WorkflowTaskFailedEventAttributes) {
	why.ScheduledEventId, why.StartedEventId = r.task.scheduled, r.task.started
	r.record(why)
	r.sticky = nil
	r.endTask()
}

// failWorkflowTask fails the test. The server would repeat the task for ever; here the run ends, so that nothing waits for it.
func (c *connection) failWorkflowTask(_ context.Context, in *api.RespondWorkflowTaskFailedRequest) (*api.RespondWorkflowTaskFailedResponse, error) {
	r, ok := c.started[string(in.GetTaskToken())].(*run)
	if !ok {
		return nil, errNoWorkflowTask
	}
	c.t.Errorf("a task of workflow %s has failed (%s): %s\n%s", r.id, in.GetCause(), in.GetFailure().GetMessage(), in.GetFailure().GetStackTrace())
	r.terminate("a workflow task has failed")
	return &api.RespondWorkflowTaskFailedResponse{}, nil
}

func (c *connection) completeWorkflowTask(_ context.Context, in *api.RespondWorkflowTaskCompletedRequest,
) (*api.RespondWorkflowTaskCompletedResponse, error) {
	r, ok := c.started[string(in.GetTaskToken())].(*run)
	if !ok {
		return nil, errNoWorkflowTask
	}
	if len(r.buffered) > 0 && slices.ContainsFunc(in.GetCommands(), endsRun) {
		r.recordFailedTask(&historypb.WorkflowTaskFailedEventAttributes{Cause: enumspb.WORKFLOW_TASK_FAILED_CAUSE_UNHANDLED_COMMAND})
		r.scheduleTask()
		return nil, serviceerror.NewInvalidArgument("UnhandledCommand")
	}
	r.previousTask, r.sticky = r.task.started, nil
	if in.GetStickyAttributes() != nil {
		r.sticky = c
	}
	r.apply(in)
	if len(r.events) > maxEvents || r.bytes > maxBytes {
		c.t.Errorf("the history of workflow %s exceeds the limit: %d events, %d bytes", r.id, len(r.events), r.bytes)
		r.terminate("Workflow history size / count exceeds limit.")
	}
	return &api.RespondWorkflowTaskCompletedResponse{}, nil
}
