package temporal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

var errCompleted = serviceerror.NewNotFound("workflow execution already completed")

// beginning is the first event of a run.
type beginning = historypb.WorkflowExecutionStartedEventAttributes

// signaled is the event of a signal.
type signaled = historypb.WorkflowExecutionSignaledEventAttributes

// run is one run of a workflow.
type run struct {
	*Server
	id, runID string
	began     *beginning
	status    enumspb.WorkflowExecutionStatus
	closed    *timestamppb.Timestamp
	// report, if set, is called with the last run of the workflow when that has ended.
	report func(last *run)

	events           []*historypb.HistoryEvent
	bytes            int64
	memo, attributes map[string]*commonpb.Payload
	cancelRequested  time.Time

	task         *workflowTask
	buffered     []func()    // what has happened while the task ran
	previousTask int64       // the event with which the last completed task started
	sticky       *connection // the worker that has the run in its cache

	activities []*activity
	children   []*child
	timers     map[string]int64 // the events that started them
	updates    []*update
}

// begin starts a run, with a signal or without. No other run of the workflow may be open.
func (s *Server) begin(b *beginning, signal *signaled, report func(*run)) *run {
	r := &run{
		Server: s, id: b.GetWorkflowId(), runID: uuid.NewSHA1(s.runIDs, fmt.Append(nil, len(s.runs))).String(), began: b, report: report,
		status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, timers: map[string]int64{},
		memo: upsert(nil, b.GetMemo().GetFields()), attributes: upsert(nil, b.GetSearchAttributes().GetIndexedFields()),
	}
	if b.GetRetryPolicy() != nil || b.GetCronSchedule() != "" {
		_ = s.unsupported("retries of workflows and cron schedules, as of %s", r.id)
	}
	b.Attempt, b.OriginalExecutionRunId, b.FirstExecutionRunId = 1, r.runID, cmp.Or(b.GetFirstExecutionRunId(), r.runID)
	b.WorkflowTaskTimeout = durationpb.New(cmp.Or(b.GetWorkflowTaskTimeout().AsDuration(), workflowTaskTimeout))
	limit, delay := b.GetWorkflowRunTimeout().AsDuration(), b.GetFirstWorkflowTaskBackoff().AsDuration()
	if limit > 0 {
		limit += delay
	}
	if all := b.GetWorkflowExecutionTimeout().AsDuration(); all > 0 {
		b.WorkflowExecutionExpirationTime = cmp.Or(b.GetWorkflowExecutionExpirationTime(), timestamppb.New(time.Now().Add(all)))
		b.WorkflowRunTimeout = durationpb.New(shortest(b.GetWorkflowRunTimeout().AsDuration(), all))
		limit = shortest(limit, max(1, time.Until(b.GetWorkflowExecutionExpirationTime().AsTime())))
	}
	if limit > 0 {
		s.after(limit, func() {
			r.end(enumspb.WORKFLOW_EXECUTION_STATUS_TIMED_OUT, &historypb.WorkflowExecutionTimedOutEventAttributes{RetryState: r.whyNoRetry()})
		})
	}
	s.runs, s.retained[r.runID], s.current[r.id] = append(s.runs, r), r, r
	r.record(b)
	if signal != nil {
		r.record(signal)
	}
	if delay == 0 {
		r.scheduleTask()
		return r
	}
	s.after(delay, func() {
		if r.delayed() {
			r.scheduleTask()
		}
	})
	return r
}

// whyNoRetry tells the timeout of the whole workflow from that of one run.
func (r *run) whyNoRetry() enumspb.RetryState {
	if end := r.began.GetWorkflowExecutionExpirationTime(); end != nil && !time.Now().Before(end.AsTime()) {
		return enumspb.RETRY_STATE_TIMEOUT
	}
	return enumspb.RETRY_STATE_RETRY_POLICY_NOT_SET
}

// delayed reports whether the run waits for the time of its first workflow task.
func (r *run) delayed() bool { return r.open() && r.task == nil && r.previousTask == 0 }

