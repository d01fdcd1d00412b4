package httpcall

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// maxPause is the longest time for which one answer can stop the calls of an account. It is longer
// than the delays that clouds demand, and short enough for a wrong header.
const maxPause = time.Minute

// RateLimiter is the rate limit of an account, shared by all its calls. After the API has demanded
// a delay, calls are refused here until it is over. Some APIs have a rate limit for each action:
// then only calls with this action are refused. For other APIs the action is empty. Use
// NewRateLimiter.
type RateLimiter struct {
	limiter *rate.Limiter
	now     func() time.Time

	mu    sync.Mutex
	until map[string]time.Time // by action
}

// NewRateLimiter allows perSecond calls a second, in bursts of twice as many.
func NewRateLimiter(perSecond float64) *RateLimiter {
	return &RateLimiter{limiter: rate.NewLimiter(rate.Limit(perSecond), max(1, int(2*perSecond))), now: time.Now, until: map[string]time.Time{}}
}

// wait returns when a call may be sent. The error is RateLimited during a delay that the API
// demanded, and Unavailable when the context ends before.
func (g *RateLimiter) wait(ctx context.Context, op, action string) error {
	g.mu.Lock()
	left := g.until[action].Sub(g.now())
	g.mu.Unlock()
	if left > 0 {
		f := fault.New(fault.RateLimited, op, "not sent: the cloud throttles this account")
		if f.RetryAfter = left; action != "" {
			f.Message += " with " + action
		}
		return f
	}
	if err := g.limiter.Wait(ctx); err != nil {
		return outOfTime(op, err)
	}
	return nil
}

func outOfTime(op string, err error) error {
	return &fault.Error{Kind: fault.Unavailable, Op: op, Message: "not sent: the rate limit of this account left no time", Err: err}
}

// learn stores the delay of a RateLimited answer.
func (g *RateLimiter) learn(action string, err error) {
	if !fault.Is(err, fault.RateLimited) {
		return
	}
	until := g.now().Add(min(fault.RetryAfter(err), maxPause))
	g.mu.Lock()
	defer g.mu.Unlock()
	if until.After(g.until[action]) {
		g.until[action] = until
	}
}
