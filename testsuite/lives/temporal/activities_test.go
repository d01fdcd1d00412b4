package temporal_test

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/converter"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// job is an activity and its options.
type job struct {
	// Failures is how many attempts fail, with a Final error or one that asks for a Delay.
	Failures int32
	Final    bool
	Delay    time.Duration
	// Later attempts succeed, unless they are Silent or send a heartbeat at the interval Beat. Then only another worker succeeds.
	Silent bool
	Beat   time.Duration
	// Pending leaves the result to another client.
	Pending bool

	All, Each, Heartbeat time.Duration // timeouts
	Retry                *sdk.RetryPolicy
}

func work(ctx context.Context, j job) (string, error) {
	attempt, worker := activity.GetInfo(ctx).Attempt, ctx.Value(workerNumber{}).(int)
	if attempt <= j.Failures {
		return "", sdk.NewApplicationErrorWithOptions("not yet", "NotYet", sdk.ApplicationErrorOptions{NonRetryable: j.Final, NextRetryDelay: j.Delay})
	}
	if j.Pending {
		return "", activity.ErrResultPending
	}
	if before := 0; activity.GetHeartbeatDetails(ctx, &before) == nil && before != worker {
		return fmt.Sprintf("worker %d after %d", worker, before), nil
	}
	for j.Beat > 0 && ctx.Err() == nil {
		activity.RecordHeartbeat(ctx, worker)
		select {
		case <-time.After(j.Beat):
		case <-ctx.Done():
		}
	}
	if j.Silent {
		<-ctx.Done()
	}
	return fmt.Sprint("attempt ", attempt), ctx.Err()
}

func call(ctx workflow.Context, j job) (out string, err error) {
	if j.All == 0 && j.Each == 0 {
		j.All = time.Hour
	}
	if j.Heartbeat == 0 && !j.Silent {
		j.Heartbeat = 30 * time.Second // a server that stalls can lose an attempt on its way to the worker
	}
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		ScheduleToCloseTimeout: j.All, StartToCloseTimeout: j.Each, HeartbeatTimeout: j.Heartbeat, RetryPolicy: j.Retry,
		WaitForCancellation: true, Summary: "some work",
	})
	err = workflow.ExecuteActivity(ctx, work, j).Get(ctx, &out)
	return out, err
}

// pending waits until the one activity of a workflow is in a state.
func (s *stage) pending(name string, reached func(*workflowpb.PendingActivityInfo) bool) (out *workflowpb.PendingActivityInfo) {
	s.Helper()
	s.until("the activity of "+name+" is in its state", func() bool {
		for _, out = range s.describe(name).GetPendingActivities() {
			if reached(out) {
				return true
			}
		}
		return false
	})
	return out
}

func beats(a *workflowpb.PendingActivityInfo) bool { return a.GetHeartbeatDetails() != nil }
func hasFailed(a *workflowpb.PendingActivityInfo) bool {
	return a.GetLastFailure().GetApplicationFailureInfo() != nil
}

// event returns the first event of a type in the last run.
func (s *stage) event(name string, typ enumspb.EventType) *historypb.HistoryEvent {
	s.Helper()
	for _, e := range s.history(name, "") {
		if e.GetEventType() == typ {
			return e
		}
	}
	s.Fatalf("%s has no event %s", name, typ)
	return nil
}

