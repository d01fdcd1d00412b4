package runs

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/client"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// AwaitOutcome waits for the end of a run and reads its result, however long Temporal is away: the SDK gives up after about a minute.
// If Temporal refuses to tell, the error is Unavailable, never that of a run that has failed.
func AwaitOutcome(ctx context.Context, run client.WorkflowRun, result any) error {
	for {
		err := run.Get(ctx, result)
		switch code := connect.Code(err); code {
		case codes.OK:
			return err
		case codes.NotFound, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument, codes.FailedPrecondition:
			return unreadable(run.GetID(), err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(PollEvery):
		}
	}
}

// unreadable is the error for a run whose result Temporal refuses to tell. Only the operations of a cluster are in its status.
func unreadable(id string, err error) error {
	const text = "cannot read the run's result from Temporal (%v); it may still be running"
	if name := ClusterOfID(id); id == cluster.LifecycleID(name) {
		return fault.New(fault.Unavailable, "wait for workflow "+id, text+", see: %s", connect.Message(err), remedy.Status(name))
	}
	return fault.New(fault.Unavailable, "wait for workflow "+id, text, connect.Message(err))
}

// AwaitOutcomeWithin is outcome for a run that Temporal ends after a time. Silence that lasts longer is Unavailable.
func AwaitOutcomeWithin(ctx context.Context, limit time.Duration, run client.WorkflowRun, result any) error {
	ctx, cancel := context.WithTimeout(ctx, limit+time.Minute)
	defer cancel()
	err := AwaitOutcome(ctx, run, result)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return connect.CLI.Fault("wait for workflow "+run.GetID(), ctx.Err())
	}
	return err
}

const (
	// PollEvery is how often a run is asked for its progress. A query costs the
	// worker about 2 ms and writes no history.
	PollEvery = 500 * time.Millisecond
	// NoAnswerAfter is the time without an answer after which a notice is shown.
	NoAnswerAfter = 10 * time.Second
)

const (
	// RequestTimeout is how long a request waits for its answer by default. If a worker is killed, the
	// next one takes over within 5 s (the timeout of the sticky queue).
	RequestTimeout = 30 * time.Second
	// AttemptTimeout limits one attempt, so that the request is repeated if its answer is lost.
	AttemptTimeout = 10 * time.Second
	// RetryAfter is the pause between two attempts: about the time of one
	// workflow task.
	RetryAfter = 250 * time.Millisecond
)

// Sleep reports whether there is still time after d.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
