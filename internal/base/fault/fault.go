// Package fault has the kinds of errors. The kind of an error decides what happens next: retry, wait, ask an
// operator, look up what was made, or fail. Every error that crosses a package boundary has one.
package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Kind is a class of failure. Its text is also the Temporal ApplicationError
// type, so that people read it in the UI.
type Kind string

const (
	// Invalid says that the request is wrong (spec, missing image); repeating it
	// cannot help.
	Invalid Kind = "Invalid"
	// Unsafe says that a safety check refused: quorum, last control plane, a lock.
	Unsafe Kind = "Unsafe"
	// Unauthorized says that credentials are missing, wrong or too weak.
	Unauthorized Kind = "Unauthorized"
	// Quota says that a limit of the account is reached.
	Quota Kind = "Quota"
	// Capacity says that the cloud has no free machines of this kind at the moment.
	Capacity Kind = "Capacity"
	// NotFound says that the object does not exist. It is only used when this is
	// certain.
	NotFound Kind = "NotFound"
	// Conflict says that the object exists with other properties, or is busy.
	Conflict Kind = "Conflict"
	// RateLimited says that the server wants fewer requests.
	RateLimited Kind = "RateLimited"
	// NotYet says that a condition does not hold yet; wait for it.
	NotYet Kind = "NotYet"
	// Unavailable says that nothing was done and that a retry may succeed.
	Unavailable Kind = "Unavailable"
	// Ambiguous says that the outcome of a write is unknown: look up what was made
	// before it is repeated.
	Ambiguous Kind = "Ambiguous"
	// Internal is an unknown error of a read, or a bug in Ichor. An unknown error of
	// a write is Ambiguous.
	Internal Kind = "Internal"
)

// Kinds lists every kind.
func Kinds() []Kind {
	return []Kind{
		Invalid, Unsafe, Unauthorized, Quota, Capacity, NotFound, Conflict,
		RateLimited, NotYet, Unavailable, Ambiguous, Internal,
	}
}

// Retryable reports whether the same call may be repeated and could then succeed. Ambiguous is not retryable:
// the caller must look up the outcome first.
func (k Kind) Retryable() bool {
	switch k {
	case Conflict, RateLimited, NotYet, Unavailable, Internal:
		return true
	case Invalid, Unsafe, Unauthorized, Quota, Capacity, NotFound, Ambiguous:
		return false
	}
	return false
}

// Retryable is Kind.Retryable for an error, whose reason may rule a retry out.
func Retryable(err error) bool { return KindOf(err).Retryable() && ReasonOf(err) != OtherCluster }

// Reason tells errors of one kind apart where a program decides by them, since nothing decides by messages.
// Most errors have none.
type Reason string

const (
	// ImageMissing says that the image of which a machine was to be made does not exist,
	// or cannot be launched.
	ImageMissing Reason = "ImageMissing"
	// BeyondMax says that a machine would be one more than its group's max.
	BeyondMax Reason = "BeyondMax"
	// WasReady says that a creation which has failed deletes nothing, since its cluster is ready.
	WasReady Reason = "WasReady"
	// OtherCluster says that the name of a cluster belongs to another one now. No retry can change that.
	OtherCluster Reason = "OtherCluster"
	// NamespaceDeleted says that Kubernetes creates nothing in a namespace, since that is being deleted.
	NamespaceDeleted Reason = "NamespaceDeleted"
	// Unhealthy says that a change was refused only for the health of the cluster at that time, so that it may be tried again.
	Unhealthy Reason = "Unhealthy"
	// LocalVolumes says that a machine is not deleted, since the data of PersistentVolumes may be on its disk.
	LocalVolumes Reason = "LocalVolumes"
	// ResetRefused says that a machine of a pool is not reset, since a volume would be lost or the machine could not be taken again.
	ResetRefused Reason = "ResetRefused"
	// Paused says that a pause has held up what a step waits for, so that its time limit begins again.
	Paused Reason = "Paused"
	// NoCredentials says that a source of credentials does not answer and never has, so that there may be none.
	NoCredentials Reason = "NoCredentials"
	// NotIssued says that a cloud gives a cluster no credential of its own.
	NotIssued Reason = "NotIssued"
	// GroupNotRunning says that the workflow of a node group was not found, which tells nothing about its machines.
	GroupNotRunning Reason = "GroupNotRunning"
	// Unidentified says that a node answers at an address, but not with the name of the one that is meant.
	Unidentified Reason = "Unidentified"
	// RenderLimit says that the templates of a chart have exceeded the time or memory of a rendering.
	RenderLimit Reason = "RenderLimit"
	// Damaged says that an object of the store does not open, although the key is the right one.
	Damaged Reason = "Damaged"
	// DamagedReplica says that the replica of a SQLite database is empty, incomplete, unreadable or that of another cluster.
	DamagedReplica Reason = "DamagedReplica"
	// NoWrites says that a database answers, but confirms no write.
	NoWrites Reason = "NoWrites"
	// OpenWrite says that a session of a database does not end its write, for which all watches wait.
	OpenWrite Reason = "OpenWrite"
	// OtherReason is for failures without a reason of their own.
	OtherReason Reason = "Other"
)