func activitiesAreRetried(s *stage) {
	for units, j := range map[int]job{
		1 + 2 + 4: {Failures: 3, Retry: &sdk.RetryPolicy{InitialInterval: s.unit}},
		1 + 2 + 2: {Failures: 3, Retry: &sdk.RetryPolicy{InitialInterval: s.unit, BackoffCoefficient: 10, MaximumInterval: 2 * s.unit}},
		2 + 2 + 2: {Failures: 3, Delay: 2 * s.unit, Retry: &sdk.RetryPolicy{InitialInterval: s.unit, MaximumInterval: s.unit}},
	} {
		s.undisturbed(func() bool {
			var out string
			began := time.Now()
			require.NoError(s, s.start("a", call, j).Get(s.ctx, &out))
			s.took(time.Duration(units)*s.unit, time.Since(began))
			return out == "attempt 4"
		})
		require.Equal(s, "WorkflowExecutionStarted ActivityTaskScheduled ActivityTaskStarted ActivityTaskCompleted WorkflowExecutionCompleted", s.story("a"))
	}

	require.NoError(s, s.start("a", call, job{}).Get(s.ctx, nil))
	defaults := s.event("a", enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED).GetActivityTaskScheduledEventAttributes()
	require.Equal(s, time.Hour, defaults.GetStartToCloseTimeout().AsDuration())
	p := defaults.GetRetryPolicy()
	require.Equal(s, []any{time.Second, 2.0, 100 * time.Second, int32(0)},
		[]any{p.GetInitialInterval().AsDuration(), p.GetBackoffCoefficient(), p.GetMaximumInterval().AsDuration(), p.GetMaximumAttempts()})
}

func retriesEnd(s *stage) {
	for _, c := range []struct {
		job      job
		want     enumspb.RetryState
		attempts int32
	}{
		{job{Final: true}, enumspb.RETRY_STATE_NON_RETRYABLE_FAILURE, 1},
		{job{Retry: &sdk.RetryPolicy{NonRetryableErrorTypes: []string{"NotYet"}}}, enumspb.RETRY_STATE_NON_RETRYABLE_FAILURE, 1},
		{job{Retry: &sdk.RetryPolicy{InitialInterval: s.unit, MaximumAttempts: 2}}, enumspb.RETRY_STATE_MAXIMUM_ATTEMPTS_REACHED, 2},
		{job{Retry: &sdk.RetryPolicy{InitialInterval: s.unit, BackoffCoefficient: 1e6, MaximumInterval: 2 * time.Hour}}, enumspb.RETRY_STATE_TIMEOUT, 2},
		{job{Delay: 2 * time.Hour}, enumspb.RETRY_STATE_TIMEOUT, 1},
	} {
		c.job.Failures = 1000
		var err error
		s.undisturbed(func() bool {
			err = s.start("a", call, c.job).Get(s.ctx, nil)
			last := s.event("a", enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED).GetActivityTaskStartedEventAttributes()
			return !sdk.IsTimeoutError(err) && last.GetAttempt() == c.attempts
		})
		require.Equal(s, c.want, as[*sdk.ActivityError](s, err).RetryState())
		require.Equal(s, "NotYet", as[*sdk.ApplicationError](s, err).Type())
	}
}

func activitiesTimeOut(s *stage) {
	noTime := "Not enough time to schedule next retry before activity ScheduleToClose timeout, giving up retrying"
	if s.olderServer() {
		noTime = "activity ScheduleToClose timeout"
	}
	once, late := &sdk.RetryPolicy{MaximumAttempts: 1}, &sdk.RetryPolicy{InitialInterval: 2 * time.Hour}
	for _, c := range []struct {
		job     job
		want    enumspb.TimeoutType
		message string
	}{
		{job{Each: 2 * s.unit, Retry: once}, enumspb.TIMEOUT_TYPE_START_TO_CLOSE, "activity StartToClose timeout"},
		{job{Heartbeat: 2 * s.unit, Retry: once}, enumspb.TIMEOUT_TYPE_HEARTBEAT, "activity Heartbeat timeout"},
		{job{Heartbeat: 2 * s.unit, Retry: late}, enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, noTime},
		{job{All: 2 * s.unit}, enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, noTime},
	} {
		c.job.Silent = true
		s.undisturbed(func() bool { // a worker that gets the task too late reports that as a failure, or never starts it
			began := time.Now()
			err := s.start("a", call, c.job).Get(s.ctx, nil)
			if !sdk.IsTimeoutError(err) || as[*sdk.TimeoutError](s, err).TimeoutType() == enumspb.TIMEOUT_TYPE_SCHEDULE_TO_START {
				return false
			}
			timeout := as[*sdk.TimeoutError](s, err)
			require.Equal(s, c.want, timeout.TimeoutType())
			require.Equal(s, c.message, timeout.Message())
			s.took(2*s.unit, time.Since(began))
			return true
		})
	}
}

