package attempt

import (
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Observer receives the outcome of every attempt of every activity; kind is empty on success.
type Observer func(activity string, kind fault.Kind, took time.Duration)

// Boundary is the interceptor that turns faults into application errors. It must be the
// outermost one, since the SDK would record a fault as an untyped retryable error.
type Boundary struct {
	interceptor.WorkerInterceptorBase
	Observe Observer // may be nil
}

// InterceptActivity implements interceptor.WorkerInterceptor.
func (b *Boundary) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &boundaryInbound{ActivityInboundInterceptorBase: interceptor.ActivityInboundInterceptorBase{Next: next}, observe: b.Observe}
}

type boundaryInbound struct {
	interceptor.ActivityInboundInterceptorBase
	observe Observer
}

func (b *boundaryInbound) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	started := time.Now()
	out, err := b.Next.ExecuteActivity(ctx, in)
	kind, done := fault.KindOf(err), err == nil || errors.Is(err, activity.ErrResultPending)
	if done {
		kind = ""
	}
	if b.observe != nil {
		b.observe(activity.GetInfo(ctx).ActivityType.Name, kind, time.Since(started))
	}
	if done {
		return out, err
	}
	if ctx.Err() != nil && temporal.IsCanceledError(ctx.Err()) {
		return nil, ctx.Err()
	}
	return nil, ApplicationError(err)
}

// ApplicationError returns err as the application error that workflows read: its type is
// the fault's kind, its details the fault's reason and remedy. The cause is left out: the
// message contains its text, and an error chain may hold data that must not be in a history.
func ApplicationError(err error) error {
	if err == nil {
		return nil
	}
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		return app
	}
	kind := fault.KindOf(err)
	opts := temporal.ApplicationErrorOptions{
		NonRetryable:   !fault.Retryable(err),
		NextRetryDelay: fault.RetryAfter(err),
		Details:        fault.Details(fault.ReasonOf(err), fault.RemedyOf(err)),
	}
	if kind == fault.NotYet {
		opts.Category = temporal.ApplicationErrorCategoryBenign
	}
	return temporal.NewApplicationErrorWithOptions(err.Error(), string(kind), opts)
}

// Final returns err with its kind, as an error after which Temporal does not repeat the activity.
func Final(err error) error {
	return temporal.NewNonRetryableApplicationError(err.Error(), string(fault.KindOf(err)), nil, fault.Details("", fault.RemedyOf(err))...)
}
