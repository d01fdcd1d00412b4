package activities

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/fault"
)

// Observation is the last state that a poll saw. It is the detail of heartbeats, and
// part of the error when the wait ends without success.
type Observation struct {
	Saw       string `json:"saw"`
	LastError string `json:"lastError,omitempty"`
}

// condition checks once whether a wait is over, and describes the state that it saw.
// After a retryable error polling continues; any other error ends it.
type condition func(ctx context.Context) (done bool, saw string, err error)

// poll checks a condition at an interval until it is met, with heartbeats. It ends shortly
// before the attempt's deadline, so that the error says what was missing instead of
// "timeout": Unavailable if the last check got no answer, else NotYet. It also ends with
// Unavailable when the worker stops, so that another one continues at once.
func poll(ctx context.Context, op string, every time.Duration, check condition) error {
	return pollAt(ctx, op, func(int) time.Duration { return every }, check)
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

// pollAt is poll with the pause after the nth check, from 1.
func pollAt(ctx context.Context, op string, pauseAfter func(n int) time.Duration, check condition) error {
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
		checked := heartbeat(ctx, last.Saw)
		done, saw, err := once(ctx, check, bounded, until.Add(-reserve))
		checked()
		if (checks > 0 || seen) && bounded && fault.Is(err, fault.Unavailable, fault.NotYet) && !time.Now().Before(until.Add(-reserve)) {
			done, saw, err = false, "", before // the deadline interrupted this check, so its error says nothing
		}
		before = err
		if saw != "" {
			last.Saw = saw
		}
		last.LastError = ""
		if err != nil {
			if !fault.Retryable(err) {
				return err
			}
			last.LastError = err.Error()
		}
		if done && err == nil {
			return nil
		}
		// The attempt's start counts as a heartbeat, so a short wait needs none.
		if beat <= 0 || time.Since(begun) > beat/3 {
			activity.RecordHeartbeat(ctx, last)
		}
		pause := pauseOf(pauseAfter(checks+1), err, beat)
		if bounded && time.Until(until) < pause+reserve {
			kind := fault.NotYet
			if fault.Is(err, fault.Unavailable) {
				kind = fault.Unavailable
			}
			return fault.New(kind, op, "still waiting: %s", last)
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

// lastSeen returns what the previous attempt has observed, and whether its last check got an answer. An attempt ends
// shortly before the deadline of all, and the next one often has no time for a single check.
func lastSeen(ctx context.Context) (last Observation, answered bool) {
	if !activity.HasHeartbeatDetails(ctx) || activity.GetHeartbeatDetails(ctx, &last) != nil {
		return Observation{}, false
	}
	return last, last.Saw != "" && last.LastError == ""
}

// once checks a condition within the time that is left.
func once(ctx context.Context, check condition, bounded bool, until time.Time) (bool, string, error) {
	if !bounded {
		return check(ctx)
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return check(ctx)
}

func (o Observation) String() string {
	switch {
	case o.LastError == "":
		return o.Saw
	case o.Saw == "":
		return o.LastError
	}
	return fmt.Sprintf("%s (last error: %s)", o.Saw, o.LastError)
}

// heartbeat sends heartbeats in the background until stop is called.
func heartbeat(ctx context.Context, step string) (stop func()) {
	_, stop = progress(ctx, step)
	return stop
}

// progress sends heartbeats with the last line that was reported until stop is called.
func progress(ctx context.Context, step string) (report func(string), stop func()) {
	every := activity.GetInfo(ctx).HeartbeatTimeout / 3
	if every <= 0 {
		return func(string) {}, func() {}
	}
	var mu sync.Mutex
	last := step
	// The first heartbeat comes after one interval: the attempt's start counts as one, and
	// Temporal Cloud bills each.
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-done:
				return
			case <-ctx.Done():
				return
			case <-t.C:
				mu.Lock()
				saw := last
				mu.Unlock()
				activity.RecordHeartbeat(ctx, Observation{Saw: saw})
			}
		}
	}()
	report = func(line string) {
		mu.Lock()
		defer mu.Unlock()
		last = step + ": " + line
	}
	return report, func() { close(done); <-ended }
}

// stable measures for how long a condition has held without interruption.
type stable struct {
	need  time.Duration
	since time.Time
}

func (s *stable) broken() { s.since = time.Time{} }

func (s *stable) holds() (done bool, saw string) {
	if s.since.IsZero() {
		s.since = time.Now()
	}
	held := time.Since(s.since)
	return held >= s.need, strings.TrimSpace(fmt.Sprintf("healthy for %s of %s", held.Round(time.Second), s.need))
}

// within limits one call inside an activity to d, or to the heartbeat timeout if that is shorter.
func within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if beat := activity.GetInfo(ctx).HeartbeatTimeout; beat > 0 {
		d = min(d, beat)
	}
	return context.WithTimeout(ctx, d)
}

// nodeTimeout limits one read of the Kubernetes API: shorter than any sensible heartbeat
// timeout, longer than a slow list.
const nodeTimeout = 5 * time.Second

// concurrentCalls limits how many nodes are called at the same time.
const concurrentCalls = 16

// each calls f for all items concurrently, and returns the error of the first item that has one.
func each[T any](items []T, f func(int, T) error) error {
	errs := make([]error, len(items))
	slots := make(chan struct{}, concurrentCalls)
	var all sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			errs[i] = f(i, item)
		})
	}
	all.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// untilVisible makes a condition wait for a resource whose id the cloud has returned. Reads
// may lag behind writes, so NotFound is an error only after the time that proves absence.
func untilVisible(caps cloud.Capabilities, check condition) condition {
	var missing time.Time
	return func(ctx context.Context) (bool, string, error) {
		done, saw, err := check(ctx)
		if !fault.Is(err, fault.NotFound) {
			missing = time.Time{}
			return done, saw, err
		}
		if missing.IsZero() {
			missing = time.Now()
		}
		if time.Since(missing) >= caps.Settle+caps.AbsenceWindow {
			return false, saw, err
		}
		return false, "not visible yet", nil
	}
}

// calledBefore returns the latest time at which an earlier attempt may have sent a call that a node has not
// acted on yet. It is zero in the first attempt.
func calledBefore(ctx context.Context) time.Time {
	if activity.GetInfo(ctx).Attempt > 1 {
		return time.Now()
	}
	return time.Time{}
}
