package cloudtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// errKilled stands for a worker that ended before it could report the result.
var errKilled = errors.New("killed")

// drive creates a resource as the workflows do: with one request in each attempt, and a second
// request only after a proof of absence, unless the cloud deduplicates creates. try is one attempt.
// After waitTimeout it returns the last error.
func drive[T any](ctx context.Context, c cloud.Capabilities, try func(ctx context.Context, create bool) (*T, error)) (*T, error) {
	var ev plan.CreateAttempt
	last := errors.New("the provider returned nothing")
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		action, wait := plan.NextCreateAction(ev, time.Now(), c.Settle, c.AbsenceWindow, dedupes[T](c))
		switch action {
		case plan.Wait:
			pause(ctx, wait)
		case plan.Lookup:
			began := time.Now()
			found, err := try(ctx, false)
			last = cmp.Or(err, last)
			switch {
			case err != nil && !isTemporary(err):
				return nil, err
			case err != nil:
				pause(ctx, max(c.Poll, fault.RetryAfter(err)))
			case found != nil:
				return found, nil
			default:
				ev.NotFoundAt = append(ev.NotFoundAt, began)
			}
		case plan.Create:
			ev = plan.CreateAttempt{Unanswered: true, SentAt: time.Now()}
			made, err := try(ctx, true)
			last = cmp.Or(err, last)
			switch {
			case err == nil && made != nil:
				return made, nil
			case fault.Is(err, final...):
				return nil, err
			case err == nil, errors.Is(err, errKilled), fault.Is(err, fault.Ambiguous, fault.Internal):
				ev.SentAt = time.Now()
				pause(ctx, waitPoll)
			case isTemporary(err): // it was not created
				ev = plan.CreateAttempt{}
				pause(ctx, max(c.Poll, fault.RetryAfter(err)))
			default:
				return nil, err
			}
		}
	}
	return nil, fmt.Errorf("not created after %s: %w", waitTimeout, last)
}

// dedupes reports whether the cloud deduplicates creates of a T.
func dedupes[T any](c cloud.Capabilities) bool {
	mode := c.Idempotency
	if _, machine := any(*new(T)).(cloud.Machine); !machine && c.Resources != "" {
		mode = c.Resources
	}
	return mode == cloud.NativeToken
}

// isTemporary reports whether the request may succeed later: errors that workflows retry, and those
// of the suite's faults.
func isTemporary(err error) bool {
	return errors.Is(err, errKilled) || fault.KindOf(err).Retryable() ||
		fault.Is(err, fault.Ambiguous) || fault.Is(err, injected...)
}

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// ensureMachine returns one attempt to create a machine. On a cloud that deduplicates creates the
// machine of the attempt may be gone. Then the next call is another attempt, as in the workflows.
func ensureMachine(p cloud.Provider, w Cloud, spec cloud.MachineSpec) func(context.Context, bool) (*cloud.Machine, error) {
	return func(ctx context.Context, create bool) (*cloud.Machine, error) {
		result, err := p.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: spec, UserData: w.UserData(), Create: create})
		if create && fault.Is(err, fault.NotFound) && p.Capabilities().Idempotency == cloud.NativeToken {
			spec.Attempt++
			err = fault.New(fault.NotYet, "create", "attempt %d is next: %v", spec.Attempt, err)
		}
		return result.Machine, err
	}
}

// create creates a machine while no fault is active. Resources that it needs may not be visible at
// first.
func create(t *testing.T, w Cloud, spec cloud.MachineSpec) cloud.Machine {
	t.Helper()
	try := ensureMachine(w.Open(t), w, spec)
	var m *cloud.Machine
	until(t, "EnsureMachine on a healthy cloud", func() (bool, error) {
		var err error
		m, err = try(t.Context(), true)
		if err != nil && !fault.Is(err, fault.NotYet) {
			t.Fatalf("EnsureMachine on a healthy cloud: %v", err)
		}
		return m != nil, err
	})
	return *m
}

// attach adds the infrastructure of the cluster to a machine.
func attach(spec cloud.MachineSpec, have []cloud.Resource) cloud.MachineSpec {
	spec.Subnets, spec.Params = nil, nil
	for _, r := range have {
		if r.Kind == cloud.KindSubnet && (r.Zone == "" || r.Zone == spec.Zone) {
			spec.Subnets = append(spec.Subnets, r.ID)
		}
		spec.Params = append(spec.Params, r.Machine...)
	}
	slices.SortFunc(spec.Params, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return spec
}

// listed waits until the owner's list has the wanted number of machines, and returns it.
func listed(t *testing.T, w Cloud, o cloud.Owner, want int) []cloud.Machine {
	t.Helper()
	var ms []cloud.Machine
	until(t, fmt.Sprintf("the list of %s shows %d machines", o.Cluster.UID, want), func() (bool, error) {
		var err error
		ms, err = w.Open(t).ListMachines(t.Context(), o)
		return len(ms) == want, err
	})
	return ms
}

// wantAbsent waits until the provider has a proof that a machine is gone. Before that its error
// must be NotYet.
func wantAbsent(t *testing.T, p cloud.Provider, ref cloud.MachineRef) {
	t.Helper()
	until(t, "proof that the machine is gone", func() (bool, error) {
		m, err := p.GetMachine(t.Context(), ref)
		switch {
		case err == nil:
			t.Fatalf("a machine that is gone was read: %+v", m)
		case fault.Is(err, fault.NotFound):
			return true, nil
		case !fault.Is(err, fault.NotYet):
			t.Fatalf("GetMachine of what is gone: %v of kind %q", err, fault.KindOf(err))
		}
		return false, err
	})
}

// until calls f until it returns true. It fails the test after waitTimeout, or after an error that
// is not temporary.
func until(t *testing.T, what string, f func() (bool, error)) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for {
		done, err := f()
		if done && err == nil {
			return
		}
		if err != nil && !isTemporary(err) {
			t.Fatalf("%s: %v (%s)", what, err, fault.KindOf(err))
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not done after %s, last error %v", what, waitTimeout, err)
		}
		pause(t.Context(), max(waitPoll, fault.RetryAfter(err)))
	}
}

func remove(t *testing.T, p cloud.Provider, ref cloud.MachineRef) {
	t.Helper()
	until(t, "DeleteMachine "+ref.ID, func() (bool, error) { return p.DeleteMachine(t.Context(), ref) })
}

// wantCount waits until the cloud has the wanted number of resources.
func wantCount(t *testing.T, w Cloud, uid, kind string, want int) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for {
		have := w.ResourceCounts(uid)
		if have[kind] == want {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("the cloud has %d of %s of %s, want %d; all: %v", have[kind], kind, uid, want, have)
			return
		}
		pause(t.Context(), waitPoll)
	}
}

func wantKind(t *testing.T, err error, want ...fault.Kind) {
	t.Helper()
	if !fault.Is(err, want...) {
		t.Fatalf("got error %v of kind %q, want %v", err, fault.KindOf(err), want)
	}
}

// settings returns the provider's capabilities.
func settings(t *testing.T, w Cloud) cloud.Capabilities {
	t.Helper()
	return w.Open(t).Capabilities()
}
