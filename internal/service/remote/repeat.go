package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

const (
	connectTimeout = 10 * time.Second
	// patience is how long calls are repeated, which is enough for a restart of the server. A first read has only briefPatience.
	patience      = 2 * time.Minute
	briefPatience = 3 * time.Second
	firstPause    = 250 * time.Millisecond
	longestPause  = 5 * time.Second
	// tellAfter is the length of an outage of which Config.Waiting is told.
	tellAfter = 5 * time.Second
)

// call is a request, and how to repeat it.
type call struct {
	path            string
	request, answer any
	// within limits one attempt.
	within time.Duration
	// requestID is set if the call changes something. The server applies all attempts with it once.
	requestID string
	// waits says that the call is also repeated if the server says that it is unavailable, as it does when it stops.
	waits bool
	// once says that a lost attempt is not repeated.
	once bool
}

// do makes a call until it is answered. Errors: the server's; Unavailable if there is no answer, unless a change may have arrived, which has
// the exit code for that.
func (c *Client) do(ctx context.Context, call call) ([]report.Warning, error) {
	body, err := json.Marshal(call.request)
	switch {
	case err != nil:
		return nil, fault.Wrap(fault.Internal, "encode the request", err)
	case len(body) > MaxBody:
		return nil, fault.New(fault.Invalid, "", "the request is larger than the server's limit of %d KiB", MaxBody>>10)
	}
	var since time.Time
	open := false // an attempt may have been applied
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		f := c.attempt(ctx, call, body)
		if f == nil {
			c.reached.Store(true)
			c.told.Store(false)
			return nil, nil
		}
		if open = open || f.lost && call.requestID != ""; since.IsZero() {
			since = time.Now()
		}
		if ctx.Err() == nil && c.repeats(call, f, open, time.Since(since)) {
			c.tellOutage(f, time.Since(since))
			select {
			case <-ctx.Done():
			case <-time.After(max(pause, f.retryAfter)):
				continue
			}
		}
		return c.giveUp(ctx, call, body, f, open)
	}
}

// repeats decides whether to try again after failures for some time.
func (c *Client) repeats(call call, f *failed, open bool, failing time.Duration) bool {
	limit := briefPatience
	if open || c.reached.Load() {
		limit = patience
	}
	switch {
	case f.final || failing >= limit:
		return false
	case f.status == http.StatusTooManyRequests:
		return true
	case f.refusal != nil:
		// A server that stops says this of the reads that it has ended, so they get a second chance.
		ended := call.requestID == "" && !call.once && c.reached.Load() && failing < firstPause
		return f.status == http.StatusServiceUnavailable && (call.waits || open || ended)
	case f.lost:
		return !call.once
	}
	return limit == patience
}

func (c *Client) tellOutage(f *failed, failing time.Duration) {
	if c.c.Waiting != nil && failing >= tellAfter && c.told.CompareAndSwap(false, true) {
		c.c.Waiting(fmt.Sprintf("Waiting for the server %s: %s", c.c.URL, f.text()))
	}
}

func (f *failed) text() string {
	if f.refusal != nil {
		return f.refusal.Error.Message
	}
	return f.cause.Error()
}

// giveUp returns the error of a call whose last attempt was f.
func (c *Client) giveUp(ctx context.Context, call call, body []byte, f *failed, open bool) ([]report.Warning, error) {
	var about struct{ Cluster, Group string }
	_ = json.Unmarshal(body, &about) // without them the remedy shows the whole trail
	name, _, _ := strings.Cut(about.Cluster+about.Group, "/")
	look := remedy.Audit(name)
	switch {
	case ctx.Err() != nil && open:
		return nil, report.InterruptedError{
			Note: fmt.Sprintf("Stopped waiting for an answer. Request %s may still be applied;\nsee whether it has arrived: %s", call.requestID, look),
		}
	case ctx.Err() != nil:
		return nil, report.InterruptedError{}
	// That the server does not take a repetition says nothing about the attempt that was lost.
	case f.refusal != nil && (!open || f.refusal.Error.ExitCode != report.ExitUnavailable):
		return f.refusal.Warnings, f.refusal.Error
	case open:
		return nil, &report.Failure{
			ExitCode: report.ExitUnanswered, Kind: fault.Ambiguous, RequestID: call.requestID, Remedy: look,
			Message: fmt.Sprintf("server %s: no answer: %s; request %s may still be applied; see whether it has arrived: %s",
				c.c.URL, f.text(), call.requestID, look),
		}
	}
	return nil, fault.New(fault.Unavailable, "reach the server "+c.c.URL, "%s", f.text())
}
