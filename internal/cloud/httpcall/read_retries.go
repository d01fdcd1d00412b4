package httpcall

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	// maxReadRetries is how often one read is repeated. If an API refuses a read five times, each
	// time after the delay that it demanded, the failure will last longer than the caller can wait.
	maxReadRetries = 4
	// defaultRetryPause is the delay if the answer has none.
	defaultRetryPause = time.Second
)

type readRetriesKey struct{}

type readRetries struct {
	until time.Time // of the last retry; zero without a deadline
}

// WithReadRetries returns a context in which Call repeats reads that are RateLimited or
// Unavailable, a few times and after the delay that the cloud demands. It is for lists that need
// many reads: without retries the caller would repeat all of them and be throttled even more. A
// quarter of the time until the context's deadline is kept for the other reads and for the error.
//
// Other calls are not repeated. A read that does not succeed returns its last error.
func WithReadRetries(ctx context.Context) context.Context {
	if _, nested := ctx.Value(readRetriesKey{}).(readRetries); nested {
		return ctx
	}
	var w readRetries
	if deadline, ok := ctx.Deadline(); ok {
		w.until = deadline.Add(-time.Until(deadline) / 4)
	}
	return context.WithValue(ctx, readRetriesKey{}, w)
}

// retryRead waits before the nth retry of a request. It returns false if the request is not to be
// repeated.
func retryRead(ctx context.Context, r Request, n int, err error) bool {
	w, ok := ctx.Value(readRetriesKey{}).(readRetries)
	if !ok || r.Verb != Read || n > maxReadRetries || !fault.Is(err, fault.RateLimited, fault.Unavailable) {
		return false
	}
	pause := fault.RetryAfter(err)
	if pause <= 0 {
		pause = defaultRetryPause
	}
	if pause > maxPause || !w.until.IsZero() && time.Until(w.until) < pause {
		return false
	}
	return Pause(ctx, pause) == nil
}
