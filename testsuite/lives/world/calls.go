package world

import (
	"context"
	"regexp"
	"runtime"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// System is the receiver of a call.
type System string

// Systems, each with the Target of its calls.
const (
	ToCloud    System = "cloud"    // the name of a machine, an image or a resource that is created, or of a machine that is deleted
	ToTalos    System = "Talos"    // the name of the machine, or the address if none has it
	ToKube     System = "Kube"     // the name of the Node object, if the call is about one
	ToStore    System = "store"    // the key or prefix, after "HOST:" for a further store; its methods are Read, List, Write and Delete
	ToDatabase System = "database" // its address
	ToBucket   System = "bucket"   // the folder of the replica
)

// Call is a request to a system. A method of an interface may make several, as DeleteMachine lists before it deletes.
type Call struct {
	System System
	// Method is that of the interface, such as "Reboot".
	Method, Target string
	// Writes says that the call may change something, and Done that it has succeeded, and only its answer is still to come.
	Writes, Done bool
	By           Caller
}

// Hook sees a call before its effect, and again when it is Done. Its error becomes that of the call. It runs with the caller's context and
// without the world's lock, so it may block the caller or change the world. Several calls may run it at once.
type Hook func(context.Context, Call) error

// Intercept adds a hook for the calls of workers and commands. Older hooks run first.
func (w *World) Intercept(h Hook) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hooks = append(w.hooks, &h)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.hooks = slices.DeleteFunc(slices.Clone(w.hooks), func(o *Hook) bool { return o == &h })
	}
}

// Fail fails the calls of a method before their effect. An empty method or target stands for all.
func (w *World) Fail(method, target string, err error) (heal func()) {
	return w.Intercept(func(_ context.Context, c Call) error {
		if (method == "" || method == c.Method) && (target == "" || target == c.Target) {
			return err
		}
		return nil
	})
}

// line carries the calls to one target.
type line struct {
	w *World
	Call
}

func (w *World) to(s System, target string) line { return line{w, Call{System: s, Target: target}} }

// intercepted runs the effect of a call between the hooks.
func (l line) intercepted(ctx context.Context, effect func() error) error {
	l.w.mu.Lock()
	hooks := l.w.hooks
	l.w.mu.Unlock()
	if len(hooks) == 0 {
		return effect()
	}
	if l.By = callerOf(ctx); l.Method == "" {
		l.Method = calledMethod()
	}
	tell := func() (err error) {
		for i := 0; i < len(hooks) && err == nil; i++ {
			err = (*hooks[i])(ctx, l.Call)
		}
		return err
	}
	if err := tell(); err != nil {
		return err
	}
	if err := effect(); err != nil {
		return err
	}
	l.Done = true
	return tell()
}

// ownFunction matches the functions of the simulators, with the name of an exported method. The cloud's resources are behind the product's inventory.
var ownFunction = regexp.MustCompile(`/(?:lives/world|cloud/inventory)\.(?:.+\.([A-Z]\w*)$)?`)

// calledMethod returns the method by which the caller has entered this package, so that a hundred methods need not name themselves.
func calledMethod() (name string) {
	stack := make([]uintptr, 32)
	for frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack)]); ; {
		frame, _ := frames.Next()
		own := ownFunction.FindStringSubmatch(frame.Function)
		if own == nil {
			return name
		}
		if own[1] != "" {
			name = own[1]
		}
	}
}

// read answers a call that changes nothing.
func (l line) read(ctx context.Context, f func() error) error {
	return l.intercepted(ctx, func() error {
		if err := ctx.Err(); err != nil {
			return fault.Wrap(fault.Unavailable, "call", err)
		}
		l.w.mu.Lock()
		defer l.w.mu.Unlock()
		l.w.called(ctx)
		return f()
	})
}

// answerTime is how long the answer to a change takes, so that a worker can be killed between the effect and its report.
const answerTime = 300 * time.Millisecond

// write answers a call that changes something.
func (l line) write(ctx context.Context, f func() error) error {
	if err := l.process(ctx, f); err != nil {
		return err
	}
	return fault.Wrap(fault.Ambiguous, "call", sleep(ctx, l.w.scaled(answerTime)))
}

// process makes the change of a call, unless its caller is gone.
func (l line) process(ctx context.Context, f func() error) error {
	l.Writes = true
	return l.intercepted(ctx, func() error {
		err := fault.Wrap(fault.Unavailable, "call", ctx.Err())
		if err == nil {
			l.w.change(func() {
				l.w.called(ctx)
				err = f()
			})
		}
		return err
	})
}
