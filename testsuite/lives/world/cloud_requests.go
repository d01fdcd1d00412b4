package world

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// retryAfter is the delay that the cloud demands when it throttles.
const retryAfter = 2 * time.Second

// request is one request of the provider to the cloud.
type request struct {
	op, target string
	verb       httpcall.Verb
	// call is empty unless a fault can name it.
	call cloudtest.Call
}

// effectOn returns what happens to a request, "" for nothing.
func (w *World) effectOn(r request) cloudtest.Effect {
	switch creates := r.call == cloudtest.CreateMachine; {
	case creates && w.faults[NoCapacity]:
		return cloudtest.OutOfStock
	case creates && w.faults[CreatesUnanswered]:
		return cloudtest.Late
	case w.cloud.disturb != nil:
		return w.cloud.disturb(r)
	}
	return ""
}

// refusal returns the error for an effect that keeps the cloud from processing a request, and nil for others.
func (w *World) refusal(r request, e cloudtest.Effect) error {
	switch e {
	case cloudtest.Dropped, cloudtest.Maintenance, cloudtest.ServerError:
		return fault.New(r.verb.Unknown(), r.op, "%s", e)
	case cloudtest.Throttled, cloudtest.ThrottledPage:
		return &fault.Error{Kind: fault.RateLimited, Op: r.op, Message: "too many requests", RetryAfter: w.scaled(retryAfter)}
	case cloudtest.Unauthorized:
		return fault.New(fault.Unauthorized, r.op, "the token is not valid")
	case cloudtest.QuotaFull:
		return fault.New(fault.Quota, r.op, "the quota is used up")
	case cloudtest.OutOfStock:
		return fault.New(fault.Capacity, r.op, "no host has room for it")
	case cloudtest.ImageMissing:
		return noImage(r.op)
	case cloudtest.Busy:
		return fault.New(fault.Conflict, r.op, "it is changing")
	}
	return nil
}

// send sends a request, which f processes with the world's lock. f carries out the effects that are particular to its call.
func (a account) send(ctx context.Context, r request, f func(cloudtest.Effect) error) error {
	to := a.w.to(ToCloud, r.target)
	by, takes := to.process, answerTime
	switch {
	case r.verb == httpcall.Read:
		by = to.read
	case r.call == cloudtest.CreateMachine:
		takes = createTime
	}
	var effect cloudtest.Effect
	err := by(ctx, func() error {
		if a.w.faults[CloudAway] {
			return fault.New(fault.Unavailable, "call the cloud", "connection refused")
		}
		effect = a.w.effectOn(r)
		if err := a.w.refusal(r, effect); err != nil {
			return err
		}
		return f(effect)
	})
	gaveUp := err == nil && r.verb != httpcall.Read && sleep(ctx, a.w.scaled(takes)) != nil
	if gaveUp || effect == cloudtest.LostReply || effect == cloudtest.Late {
		return fault.New(r.verb.Unknown(), r.op, "no answer")
	}
	return err
}

// read sends a request that changes nothing.
func (a account) read(ctx context.Context, f func() error) error {
	return a.send(ctx, request{op: "call the cloud"}, func(cloudtest.Effect) error { return f() })
}

// write sends a request that changes something, and can be repeated.
func (a account) write(ctx context.Context, f func() error) error {
	return a.send(ctx, request{op: "call the cloud", verb: httpcall.Change}, func(cloudtest.Effect) error { return f() })
}
