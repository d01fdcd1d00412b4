package starter

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/fault"
)

// outcome waits for the end of a run and reads its result, however long Temporal is away: the SDK gives up after about a minute.
// If Temporal refuses to tell, the error is Unavailable, never that of a run that has failed.
func outcome(ctx context.Context, run client.WorkflowRun, result any) error {
	for {
		err := run.Get(ctx, result)
		switch code := callCode(err); code {
		case codes.OK:
			return err
		case codes.NotFound, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument, codes.FailedPrecondition:
			return fault.New(fault.Unavailable, "wait for workflow "+run.GetID(),
				"cannot read the run's result from Temporal (%v); it may still be running, see: ichor status", temporalMessage(err))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollEvery):
		}
	}
}

// outcomeWithin is outcome for a run that Temporal ends after a time. Silence that lasts longer is Unavailable.
func outcomeWithin(ctx context.Context, limit time.Duration, run client.WorkflowRun, result any) error {
	ctx, cancel := context.WithTimeout(ctx, limit+time.Minute)
	defer cancel()
	err := outcome(ctx, run, result)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return temporalFault("wait for workflow "+run.GetID(), ctx.Err())
	}
	return err
}

// callCode returns why a call to Temporal has failed. It is OK for all other errors, also for that of a run.
func callCode(err error) codes.Code {
	if _, ofRun := errors.AsType[*temporal.WorkflowExecutionError](err); ofRun {
		return codes.OK
	}
	if svc, ok := errors.AsType[serviceerror.ServiceError](err); ok {
		return svc.Status().Code()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return codes.DeadlineExceeded
	}
	if s, ok := status.FromError(err); ok {
		return s.Code()
	}
	return codes.OK
}
