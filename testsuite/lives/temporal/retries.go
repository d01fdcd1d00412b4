package temporal

import (
	"cmp"
	"math"
	"slices"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	failurepb "go.temporal.io/api/failure/v1"
	historypb "go.temporal.io/api/history/v1"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// withDefaults completes the retry policy of an activity, which always has one.
func withDefaults(p *commonpb.RetryPolicy) *commonpb.RetryPolicy {
	first := cmp.Or(p.GetInitialInterval().AsDuration(), time.Second)
	return fill(&commonpb.RetryPolicy{
		InitialInterval: durationpb.New(first), BackoffCoefficient: cmp.Or(p.GetBackoffCoefficient(), 2),
		MaximumInterval: durationpb.New(cmp.Or(p.GetMaximumInterval().AsDuration(), 100*first)),
	}, p)
}

// watch sets the timer of the activity to the first of its timeouts.
func (a *activity) watch() {
	var (
		first time.Time
		kind  enumspb.TimeoutType
	)
	consider := func(k enumspb.TimeoutType, since time.Time, limit *durationpb.Duration) {
		if at := since.Add(limit.AsDuration()); at.After(since) && (first.IsZero() || at.Before(first)) {
			first, kind = at, k
		}
	}
	consider(enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, a.scheduled, a.options.GetScheduleToCloseTimeout())
	if a.token != "" {
		consider(enumspb.TIMEOUT_TYPE_START_TO_CLOSE, a.started, a.options.GetStartToCloseTimeout())
		consider(enumspb.TIMEOUT_TYPE_HEARTBEAT, a.beaten, a.options.GetHeartbeatTimeout())
	}
	if a.stopTimer(); !first.IsZero() {
		a.wake(first, func() { a.timeOut(kind) })
	}
}

func (a *activity) timeOut(kind enumspb.TimeoutType) {
	state := a.retry(timeoutFailure(kind))
	if state == enumspb.RETRY_STATE_IN_PROGRESS {
		return
	}
	f := timeoutFailure(kind)
	if state == enumspb.RETRY_STATE_TIMEOUT {
		f = timeoutFailure(enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE)
		f.Message = "Not enough time to schedule next retry before activity ScheduleToClose timeout, giving up retrying"
	}
	f.Cause, f.GetTimeoutFailureInfo().LastHeartbeatDetails = a.lastFailure, a.details
	a.finish(&historypb.ActivityTaskTimedOutEventAttributes{Failure: f, RetryState: state})
}

func timeoutFailure(kind enumspb.TimeoutType) *failurepb.Failure {
	return &failurepb.Failure{
		Message: "activity " + kind.String() + " timeout", Source: "Server",
		FailureInfo: &failurepb.Failure_TimeoutFailureInfo{TimeoutFailureInfo: &failurepb.TimeoutFailureInfo{TimeoutType: kind}},
	}
}

// retry schedules the next attempt after a failure, or returns why there is none.
func (a *activity) retry(f *failurepb.Failure) enumspb.RetryState {
	p, app := a.options.GetRetryPolicy(), f.GetApplicationFailureInfo()
	grown := float64(p.GetInitialInterval().AsDuration()) * math.Pow(p.GetBackoffCoefficient(), float64(a.attempt-1))
	pause := cmp.Or(app.GetNextRetryDelay().AsDuration(), time.Duration(min(grown, float64(p.GetMaximumInterval().AsDuration()))))
	all := a.options.GetScheduleToCloseTimeout().AsDuration()
	switch {
	case a.cancelRequested != 0:
		return enumspb.RETRY_STATE_CANCEL_REQUESTED
	case f.GetTimeoutFailureInfo().GetTimeoutType() == enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE:
		return enumspb.RETRY_STATE_TIMEOUT
	case f.GetCanceledFailureInfo() != nil, f.GetTerminatedFailureInfo() != nil,
		app.GetNonRetryable(), app != nil && slices.Contains(p.GetNonRetryableErrorTypes(), app.GetType()):
		return enumspb.RETRY_STATE_NON_RETRYABLE_FAILURE
	case a.attempt == p.GetMaximumAttempts():
		return enumspb.RETRY_STATE_MAXIMUM_ATTEMPTS_REACHED
	case all > 0 && time.Since(a.scheduled)+pause > all:
		return enumspb.RETRY_STATE_TIMEOUT
	}
	a.lastFailure, a.failed = f, timestamppb.Now()
	a.nextAttempt(pause)
	return enumspb.RETRY_STATE_IN_PROGRESS
}