// due is the end of that delay.
func (r *run) due() time.Time {
	return r.events[0].GetEventTime().AsTime().Add(r.began.GetFirstWorkflowTaskBackoff().AsDuration())
}

// shortest returns the shorter of two limits, of which zero means none.
func shortest(a, b time.Duration) time.Duration { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// upsert changes a memo or search attributes. An empty value deletes one.
func upsert(fields, changes map[string]*commonpb.Payload) map[string]*commonpb.Payload {
	out := map[string]*commonpb.Payload{}
	maps.Copy(out, fields)
	maps.Copy(out, changes)
	maps.DeleteFunc(out, func(_ string, p *commonpb.Payload) bool {
		return slices.Contains([]string{"", "null", "[]"}, string(p.GetData()))
	})
	return out
}

// find returns a run; the last one of the workflow if no run is named.
func (s *Server) find(e *commonpb.WorkflowExecution) (*run, error) {
	r := s.current[e.GetWorkflowId()]
	if e.GetRunId() != "" {
		r = s.retained[e.GetRunId()]
	}
	if r == nil || r.id != e.GetWorkflowId() {
		return nil, serviceerror.NewNotFound("workflow not found for ID: " + e.GetWorkflowId())
	}
	return r, nil
}

// findOpen is find for a run that has not ended.
func (s *Server) findOpen(e *commonpb.WorkflowExecution) (*run, error) {
	r, err := s.find(e)
	if err == nil && !r.open() {
		return nil, errCompleted
	}
	return r, err
}

func (r *run) open() bool { return r != nil && r.closed == nil }

func (r *run) execution() *commonpb.WorkflowExecution {
	return &commonpb.WorkflowExecution{WorkflowId: r.id, RunId: r.runID}
}

// deliver lets f record news for the workflow. While a workflow task runs, that waits until its commands are recorded.
func (r *run) deliver(f func()) {
	switch {
	case !r.open():
	case r.task != nil && r.task.started != 0:
		r.buffered = append(r.buffered, f)
	default:
		f()
		r.scheduleTask()
	}
}

// tell delivers one event.
func (r *run) tell(attributes proto.Message, from ...proto.Message) {
	r.deliver(func() { r.record(attributes, from...) })
}

// signal delivers a signal which, unlike other news, does not end a delay.
func (r *run) signal(e *signaled) {
	if r.delayed() {
		r.record(e)
	} else {
		r.tell(e)
	}
}

func (r *run) requestCancel(from proto.Message) {
	if r.open() && r.cancelRequested.IsZero() {
		r.cancelRequested = time.Now()
		r.tell(&historypb.WorkflowExecutionCancelRequestedEventAttributes{}, from)
	}
}

func (r *run) terminate(reason string) {
	r.end(enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED, &historypb.WorkflowExecutionTerminatedEventAttributes{Reason: reason})
}

// end closes the run with its last event, unless it is closed.
func (r *run) end(status enumspb.WorkflowExecutionStatus, attributes proto.Message, from ...proto.Message) {
	if !r.open() {
		return
	}
	if r.task != nil && r.task.started != 0 {
		r.recordFailedTask(&historypb.WorkflowTaskFailedEventAttributes{Cause: enumspb.WORKFLOW_TASK_FAILED_CAUSE_FORCE_CLOSE_COMMAND})
	}
	r.record(attributes, from...)
	r.status, r.closed, r.task, r.buffered, r.sticky = status, timestamppb.Now(), nil, nil, nil
	r.workflowTasks = slices.DeleteFunc(r.workflowTasks, func(other *run) bool { return other == r })
	pending := slices.Clone(r.activities)
	for _, a := range pending {
		a.drop()
	}
	r.activities = pending // for the description
	r.closeChildren()
	if r.report != nil && status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW {
		r.report(r)
	}
	r.after(retention, func() {
		delete(r.retained, r.runID)
		if r.current[r.id] == r {
			delete(r.current, r.id)
		}
	})
}
