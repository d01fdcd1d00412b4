package attempt

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
)

// Condition checks once whether a wait is over, and describes the state that it saw.
// After a retryable error polling continues; any other error ends it.
type Condition func(ctx context.Context) (done bool, saw string, err error)

// Poll checks a condition at an interval until it is met, with heartbeats. It ends shortly
// before the attempt's deadline, so that the error says what was missing instead of
// "timeout": Unavailable if the last check got no answer, else NotYet. It also ends with
// Unavailable when the worker stops, so that another one continues at once.
func Poll(ctx context.Context, op string, every time.Duration, check Condition) error {
	return PollAt(ctx, op, func(int) time.Duration { return every }, check)
}

// Together returns pauses that end at multiples of an interval. Activities that began at different times then check at the same
// time, so that one list of the cloud serves all of them.
func Together(every time.Duration) func(int) time.Duration {
	return func(int) time.Duration {
		now := time.Now()
		return now.Truncate(every).Add(every).Sub(now)
	}
}

// pauseOf returns the time until the next check, which leaves time for heartbeats.
func pauseOf(pause time.Duration, err error, beat time.Duration) time.Duration {
	if pause <= 0 {
		pause = time.Second
	}
	pause = max(pause, fault.RetryAfter(err))
	if beat > 0 {
		pause = min(pause, beat/2)
	}
	return pause
}

// PollAt is poll with the pause after the nth check, from 1.
func PollAt(ctx context.Context, op string, pauseAfter func(n int) time.Duration, check Condition) error {
	stop := activity.GetWorkerStopChannel(ctx)
	beat := activity.GetInfo(ctx).HeartbeatTimeout
	until, bounded := ctx.Deadline()
	// The end of the attempt is reserved for reporting the error.
	reserve := min(time.Until(until)/10, 5*time.Second)
	last, seen := lastSeen(ctx)
	var before error // of the previous check
	begun := time.Now()
	for checks := 0; ; checks++ {
		// One check may call several nodes that do not answer, and outlast a heartbeat.
		seenBefore := last
		checked := beating(ctx, func() wire.Observation { return seenBefore })
		done, saw, err := once(ctx, check, bounded, until.Add(-reserve))
		checked()
		if (checks > 0 || seen) && bounded && fault.Is(err, fault.Unavailable, fault.NotYet) && !time.Now().Before(until.Add(-reserve)) {
			done, saw, err = false, "", before // the deadline interrupted this check, so its error says nothing
		}
		before = err
		if last, err = noted(last, saw, err); err != nil && !fault.Retryable(err) || done && err == nil {
			return err
		}
		observed(ctx, last)
		// The attempt's start counts as a heartbeat, so a short wait needs none.
		if beat <= 0 || time.Since(begun) > beat/3 {
			activity.RecordHeartbeat(ctx, last)
		}
		pause := pauseOf(pauseAfter(checks+1), err, beat)
		if bounded && time.Until(until) < pause+reserve {
			return stillWaiting(op, last, err)
		}
		t := time.NewTimer(pause)
		select {
		case <-t.C:
		case <-stop:
			t.Stop()
			return fault.New(fault.Unavailable, op, "the worker is stopping; last seen: %s", last)
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		}
	}
}

// noted adds the answer of a check to an observation, and returns its error, which advice is not.
func noted(last wire.Observation, saw string, err error) (wire.Observation, error) {
	if saw != "" {
		last.Saw, last.Remedy = saw, ""
	}
	if last.LastError != "" {
		last.LastError, last.Remedy = "", ""
	}
	if a, ok := errors.AsType[advice](err); ok {
		last.Remedy = a.remedy
		return last, nil
	}
	if err != nil {
		last.LastError, last.Remedy = err.Error(), fault.RemedyOf(err)
	}
	return last, err
}

// stillWaiting is the error of a wait whose time is over; err is that of the last check.
func stillWaiting(op string, last wire.Observation, err error) error {
	out := fault.New(fault.NotYet, op, "still waiting: %s", last)
	if fault.Is(err, fault.Unavailable) {
		out.Kind = fault.Unavailable
	}
	if out.Remedy = last.Remedy; last.Advice() != "" {
		out.Message += "; " + string(last.Advice())
	}
	return out
}

// lastSeen returns what the previous attempt has observed, and whether its last check got an answer. An attempt ends
// shortly before the deadline of all, and the next one often has no time for a single check.
func lastSeen(ctx context.Context) (last wire.Observation, answered bool) {
	if !activity.HasHeartbeatDetails(ctx) || activity.GetHeartbeatDetails(ctx, &last) != nil {
		return wire.Observation{}, false
	}
	return last, last.Saw != "" && last.LastError == ""
}

// once checks a condition within the time that is left.
func once(ctx context.Context, check Condition, bounded bool, until time.Time) (bool, string, error) {
	if !bounded {
		return check(ctx)
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return check(ctx)
}
