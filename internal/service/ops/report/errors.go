package report

import (
	"errors"
	"fmt"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// Exit codes. They are part of the command line's contract: docs/reference/cli.md.
const (
	ExitOK          = 0
	ExitFailed      = 1   // the operation ended in failure, or something unexpected
	ExitUsage       = 2   // flags, arguments or configuration
	ExitInvalid     = 3   // the spec or the request is wrong
	ExitConflict    = 4   // another run holds the lock, the cluster exists differently, or what was asked is refused now
	ExitNotFound    = 5   // there is no such cluster or group
	ExitUnavailable = 6   // Temporal, the store or the credentials cannot be used
	ExitUnanswered  = 7   // a request got no answer in time; it may be applied yet
	ExitInterrupted = 130 // interrupted; what was started goes on
)

// InterruptedError ends a call whose caller has stopped waiting. Note says what goes on, unless that was told before.
type InterruptedError struct{ Note string }

func (InterruptedError) Error() string { return "interrupted" }

// RunError is a workflow that ended without success.
type RunError struct {
	Kind     fault.Kind `json:"kind,omitempty"`
	Message  string     `json:"message"`
	Canceled bool       `json:"canceled,omitempty"`
	// Remedy is the first remedy that Message advises, if it advises one.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
}

func (e *RunError) Error() string {
	if e.Canceled {
		return "canceled: " + e.Message
	}
	return e.Kind.After(e.Message)
}

// RunFailure reads the error of a finished workflow.
func RunFailure(err error) error {
	if err == nil {
		return nil
	}
	var canceled *temporal.CanceledError
	if errors.As(err, &canceled) {
		e := &RunError{Canceled: true, Message: "the run was canceled"}
		var text string
		if canceled.HasDetails() && canceled.Details(&text) == nil && text != "" {
			e.Message = text
		}
		return e
	}
	if temporal.IsTerminatedError(err) {
		return &RunError{Message: "the run was terminated, so nothing was rolled back"}
	}
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		return &RunError{Kind: fault.Kind(app.Type()), Message: app.Message(), Remedy: StoredRemedy(app)}
	}
	if temporal.IsTimeoutError(err) {
		return &RunError{Message: "the run timed out, so nothing was rolled back"}
	}
	return err
}

func codeOf(k fault.Kind, other int) int {
	switch k {
	case fault.Invalid:
		return ExitInvalid
	case fault.Conflict, fault.Unsafe:
		return ExitConflict
	case fault.NotFound:
		return ExitNotFound
	case fault.Unavailable, fault.Unauthorized:
		return ExitUnavailable
	default:
		return other
	}
}

// KindOf returns the kind of an error; empty if it has none.
func KindOf(err error) fault.Kind {
	var ended *RunError
	if errors.As(err, &ended) {
		return ended.Kind
	}
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Kind
	}
	return ""
}

// StoredRemedy reads the remedy of a workflow's error; see fault.Details. Errors of other programs have none.
func StoredRemedy(err *temporal.ApplicationError) remedy.Remedy {
	var reason fault.Reason
	var r remedy.Remedy
	if !err.HasDetails() || err.Details(&reason, &r) != nil {
		return ""
	}
	return r
}

// FailRun is fault.New for an operation that has ended without success: its remedy is the first among the arguments.
func FailRun(kind fault.Kind, format string, args ...any) *RunError {
	return &RunError{Kind: kind, Message: fmt.Sprintf(format, args...), Remedy: fault.RemedyAmong(args...)}
}

// BadRequest is a request that is wrong whatever the state of the clusters.
type BadRequest struct{ Err error }

func (e BadRequest) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e BadRequest) Unwrap() error { return e.Err }

// Failure is an error that survives JSON. ExitCode, KindOf and FailureOf treat it as the error that it was made of.
type Failure struct {
	Message  string        `json:"error"`
	ExitCode int           `json:"exitCode"`
	Kind     fault.Kind    `json:"kind,omitempty"`
	Remedy   remedy.Remedy `json:"remedy,omitempty"`
	// RequestID is that of a request which may still be applied.
	RequestID string `json:"requestID,omitempty"`
	// Run is set if a workflow has failed, or refused the request.
	Run *RunError `json:"run,omitempty"`
}

func (f *Failure) Error() string { return f.Message }

func (f *Failure) Unwrap() error {
	switch {
	case f.Run != nil:
		return f.Run
	case f.Kind != "":
		return &fault.Error{Kind: f.Kind, Remedy: f.Remedy, Err: errors.New(f.Message)}
	}
	return nil
}

// Err returns a failure as an error, which is nil if there is none.
func (f *Failure) Err() error {
	if f == nil {
		return nil
	}
	return f
}

// FailureOf returns all that callers can learn from an error; nil for none.
func FailureOf(err error) *Failure {
	if err == nil {
		return nil
	}
	f := &Failure{Message: err.Error(), ExitCode: ExitCode(err), Kind: KindOf(err), Remedy: fault.RemedyOf(err)}
	if run, ok := errors.AsType[*RunError](err); ok {
		f.Run, f.Remedy = run, run.Remedy
	}
	if open, ok := errors.AsType[Unanswered](err); ok {
		f.RequestID = open.RequestID
	}
	if earlier, ok := errors.AsType[*Failure](err); ok {
		f.RequestID = earlier.RequestID
	}
	return f
}

// ExitCode maps an error to the code that scripts see.
func ExitCode(err error) int {
	var usage BadRequest
	var stop InterruptedError
	var ended *RunError
	var problems input.Problems
	var open Unanswered
	var sent *Failure
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &stop):
		return ExitInterrupted
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &sent):
		return sent.ExitCode
	case errors.As(err, &open):
		return ExitUnanswered
	case errors.As(err, &problems):
		return ExitInvalid
	case errors.As(err, &ended):
		return codeOf(ended.Kind, ExitFailed)
	}
	var unavailable *serviceerror.Unavailable
	var denied *serviceerror.PermissionDenied
	var namespace *serviceerror.NamespaceNotFound
	if errors.As(err, &unavailable) || errors.As(err, &denied) || errors.As(err, &namespace) {
		return ExitUnavailable
	}
	if fault.ReasonOf(err) == fault.Damaged {
		return ExitFailed
	}
	if fault.Is(err, fault.Invalid) {
		return ExitUsage // not the spec: a setting, such as the store's URL
	}
	if code := connect.Code(err); code == codes.DeadlineExceeded || code == codes.ResourceExhausted || code == codes.Unauthenticated {
		return codeOf(KindOf(err), ExitUnavailable)
	}
	return codeOf(fault.KindOf(err), ExitFailed)
}

// Unanswered is a request without an answer. It may still be applied.
type Unanswered struct {
	Receiver, RequestID string
	Waited              time.Duration
	Why                 string
	// Look shows a stored request, which has no id.
	Look remedy.Remedy
}

func (e Unanswered) Error() string {
	if e.Look != "" {
		return fmt.Sprintf("%s: no answer within %s: %s; the request stays stored, and takes effect with the next sync; check it with: %s",
			e.Receiver, e.Waited, e.Why, e.Look)
	}
	return fmt.Sprintf("%s: no answer within %s: %s; request %s may still be applied; repeat the command, which applies it only once, with: --request-id %s",
		e.Receiver, e.Waited, e.Why, e.RequestID, e.RequestID)
}
