package temporal

import (
	"context"
	"slices"
	"time"

	commandpb "go.temporal.io/api/command/v1"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	failurepb "go.temporal.io/api/failure/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

var errNoActivity = serviceerror.NewNotFound("invalid activityID or activity already timed out or invoking workflow is completed")

// activity is an activity that has not ended.
type activity struct {
	run             *run
	options         *historypb.ActivityTaskScheduledEventAttributes
	event           int64 // that scheduled it
	scheduled       time.Time
	cancelRequested int64 // the event, if any
	details         *commonpb.Payloads
	lastHeartbeat   *timestamppb.Timestamp
	lastFailure     *failurepb.Failure
	failed          *timestamppb.Timestamp // when that attempt ended

	// The current attempt. It has a token while a worker runs it.
	attempt              int32
	token, worker        string
	due, started, beaten time.Time
	timer                *time.Timer
}

func (c *completion) scheduleActivity(in *commandpb.ScheduleActivityTaskCommandAttributes) {
	if in.GetScheduleToStartTimeout().AsDuration() > 0 {
		_ = c.unsupported("the schedule-to-start timeout of %s", in.GetActivityType().GetName())
	}
	all := shortest(in.GetScheduleToCloseTimeout().AsDuration(), c.began.GetWorkflowRunTimeout().AsDuration())
	each := shortest(in.GetStartToCloseTimeout().AsDuration(), all)
	a := &activity{run: c.run, scheduled: time.Now(), options: &historypb.ActivityTaskScheduledEventAttributes{
		ScheduleToCloseTimeout: durationpb.New(all), StartToCloseTimeout: durationpb.New(each),
		HeartbeatTimeout: durationpb.New(min(in.GetHeartbeatTimeout().AsDuration(), each)), RetryPolicy: withDefaults(in.GetRetryPolicy()),
	}}
	a.event = c.record(a.options, in, c.origin)
	c.activities = append(c.activities, a)
	a.nextAttempt(0)
}

// cancelActivity ends an activity that no worker runs. A worker learns of the request from its next heartbeat.
func (c *completion) cancelActivity(in *commandpb.RequestCancelActivityTaskCommandAttributes) {
	id := c.record(&historypb.ActivityTaskCancelRequestedEventAttributes{}, in, c.origin)
	i := slices.IndexFunc(c.activities, func(a *activity) bool { return a.event == in.GetScheduledEventId() })
	if i < 0 {
		return // it has ended during the workflow task
	}
	a := c.activities[i]
	if a.cancelRequested = id; a.token == "" {
		a.finish(&historypb.ActivityTaskCanceledEventAttributes{LatestCancelRequestedEventId: id})
	}
}

// wake replaces the one timer of the activity.
func (a *activity) wake(at time.Time, f func()) {
	a.stopTimer()
	var t *time.Timer
	t = a.run.after(time.Until(at), func() {
		if a.timer == t {
			f()
		}
	})
	a.timer = t
}

func (a *activity) stopTimer() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}

// nextAttempt offers the activity to workers after a pause.
func (a *activity) nextAttempt(pause time.Duration) {
	delete(a.run.started, a.token)
	a.attempt, a.token, a.due = a.attempt+1, "", time.Now().Add(pause)
	offer := func() {
		a.run.activityTasks = append(a.run.activityTasks, a)
		a.watch()
	}
	if pause > 0 {
		a.wake(a.due, offer)
	} else {
		offer()
	}
}

// drop forgets the activity.
func (a *activity) drop() {
	r, same := a.run, func(other *activity) bool { return other == a }
	a.stopTimer()
	delete(r.started, a.token)
	r.activities, r.activityTasks = slices.DeleteFunc(r.activities, same), slices.DeleteFunc(r.activityTasks, same)
}

// finish ends the activity with an event. Only then does the history get the start of the last attempt.
func (a *activity) finish(outcome proto.Message) {
	a.drop()
	a.run.deliver(func() {
		ids := &historypb.ActivityTaskCompletedEventAttributes{ScheduledEventId: a.event} // the fields that all outcomes have
		if a.token != "" {
			ids.StartedEventId = a.run.record(&historypb.ActivityTaskStartedEventAttributes{
				ScheduledEventId: a.event, Identity: a.worker, Attempt: a.attempt, LastFailure: a.lastFailure,
			})
			a.run.lastEvent().EventTime = timestamppb.New(a.started)
		}
		a.run.record(outcome, ids)
	})
}

func (c *connection) pollActivity(_ context.Context, in *api.PollActivityTaskQueueRequest) (*api.PollActivityTaskQueueResponse, error) {
	var a *activity
	if err := c.poll(in.GetIdentity(), in.GetTaskQueue().GetName(), func() bool {
		a = takeFirst(&c.activityTasks, func(a *activity) bool { return a.options.GetTaskQueue().GetName() == c.queue })
		return a != nil
	}); err != nil {
		return nil, err
	}
	a.token, a.worker, a.started, a.beaten = c.token(a), c.identity, time.Now(), time.Now()
	a.run.bill(1)
	a.watch()
	return fill(&api.PollActivityTaskQueueResponse{
		TaskToken: []byte(a.token), WorkflowNamespace: in.GetNamespace(), WorkflowType: a.run.began.GetWorkflowType(), WorkflowExecution: a.run.execution(),
		Attempt: a.attempt, HeartbeatDetails: a.details,
		ScheduledTime: timestamppb.New(a.scheduled), CurrentAttemptScheduledTime: timestamppb.New(a.due), StartedTime: timestamppb.New(a.started),
	}, a.options), nil
}

