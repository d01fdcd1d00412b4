package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// FindOrCreate looks for a resource and, if create is set, creates it when there is none. It returns
// nil without an error when a complete search found nothing.
type FindOrCreate[T any] func(ctx workflow.Context, create bool) (*T, error)

// Ensure creates a resource exactly once, also in clouds without idempotency tokens. Every create is a
// single attempt and is recorded in workflow state. After an unknown outcome the next create needs
// proof that the resource does not exist.
func Ensure[T any](ctx workflow.Context, d *Caller, ev *plan.CreateAttempt, f FindOrCreate[T]) (*T, error) {
	backoff := d.Timing().Backoff
	giveUp := workflow.Now(ctx).Add(refusedCreateLimit)
	again := nativeTokens[T](d.CloudContext.Capabilities)
	for internalErrors := 0; ; {
		found, err := proveAbsent(ctx, d, ev, f, again)
		if found != nil || err != nil {
			return found, err
		}
		// No earlier create can still take effect. The call ignores a cancellation, because its result
		// says whether the resource exists.
		before := *ev
		ev.Unanswered, ev.SentAt, ev.NotFoundAt = true, workflow.Now(ctx), nil
		detached, cancel := workflow.NewDisconnectedContext(ctx)
		made, err := f(detached, true)
		cancel()
		if err == nil && made != nil {
			*ev = plan.CreateAttempt{}
			return made, nil
		}
		kind := KindOf(err)
		late := !workflow.Now(ctx).Before(giveUp)
		pause := ""
		switch kind {
		case "", fault.Ambiguous, fault.Internal:
			// It may exist, or appear later: wait, then search.
			ev.SentAt = workflow.Now(ctx)
			if kind == fault.Internal {
				internalErrors++
			}
			if late || internalErrors > maxInternalErrors {
				return nil, err
			}
			if again { // an immediate repetition would meet the same failure
				pause = "repeat a create that got no answer"
			}
		default: // it was not created
			*ev = plan.CreateAttempt{}
			if again && before.Unanswered {
				// This request created nothing, but an earlier one without an answer may have.
				*ev = plan.CreateAttempt{Unanswered: true, SentAt: before.SentAt}
			}
			if late || !kind.Retryable() {
				return nil, err
			}
			pause = "try again after a failure"
		}
		if pause != "" {
			if err := Sleep(ctx, backoff, pause); err != nil {
				return nil, err
			}
			backoff = min(2*backoff, 15*d.Timing().Backoff)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

// maxInternalErrors is how often a create is repeated after errors of kind Internal.
const maxInternalErrors = 2

// refusedCreateLimit is how long a create is repeated that is refused but may succeed later,
// because of a rate limit or maintenance.
const refusedCreateLimit = time.Hour

// proveAbsent searches until the resource is found or no earlier create can still take effect. Without
// an earlier create it returns at once. With again it does not search, because the cloud recognises
// the repeated create.
func proveAbsent[T any](ctx workflow.Context, d *Caller, ev *plan.CreateAttempt, f FindOrCreate[T], again bool) (*T, error) {
	c := d.CloudContext.Capabilities
	for {
		action, wait := plan.NextCreateAction(*ev, workflow.Now(ctx), c.Settle, c.AbsenceWindow, again)
		switch action {
		case plan.Create:
			return nil, nil
		case plan.Wait:
			if err := Sleep(ctx, wait, "wait until a create without an answer is visible"); err != nil {
				return nil, err
			}
		case plan.Lookup:
			found, err := f(ctx, false)
			if err != nil {
				return nil, err
			}
			if found != nil {
				*ev = plan.CreateAttempt{}
				return found, nil
			}
			ev.NotFoundAt = append(ev.NotFoundAt, workflow.Now(ctx))
		}
	}
}

// nativeTokens reports whether the cloud recognises a repeated create of this type of resource.
func nativeTokens[T any](c cloud.Capabilities) bool {
	mode := c.Idempotency
	if _, machine := any(*new(T)).(cloud.Machine); !machine && c.Resources != "" {
		mode = c.Resources
	}
	return mode == cloud.NativeToken
}

// Find returns the resource if it exists, once no earlier create can still take effect. It creates
// nothing.
func Find[T any](ctx workflow.Context, d *Caller, ev *plan.CreateAttempt, f FindOrCreate[T]) (*T, error) {
	if !ev.Unanswered {
		return f(ctx, false)
	}
	return proveAbsent(ctx, d, ev, f, false)
}

// ResourceTry looks for, or creates, one infrastructure resource.
func ResourceTry(d *Caller, c cluster.Cloud, req cloud.EnsureResourceRequest) FindOrCreate[cloud.Resource] {
	return func(ctx workflow.Context, create bool) (*cloud.Resource, error) {
		req.Create = create
		opts := d.Short("find " + req.Step.Title)
		if create {
			opts = d.Once("create " + req.Step.Title)
		}
		out, err := Call(ctx, d, opts, A.Cloud.EnsureResource, cloudact.EnsureResourceInput{Cloud: c, EnsureResourceRequest: req})
		return out.Resource, err
	}
}

// WaitMachineAPI waits until Talos answers on a node.
func (l *Runbook) WaitMachineAPI(ctx workflow.Context, t wire.UpgradeTarget) error {
	_, err := Call(ctx, &l.Caller, l.Waiting("machine API of "+t.Node.Name, l.Timing().Joined), A.Talos.WaitMachineAPI,
		activities.WaitMachineAPIInput{Ref: l.Ref(), Group: t.Group, Role: t.Role, Node: t.Node})
	return err
}

// EnsureResource creates or adopts a resource and waits until it is ready.
func EnsureResource(ctx workflow.Context, d *Caller, c cluster.Cloud, req cloud.EnsureResourceRequest, ev *plan.CreateAttempt) (cloud.Resource, error) {
	r, err := Ensure(ctx, d, ev, ResourceTry(d, c, req))
	if err != nil {
		return cloud.Resource{}, err
	}
	if r.Ready {
		return *r, nil
	}
	return Call(ctx, d, d.Waiting("wait for "+req.Step.Title, d.Timing().Running), A.Cloud.WaitResource,
		cloudact.WaitResourceInput{Cloud: c, Resource: *r})
}

// RemoveResource deletes a resource if it exists, once no earlier create can still take effect.
func RemoveResource(ctx workflow.Context, d *Caller, c cluster.Cloud, req cloud.EnsureResourceRequest, ev *plan.CreateAttempt) error {
	req.Deleting = true
	r, err := Find(ctx, d, ev, ResourceTry(d, c, req))
	if err != nil || r == nil {
		return err
	}
	return Do(ctx, d, d.Waiting("delete "+req.Step.Title, d.Timing().Delete), A.Cloud.DeleteResource,
		cloudact.DeleteResourceInput{Cloud: c, Resource: *r})
}