// Error is a failure with a kind. Message, Code and RequestID never hold
// secrets: they reach logs and workflow history.
type Error struct {
	Kind Kind
	// Op names the operation, for example "create server".
	Op      string
	Message string
	// Reason is empty unless a program decides by it.
	Reason Reason
	// Remedy is the first remedy that Message advises, if it advises one.
	Remedy remedy.Remedy
	// Field is the field of a spec that is wrong, where Message begins with it.
	Field string
	// Code is the server's own error code, if it has one.
	Code       string
	HTTPStatus int
	RequestID  string
	// RetryAfter is how long to wait before the next request, if the server says so.
	RetryAfter time.Duration
	Err        error
}

func (e *Error) Error() string {
	var b strings.Builder
	if e.Op != "" {
		b.WriteString(e.Op)
		b.WriteString(": ")
	}
	switch {
	case e.Message != "":
		b.WriteString(e.Message)
	case e.Err != nil:
		b.WriteString(e.Err.Error())
	default:
		b.WriteString(string(e.Kind))
	}
	var extra []string
	if e.Code != "" {
		extra = append(extra, e.Code)
	}
	if e.HTTPStatus != 0 {
		extra = append(extra, fmt.Sprintf("HTTP %d", e.HTTPStatus))
	}
	if e.RequestID != "" {
		extra = append(extra, "request "+e.RequestID)
	}
	if len(extra) > 0 {
		b.WriteString(" (" + strings.Join(extra, ", ") + ")")
	}
	return b.String()
}

// Unwrap returns the cause, which may be nil.
func (e *Error) Unwrap() error { return e.Err }

// New makes a fault with a formatted message, and with the first remedy among the arguments.
func New(kind Kind, op, format string, args ...any) *Error {
	return &Error{Kind: kind, Op: op, Message: fmt.Sprintf(format, args...), Remedy: RemedyAmong(args...)}
}

// Wrap gives err a kind and an operation. A nil err gives nil.
func Wrap(kind Kind, op string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Kind: kind, Op: op, Err: err}
}

// KindOf returns the kind of the outermost fault in err's chain, "" for nil,
// Unavailable for a cancelled or expired context (the caller gave up), and
// Internal for everything that never met this package. Code that makes a write
// must classify its own errors as Ambiguous before they get here.
func KindOf(err error) Kind {
	if err == nil {
		return ""
	}
	var f *Error
	if errors.As(err, &f) {
		return f.Kind
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return Unavailable
	}
	return Internal
}

// ReasonOf returns the first reason in err's chain, or none.
func ReasonOf(err error) Reason {
	for {
		var f *Error
		if !errors.As(err, &f) {
			return ""
		}
		if f.Reason != "" {
			return f.Reason
		}
		err = f.Err
	}
}

// Is reports whether err is a fault of one of the kinds.
func Is(err error, kinds ...Kind) bool {
	return err != nil && slices.Contains(kinds, KindOf(err))
}

// RetryAfter returns how long the server asked to wait, or zero.
func RetryAfter(err error) time.Duration {
	var f *Error
	if errors.As(err, &f) {
		return f.RetryAfter
	}
	return 0
}

// HTTPStatusOf returns the status of the answer that an error is about; 0 if there was none.
func HTTPStatusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.HTTPStatus
	}
	return 0
}

// Refine lets change look at a fault whose kind its code alone does not tell, as with the many errors that Talos passes on without a code of
// their own. Anything else, and no error, stays as it is.
func Refine(err error, change func(*Error)) error {
	if f, ok := errors.AsType[*Error](err); ok {
		change(f)
	}
	return err
}

// OneLine keeps a message that may be a whole page to one short line.
func OneLine(s string) string { return Clip(strings.Join(strings.Fields(s), " "), 200) }

// After returns a message with the kind after it, as people read it. Invalid and Unsafe say nothing that their messages do not.
func (k Kind) After(message string) string {
	if k == "" || k == Invalid || k == Unsafe {
		return message
	}
	return message + " (" + string(k) + ")"
}