func aTimeoutHasTheLastAttempt(s *stage) {
	s.undisturbed(func() bool {
		err := s.start("a", call, job{Failures: 1, Delay: s.unit, Beat: s.unit, All: 10 * s.unit}).Get(s.ctx, nil)
		if !sdk.IsTimeoutError(err) || !as[*sdk.TimeoutError](s, err).HasLastHeartbeatDetails() || !sdk.IsApplicationError(err) {
			return false
		}
		timeout := as[*sdk.TimeoutError](s, err)
		require.Equal(s, enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, timeout.TimeoutType())
		require.ErrorContains(s, timeout.Unwrap(), "not yet")
		return true
	})
}

func pendingActivitiesAreDescribed(s *stage) {
	var a *workflowpb.PendingActivityInfo
	s.undisturbed(func() bool {
		s.start("waits", call, job{Failures: 1000, Delay: 30 * time.Minute})
		if a = s.pending("waits", hasFailed); a.GetAttempt() != 2 {
			s.terminate("waits")
		}
		return a.GetAttempt() == 2
	})
	require.Equal(s, "work", a.GetActivityType().GetName())
	require.Equal(s, enumspb.PENDING_ACTIVITY_STATE_SCHEDULED, a.GetState())
	require.Equal(s, "NotYet", a.GetLastFailure().GetApplicationFailureInfo().GetType())
	require.Nil(s, a.GetLastHeartbeatTime())
	require.Equal(s, 30*time.Minute, a.GetScheduledTime().AsTime().Sub(a.GetLastAttemptCompleteTime().AsTime()).Round(10*time.Minute))
	e := s.event("waits", enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED)
	require.Equal(s, e.GetActivityTaskScheduledEventAttributes().GetActivityId(), a.GetActivityId())
	require.Equal(s, time.Hour, a.GetExpirationTime().AsTime().Sub(e.GetEventTime().AsTime()).Round(10*time.Minute))
	require.Equal(s, `"some work"`, converter.GetDefaultDataConverter().ToString(e.GetUserMetadata().GetSummary()))

	s.start("works", call, job{Beat: s.unit, Each: time.Hour})
	a = s.pending("works", beats)
	require.Equal(s, enumspb.PENDING_ACTIVITY_STATE_STARTED, a.GetState())
	require.False(s, a.GetLastHeartbeatTime().AsTime().Before(a.GetLastStartedTime().AsTime()))
	require.False(s, a.GetExpirationTime().AsTime().After(a.GetScheduledTime().AsTime()), "without a limit for all attempts")

	s.terminate("works")
	require.Len(s, s.describe("works").GetPendingActivities(), 1, "a closed run keeps them")
}

func aCancelReachesTheActivity(s *stage) {
	s.start("works", call, job{Beat: s.unit})
	s.start("waits", call, job{Failures: 1000, Delay: 30 * time.Minute})
	s.pending("works", beats)
	s.pending("waits", hasFailed)
	for name, started := range map[string]string{"works": "ActivityTaskStarted ", "waits": ""} {
		require.NoError(s, s.CancelWorkflow(s.ctx, s.id(name), ""))
		fails[*sdk.CanceledError](s, s.GetWorkflow(s.ctx, s.id(name), "").Get(s.ctx, nil))
		require.Equal(s, "WorkflowExecutionStarted ActivityTaskScheduled WorkflowExecutionCancelRequested ActivityTaskCancelRequested "+
			started+"ActivityTaskCanceled WorkflowExecutionCanceled", s.story(name))
	}
}
