package rig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
)

// Call is one attempt of an activity.
type Call struct {
	Name, WorkflowID string
	// N counts the attempts since the hook was set, from 1.
	N  int
	At time.Time
	// In is the input of the activity, such as a cloudact.EnsureMachineInput.
	In any
	// Run runs the real activity.
	Run func() (any, error)
	// Sleep lets time pass with heartbeats, unless the attempt ends.
	Sleep func(time.Duration)
}

// Hook takes the place of an activity. It runs beside the test, so it must not end that. Its errors may be faults.
type Hook func(Call) (any, error)

// Fails is a hook that fails each attempt before it has an effect.
func Fails(kind fault.Kind, text string) Hook {
	return func(c Call) (any, error) { return nil, fault.New(kind, c.Name, "%s", text) }
}

// On sets the hook of the activities with a name; nil for none. The hook of the name "" is around all.
func (r *Rig) On(name string, h Hook) {
	r.hooks.mu.Lock()
	defer r.hooks.mu.Unlock()
	if r.hooks.byName == nil {
		r.hooks.byName, r.hooks.counts = map[string]Hook{}, map[string]int{}
	}
	r.hooks.byName[name], r.hooks.counts[name] = h, 0
}

// Calls returns the attempts of the activities with some names, or of all, oldest first.
func (r *Rig) Calls(names ...string) []Call {
	r.hooks.mu.Lock()
	defer r.hooks.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.hooks.log), func(c Call) bool { return len(names) > 0 && !slices.Contains(names, c.Name) })
}

// Inputs returns those of the attempts of an activity, oldest first.
func Inputs[In any](r *Rig, name string) (out []In) {
	for _, c := range r.Calls(name) {
		out = append(out, c.In.(In))
	}
	return out
}

// hooks is an interceptor of clients, which the SDK also puts around those of their workers.
type hooks struct {
	interceptor.InterceptorBase

	mu     sync.Mutex
	byName map[string]Hook
	counts map[string]int
	log    []Call
}

func (h *hooks) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &hooked{interceptor.ActivityInboundInterceptorBase{Next: next}, h}
}

type hooked struct {
	interceptor.ActivityInboundInterceptorBase
	hooks *hooks
}

func (h *hooked) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	info := activity.GetInfo(ctx)
	c := Call{Name: info.ActivityType.Name, WorkflowID: info.WorkflowExecution.ID, At: time.Now()}
	if len(in.Args) > 0 {
		c.In = in.Args[0]
	}
	c.Run = func() (any, error) { return h.Next.ExecuteActivity(ctx, in) }
	c.Sleep = func(d time.Duration) {
		defer attempt.Heartbeat(ctx, "held by the test")()
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return h.hooks.around(c)()
}

// around logs a call, and returns it within its hooks.
func (h *hooks) around(c Call) func() (any, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.log = append(h.log, c)
	for _, name := range []string{c.Name, ""} {
		if hook := h.byName[name]; hook != nil {
			h.counts[name]++
			inner := c
			inner.N = h.counts[name]
			c.Run = func() (any, error) {
				out, err := hook(inner)
				if _, own := errors.AsType[*fault.Error](err); own {
					err = attempt.ApplicationError(err)
				}
				return out, err
			}
		}
	}
	return c.Run
}

func (h *hooks) last(n int) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var b strings.Builder
	for _, c := range h.log[max(0, len(h.log)-n):] {
		fmt.Fprintf(&b, "\n%s %s of %s", c.At.UTC().Format(time.TimeOnly), c.Name, c.WorkflowID)
	}
	return b.String()
}
