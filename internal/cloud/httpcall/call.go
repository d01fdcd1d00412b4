package httpcall

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// Request describes one call.
type Request struct {
	// Op is the operation in plain words: "create server demo-1".
	Op string
	// Action is the API's name of the operation, if the API has a rate limit for each action.
	Action string
	Verb   Verb
	// Secret is the part of the request that must not be shown if an answer repeats it.
	Secret []byte
	// SendBy is the time after which the request is not sent any more (zero: no limit); see
	// Caller.SendBy.
	SendBy time.Time
}

// Classifier returns the error of an SDK as a fault. The Outcome has what the error lacks: the
// status, and whether the request was sent. It is not called after success. Its result contains no
// secrets.
type Classifier func(r Request, err error, outcome *Outcome) error

// Caller makes the calls of one account. It is safe for concurrent use.
type Caller struct {
	Limiter *RateLimiter
	Waits   cloud.Waits
	// ReadTimeout and ChangeTimeout limit one call. For creates the limit is Waits.CreateTimeout.
	ReadTimeout, ChangeTimeout time.Duration
	Classify                   Classifier
	// Ready returns an error if a request cannot be sent, for example without credentials. It may
	// be nil.
	Ready func(ctx context.Context, op string) error

	now   func() time.Time // nil means time.Now
	reads sharedReads
}

// SendBy returns the time until which a create that starts now may be sent. It uses the wall clock,
// which continues while the process is stopped.
func (c *Caller) SendBy() time.Time { return c.clock().Round(0).Add(c.Waits.PostWindow) }

// Call runs f, which makes one HTTP request with the given context, and classifies its error. A
// request that was not sent is RateLimited, Unavailable, or has the error of Ready. Call runs f
// once, except for reads in a context of WithReadRetries.
func (c *Caller) Call(ctx context.Context, r Request, f func(context.Context) error) error {
	for n := 1; ; n++ {
		if err := c.once(ctx, r, f); err == nil || !retryRead(ctx, r, n, err) {
			return err
		}
	}
}

func (c *Caller) once(ctx context.Context, r Request, f func(context.Context) error) error {
	if err := c.Limiter.wait(ctx, r.Op, r.Action); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout(r.Verb))
	defer cancel()
	if c.Ready != nil {
		if err := c.Ready(ctx, r.Op); err != nil {
			return err
		}
	}
	if !r.SendBy.IsZero() && c.clock().Round(0).After(r.SendBy) {
		return fault.New(fault.Unavailable, r.Op, "not sent: this attempt is too old, and another worker may have taken over")
	}
	outcome := &Outcome{}
	err := f(withOutcome(ctx, outcome))
	if err != nil {
		err = c.Classify(r, err, outcome)
	}
	c.Limiter.learn(r.Action, err)
	return err
}

func (c *Caller) timeout(v Verb) time.Duration {
	switch v {
	case Create:
		return c.Waits.CreateTimeout
	case Change, Remove:
		return c.ChangeTimeout
	case Read:
	}
	return c.ReadTimeout
}

func (c *Caller) clock() time.Time {
	if c.now == nil {
		return time.Now()
	}
	return c.now()
}
