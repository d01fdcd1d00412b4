package attempt

import (
	"context"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Each signal adds four events to a history, so waits that healthy clusters have, such as for a reboot, send none.
const (
	// obstacleAfter is when an observation that has a remedy is sent, and the least time between two signals.
	obstacleAfter = 15 * time.Second
	// slowAfter is when any other is sent.
	slowAfter = 3 * time.Minute
	// longestGap limits how old the last signal of a waiting activity is.
	longestGap = 30 * time.Minute
	// firstFailure is the first attempt whose failure is sent. Each later one that is sent has twice the number.
	firstFailure = 4
	// signalTimeout limits one signal. It is shorter than any sensible heartbeat timeout.
	signalTimeout = 3 * time.Second
)

// Signal sends wire.SignalWait to a run.
type Signal func(ctx context.Context, workflowID, runID string, w wire.Wait) error

// Waits is the interceptor by which an activity signals its workflow why it takes long. Workflows cannot read heartbeats or failed attempts.
// It must be inside Boundary.
type Waits struct {
	interceptor.WorkerInterceptorBase
	Signal Signal
}

// InterceptActivity implements interceptor.WorkerInterceptor.
func (w *Waits) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &waitsInbound{ActivityInboundInterceptorBase: interceptor.ActivityInboundInterceptorBase{Next: next}, signal: w.Signal}
}

type waitsInbound struct {
	interceptor.ActivityInboundInterceptorBase
	signal Signal
}

func (i *waitsInbound) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	info := activity.GetInfo(ctx)
	if !strings.HasPrefix(info.ActivityID, wire.CallPrefix) {
		return i.Next.ExecuteActivity(ctx, in)
	}
	r := &reporter{begun: time.Now(), send: func(o wire.Observation) bool {
		ctx, cancel := context.WithTimeout(ctx, signalTimeout)
		defer cancel()
		run := info.WorkflowExecution
		return i.signal(ctx, run.ID, run.RunID, wire.Wait{ID: info.ActivityID, Observation: o.Clipped()}) == nil
	}}
	out, err := i.Next.ExecuteActivity(context.WithValue(ctx, reporterKey{}, r), in)
	if n := info.Attempt; fault.Retryable(err) && ctx.Err() == nil && n >= firstFailure && n&(n-1) == 0 {
		r.send(wire.Observation{LastError: err.Error(), Remedy: fault.RemedyOf(err)})
	}
	return out, err
}

type reporterKey struct{}

// reporter sends the observations of one attempt.
type reporter struct {
	// send reports whether the workflow has the observation.
	send func(wire.Observation) bool

	mu    sync.Mutex
	begun time.Time
	// sent is what the workflow has, and tried how long after begun the last signal was tried.
	sent  wire.Observation
	tried time.Duration
	// fine is how long after begun the last observation without an error or a remedy was made.
	fine time.Duration
}

// observed tells the workflow of an activity what that has seen, if a signal is due.
func observed(ctx context.Context, o wire.Observation) {
	r, ok := ctx.Value(reporterKey{}).(*reporter)
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observe(o, time.Since(r.begun))
}

// Progressed tells that what an activity waits for is moving, as a queue does. The time until its first signal begins again.
func Progressed(ctx context.Context) {
	r, ok := ctx.Value(reporterKey{}).(*reporter)
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tried == 0 {
		r.begun, r.fine = time.Now(), 0
	}
}

// observe sends an observation that is due. An error or an obstacle that has just begun may pass, and waits for its turn.
func (r *reporter) observe(o wire.Observation, waited time.Duration) {
	if o.LastError == "" && o.Remedy == "" {
		r.fine = waited
	} else if waited-r.fine < obstacleAfter {
		return
	}
	if signalDue(r.sent, o, r.tried, waited) {
		if r.tried = waited; r.send(o) {
			r.sent = o
		}
	}
}

// signalDue reports whether an observation is sent after a time, if the last signal was tried after the time tried, or 0 if none was.
// The gaps grow with the wait, so that the signals of an hour are at most 25, and those of an unchanged observation at most 9.
func signalDue(sent, now wire.Observation, tried, waited time.Duration) bool {
	gap := tried
	switch {
	case now == wire.Observation{}:
		return false
	case tried == 0:
		return waited >= slowAfter || now.Remedy != "" && waited >= obstacleAfter
	case now != sent:
		gap /= 4
	}
	return waited-tried >= min(max(gap, obstacleAfter), longestGap)
}

// advice is no error: a Condition returns it to add a remedy to what it saw.
type advice struct{ remedy remedy.Remedy }

func (a advice) Error() string { return string(a.remedy) }

// Advise returns what a Condition that does not hold returns in the place of an error, to name the remedy for what it saw. It is nil without one.
func Advise(r remedy.Remedy) error {
	if r == "" {
		return nil
	}
	return advice{r}
}
