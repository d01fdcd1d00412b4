//go:build systems

package buttons

import (
	"errors"
	"maps"
	"strings"

	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	taskqueuepb "go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
)

// The functions of this file send the requests that the buttons of the Temporal UI send.

// wrongQueue is a task queue on which no worker runs.
const wrongQueue = "ichr"

// run is a run of a workflow.
type run struct{ id, runID string }

func (r run) execution() *commonpb.WorkflowExecution {
	return &commonpb.WorkflowExecution{WorkflowId: r.id, RunId: r.runID}
}

// latest is the latest run of a workflow id.
func (w *world) latest(id string) run { return run{id, w.describe(id, "").GetExecution().GetRunId()} }

func (w *world) history(r run) (events []*historypb.HistoryEvent) {
	w.T.Helper()
	for all := w.Temporal.GetWorkflowHistory(w.T.Context(), r.id, r.runID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); all.HasNext(); {
		e, err := all.Next()
		w.must(err)
		events = append(events, e)
	}
	return events
}

// tasks are the event ids of the workflow tasks that a run has completed: all, and those during which an activity was pending.
func (w *world) tasks(r run) (all, busy []int64) {
	pending := 0
	for _, e := range w.history(r) {
		switch e.GetEventType() {
		case enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED:
			pending++
		case enumspb.EVENT_TYPE_ACTIVITY_TASK_COMPLETED, enumspb.EVENT_TYPE_ACTIVITY_TASK_FAILED, enumspb.EVENT_TYPE_ACTIVITY_TASK_CANCELED,
			enumspb.EVENT_TYPE_ACTIVITY_TASK_TIMED_OUT:
			pending--
		case enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED:
			if all = append(all, e.GetEventId()); pending > 0 {
				busy = append(busy, e.GetEventId())
			}
		default:
		}
	}
	return all, busy
}

func (w *world) firstTask(r run) int64 {
	all, _ := w.tasks(r)
	return all[0]
}

// laterTask is a task in the middle of a history. If the workflow runs activities side by side, one of them is pending.
func (w *world) laterTask(r run) int64 {
	all, busy := w.tasks(r)
	if len(busy) > 0 {
		all = busy
	}
	return all[len(all)/2]
}

// taskAfter is the first task that has seen the result of an activity.
func (w *world) taskAfter(r run, activity string) int64 {
	w.T.Helper()
	var scheduled int64
	done := false
	for _, e := range w.history(r) {
		switch {
		case e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName() == activity:
			scheduled = e.GetEventId()
		case scheduled > 0 && e.GetActivityTaskCompletedEventAttributes().GetScheduledEventId() == scheduled:
			done = true
		case done && e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED:
			return e.GetEventId()
		}
	}
	w.T.Fatalf("%s has not run %s", r.id, activity)
	return 0
}

// reset resets a run to a task, and has Temporal apply all later signals and updates again. It returns the new run.
func (w *world) reset(r run, task int64) run {
	w.T.Helper()
	out, err := w.Temporal.ResetWorkflowExecution(w.T.Context(), &workflowservice.ResetWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: r.execution(), WorkflowTaskFinishEventId: task, Reason: "a test", RequestId: uuid.NewString(),
	})
	w.must(err)
	return run{r.id, out.GetRunId()}
}

func (w *world) terminate(r run) error {
	return w.Temporal.TerminateWorkflow(w.T.Context(), r.id, r.runID, "a test")
}

func (w *world) cancel(r run) error { return w.Temporal.CancelWorkflow(w.T.Context(), r.id, r.runID) }

// erase deletes a run, and waits until Temporal has forgotten it.
func (w *world) erase(r run) {
	w.T.Helper()
	_, err := w.Temporal.WorkflowService().DeleteWorkflowExecution(w.T.Context(), &workflowservice.DeleteWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: r.execution(),
	})
	w.must(err)
	w.until("Temporal has deleted "+r.id, func() bool { return w.describe(r.id, r.runID) == nil })
}

// startLike starts a workflow with the id, type, input and custom search attributes of a run. ok is false if Temporal refuses because
// the id is in use.
func (w *world) startLike(r run, queue string) (started run, ok bool) {
	w.T.Helper()
	first := w.history(r)[0].GetWorkflowExecutionStartedEventAttributes()
	attributes := maps.Clone(w.describe(r.id, r.runID).GetSearchAttributes().GetIndexedFields())
	maps.DeleteFunc(attributes, func(key string, _ *commonpb.Payload) bool { return !strings.HasPrefix(key, "Ichor") })
	out, err := w.Temporal.WorkflowService().StartWorkflowExecution(w.T.Context(), &workflowservice.StartWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowId: r.id, WorkflowType: first.GetWorkflowType(), Input: first.GetInput(),
		TaskQueue: &taskqueuepb.TaskQueue{Name: queue}, SearchAttributes: &commonpb.SearchAttributes{IndexedFields: attributes}, RequestId: uuid.NewString(),
	})
	if _, refused := errors.AsType[*serviceerror.WorkflowExecutionAlreadyStarted](err); refused {
		return run{}, false
	}
	w.must(err)
	return run{r.id, out.GetRunId()}, true
}