func (c *connection) heartbeat(_ context.Context, in *api.RecordActivityTaskHeartbeatRequest) (*api.RecordActivityTaskHeartbeatResponse, error) {
	a, ok := c.started[string(in.GetTaskToken())].(*activity)
	if !ok {
		return nil, errNoActivity
	}
	a.details, a.beaten, a.lastHeartbeat = in.GetDetails(), time.Now(), timestamppb.Now()
	a.run.bill(1)
	a.watch()
	return &api.RecordActivityTaskHeartbeatResponse{CancelRequested: a.cancelRequested != 0}, nil
}

func (c *connection) completeActivity(_ context.Context, in *api.RespondActivityTaskCompletedRequest,
) (*api.RespondActivityTaskCompletedResponse, error) {
	a, ok := c.started[string(in.GetTaskToken())].(*activity)
	if !ok {
		return nil, errNoActivity
	}
	if c.loses(a) {
		c.lost[a.options.GetActivityType().GetName()] = true
	} else {
		a.finish(&historypb.ActivityTaskCompletedEventAttributes{Result: in.GetResult()})
	}
	return &api.RespondActivityTaskCompletedResponse{}, nil
}

func (c *connection) completeActivityByID(_ context.Context, in *api.RespondActivityTaskCompletedByIdRequest,
) (*api.RespondActivityTaskCompletedByIdResponse, error) {
	r, err := c.findOpen(&commonpb.WorkflowExecution{WorkflowId: in.GetWorkflowId(), RunId: in.GetRunId()})
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(r.activities, func(a *activity) bool { return a.options.GetActivityId() == in.GetActivityId() })
	switch {
	case i < 0:
		return nil, errNoActivity
	case r.activities[i].token == "":
		return nil, c.unsupported("completing the activity %s of %s, which has not started", in.GetActivityId(), r.id)
	}
	r.activities[i].finish(&historypb.ActivityTaskCompletedEventAttributes{Result: in.GetResult()})
	return &api.RespondActivityTaskCompletedByIdResponse{}, nil
}

// loses reports whether the result of an attempt is lost. An activity without retries is repeated by its workflow, with the same input.
func (s *Server) loses(a *activity) bool {
	if s.lost == nil || a.attempt > 1 {
		return false
	}
	if a.options.GetRetryPolicy().GetMaximumAttempts() != 1 {
		return true
	}
	call := a.options.GetActivityType().GetName()
	for _, p := range a.options.GetInput().GetPayloads() {
		call += string(p.GetData())
	}
	first := !s.lostOnce[call]
	s.lostOnce[call] = true
	return first
}

// LoseResults lets the first attempt of each activity time out after its work, as if its worker had been killed before the reply.
// The function that it returns ends that, and returns the types of these activities.
func (s *Server) LoseResults() (end func() map[string]bool) {
	s.change(func() { s.lost, s.lostOnce = map[string]bool{}, map[string]bool{} })
	return func() (lost map[string]bool) {
		s.change(func() { lost, s.lost = s.lost, nil })
		return lost
	}
}

func (c *connection) failActivity(_ context.Context, in *api.RespondActivityTaskFailedRequest) (*api.RespondActivityTaskFailedResponse, error) {
	a, ok := c.started[string(in.GetTaskToken())].(*activity)
	if !ok {
		return nil, errNoActivity
	}
	if details := in.GetLastHeartbeatDetails(); details != nil {
		a.details, a.lastHeartbeat = details, timestamppb.Now()
	}
	if state := a.retry(in.GetFailure()); state != enumspb.RETRY_STATE_IN_PROGRESS {
		a.finish(&historypb.ActivityTaskFailedEventAttributes{Failure: in.GetFailure(), RetryState: state})
	}
	return &api.RespondActivityTaskFailedResponse{}, nil
}

func (c *connection) confirmCancel(_ context.Context, in *api.RespondActivityTaskCanceledRequest) (*api.RespondActivityTaskCanceledResponse, error) {
	a, ok := c.started[string(in.GetTaskToken())].(*activity)
	switch {
	case !ok:
		return nil, errNoActivity
	case a.cancelRequested == 0:
		return nil, serviceerror.NewInvalidArgument("unable to mark activity as canceled without activity being request canceled first")
	}
	a.finish(&historypb.ActivityTaskCanceledEventAttributes{Details: in.GetDetails(), LatestCancelRequestedEventId: a.cancelRequested})
	return &api.RespondActivityTaskCanceledResponse{}, nil
}
