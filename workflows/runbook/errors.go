package runbook

import (
	"errors"
	"fmt"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// KindOf returns the kind that attempt.Boundary gave to an error. An activity without an answer
// is Ambiguous; a cancellation has no kind.
func KindOf(err error) fault.Kind {
	if err == nil || temporal.IsCanceledError(err) {
		return ""
	}
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		if k := fault.Kind(app.Type()); slices.Contains(fault.Kinds(), k) {
			return k
		}
		return fault.Internal
	}
	if temporal.IsTimeoutError(err) {
		return fault.Ambiguous
	}
	return fault.KindOf(err)
}

// ReasonOf is an error's reason, empty if the kind is specific enough. Errors of other programs may
// have details of another form.
func ReasonOf(err error) fault.Reason {
	var app *temporal.ApplicationError
	var reason fault.Reason
	if errors.As(err, &app) && app.HasDetails() && app.Details(&reason) == nil {
		return reason
	}
	return fault.ReasonOf(err)
}

// RemedyOf is the first remedy that an error advises, if it advises one.
func RemedyOf(err error) remedy.Remedy {
	var app *temporal.ApplicationError
	var reason fault.Reason
	var r remedy.Remedy
	if errors.As(err, &app) && app.HasDetails() && app.Details(&reason, &r) == nil {
		return r
	}
	return fault.RemedyOf(err)
}

// NoWorkerAnswered reports whether an activity timed out before any worker answered. The call is then
// repeated without a limit.
func NoWorkerAnswered(err error) bool {
	var timeout *temporal.TimeoutError
	var app *temporal.ApplicationError
	if !errors.As(err, &timeout) || errors.As(err, &app) {
		return false
	}
	t := timeout.TimeoutType()
	return t == enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE || t == enumspb.TIMEOUT_TYPE_SCHEDULE_TO_START
}

// MessageOf is the message of the activity's error, without the texts that Temporal adds.
func MessageOf(err error) string {
	if err == nil {
		return ""
	}
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		return app.Message()
	}
	var timeout *temporal.TimeoutError
	if errors.As(err, &timeout) {
		return "no answer in time (" + timeout.TimeoutType().String() + ")"
	}
	if temporal.IsCanceledError(err) {
		return "canceled"
	}
	return err.Error()
}

// FailureOf is an error as results and progress show it.
func FailureOf(err error) *api.Failure {
	if err == nil {
		return nil
	}
	return &api.Failure{Kind: KindOf(err), Reason: ReasonOf(err), Message: MessageOf(err), Remedy: RemedyOf(err)}
}

// Fail makes the error that ends a workflow: its type is the kind, its remedy the first among the arguments.
func Fail(kind fault.Kind, format string, args ...any) error {
	return FailFor(kind, "", format, args...)
}

// FailFor is Fail with a reason, which may be empty.
func FailFor(kind fault.Kind, reason fault.Reason, format string, args ...any) error {
	return failure(kind, reason, fault.RemedyAmong(args...), fmt.Sprintf(format, args...))
}

func failure(kind fault.Kind, reason fault.Reason, r remedy.Remedy, message string) error {
	opts := temporal.ApplicationErrorOptions{NonRetryable: true, Details: fault.Details(reason, r)}
	return temporal.NewApplicationErrorWithOptions(message, string(kind), opts)
}

// Failed adds the step to the error that ended a workflow. A cancellation is not changed.
func Failed(step string, err error) error {
	if err == nil || temporal.IsCanceledError(err) || workflow.IsContinueAsNewError(err) {
		return err
	}
	return failure(KindOf(err), ReasonOf(err), RemedyOf(err), step+": "+MessageOf(err))
}

// IsNotRunning reports whether a signal found no running workflow.
func IsNotRunning(err error) bool {
	var unknown *temporal.UnknownExternalWorkflowExecutionError
	return errors.As(err, &unknown) || KindOf(err) == fault.NotFound
}
