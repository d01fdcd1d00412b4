package connect

import (
	"context"
	"errors"
	"strings"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Caller is a program that calls Temporal's API. The kind of an error decides whether it retries, or with which code it exits.
type Caller int

const (
	// Worker retries every call, so all errors are Unavailable.
	Worker Caller = iota
	// Provider retries unless an error is certainly permanent: Unauthorized or Invalid.
	Provider
	// CLI prints one line. An error is Unavailable only if it is known to be temporary; unknown ones are Internal.
	CLI
)

// Fault gives an error of Temporal's API the kind that the caller needs. It returns nil for nil and, except to
// a Worker, a cancellation unchanged.
func (c Caller) Fault(op string, err error) error {
	if err == nil || c != Worker && errors.Is(err, context.Canceled) {
		return err
	}
	kind := c.kindOf(err)
	switch {
	case c != CLI:
		return fault.Wrap(kind, op, err)
	case LacksSearchAttributes(err):
		return fault.New(fault.Unavailable, op, "the namespace has no search attributes of Ichor; start ichor-worker, which adds them")
	case timedOut(err):
		return fault.New(kind, op, "no answer in time")
	}
	return fault.New(kind, op, "%s", Message(err))
}

func (c Caller) kindOf(err error) fault.Kind {
	switch {
	case c == Worker:
		return fault.Unavailable
	case is[*serviceerror.PermissionDenied](err), c == CLI && Code(err) == codes.Unauthenticated:
		return fault.Unauthorized
	case c == Provider && is[*serviceerror.InvalidArgument](err):
		return fault.Invalid
	case c == Provider, is[*serviceerror.Unavailable](err), is[*serviceerror.NamespaceNotFound](err), timedOut(err), Code(err) == codes.ResourceExhausted:
		return fault.Unavailable
	}
	return fault.Internal
}

func timedOut(err error) bool {
	return is[*serviceerror.DeadlineExceeded](err) || errors.Is(err, context.DeadlineExceeded)
}

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// Code returns why a call to Temporal has failed. It is OK for all other errors, also for that of a run.
func Code(err error) codes.Code {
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

// Message is an error of Temporal without the layers of gRPC.
//
// Vendor text: it only shortens what is shown.
func Message(err error) error {
	text := err.Error()
	var svc serviceerror.ServiceError
	if errors.As(err, &svc) {
		text = svc.Status().Message()
	}
	if _, desc, ok := strings.Cut(text, "desc = "); ok {
		text = strings.TrimPrefix(strings.Trim(desc, "\""), "transport: Error while dialing: ")
	}
	return errors.New(text)
}

// LacksSearchAttributes reports whether Temporal refuses to set or query Ichor's search attributes
// because the namespace does not have them.
//
// Vendor text: the server has one code for all invalid arguments.
func LacksSearchAttributes(err error) bool {
	var invalid *serviceerror.InvalidArgument
	if !errors.As(err, &invalid) {
		return false
	}
	text := strings.ToLower(invalid.Message)
	return strings.Contains(text, "search attribute") || strings.Contains(text, "column name 'ichor") || strings.Contains(text, "column name ichor")
}
