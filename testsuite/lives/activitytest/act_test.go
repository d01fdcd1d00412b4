package activitytest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

var (
	running  = Setup{Planes: 3, Workers: 2}
	small    = Setup{Planes: 1, Workers: 2}
	recorded = Setup{}

	ref                        = fixture.Ref
	cp1, cp2, cp3, cp4, w1, w2 = Plane(1), Plane(2), Plane(3), Plane(4), worker(1), worker(2)
	planes, workers, all       = targets{cp1, cp2, cp3}, targets{w1, w2}, targets{cp1, cp2, cp3, w1, w2}
)

type targets = []wire.UpgradeTarget

// scene is a cluster during one test.
type scene struct {
	*Cluster
	// limit is that of an attempt.
	limit time.Duration
	// unjudged lets an activity break promises that only its workflow keeps.
	unjudged bool

	mu    sync.Mutex
	calls []world.Call
}

// test runs f with a new cluster in simulated time. It fails if a promise of the world is broken.
func (s Setup) test(t *testing.T, f func(*scene)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &scene{Cluster: s.New(t), limit: 3 * time.Minute}
		c.Intercept(func(_ context.Context, call world.Call) error {
			c.mu.Lock()
			defer c.mu.Unlock()
			if !call.Done && call.By != (world.Caller{}) {
				c.calls = append(c.calls, call)
			}
			return nil
		})
		f(c)
		c.want(c.unjudged || len(c.Violations()) == 0, c.Violations())
	})
}

// run is test as a subtest.
func (s Setup) run(t *testing.T, name string, f func(*scene)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { s.test(t, f) })
}

// outcome is the error that an activity is to return: its kind, and words that it has, or lacks if they begin with "!".
type outcome struct {
	kind  fault.Kind
	words []string
}

func failing(kind fault.Kind) func(...string) outcome {
	return func(words ...string) outcome { return outcome{kind, words} }
}

var (
	ok                                        outcome
	unsafe, notYet, unavailable, unauthorized = failing(fault.Unsafe), failing(fault.NotYet), failing(fault.Unavailable), failing(fault.Unauthorized)
	invalid, conflict, notFound, internal     = failing(fault.Invalid), failing(fault.Conflict), failing(fault.NotFound), failing(fault.Internal)
)

func (o outcome) succeeds() bool { return o.kind == "" }

func (o outcome) require(t *testing.T, err error) {
	t.Helper()
	fixture.WantType(t, err, o.kind, slices.DeleteFunc(slices.Clone(o.words), func(w string) bool { return w[0] == '!' })...)
	for _, w := range o.words {
		if w[0] == '!' && strings.Contains(err.Error(), w[1:]) {
			t.Errorf("it says %q: %v", w[1:], err)
		}
	}
}

// failure is an error for a call.
func failure(kind fault.Kind) error { return fault.New(kind, "call", "it fails") }

// secret matches the values of references, and keys and certificates as they are in bundles and configs.
var secret = regexp.MustCompile(`value-of-|-----BEGIN|LS0tLS1CRUdJTi`)

// try runs one attempt of an activity, whose result and error must have no secret.
func try[In, Out any](c *scene, f func(context.Context, In) (Out, error), in In) (out Out, err error) {
	c.T.Helper()
	err = fixture.Execute(c.T, nil, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, c.limit)
		defer cancel()
		out, err = f(ctx, in)
		return err
	})
	text, failed := json.Marshal(out)
	if c.must(failed); secret.MatchString(fmt.Sprint(string(text), err)) {
		c.T.Errorf("a secret has left the activity: %s, %v", text, err)
	}
	return out, err
}

// act is try with an outcome, which is success if none is given.
func act[In, Out any](c *scene, f func(context.Context, In) (Out, error), in In, want ...outcome) Out {
	c.T.Helper()
	out, err := try(c, f, in)
	append(want, ok)[0].require(c.T, err)
	return out
}

// do is act for an activity without a result.
func do[In any](c *scene, f func(context.Context, In) error, in In, want ...outcome) {
	c.T.Helper()
	act(c, func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }, in, want...)
}

// with gives an activity its input, and drops its result.
func with[In, Out any](ctx context.Context, f func(context.Context, In) (Out, error), in In) error {
	_, err := f(ctx, in)
	return err
}

// atOnce runs functions side by side in one activity, and returns their errors.
func (c *scene) atOnce(runs ...func(context.Context) error) []error {
	c.T.Helper()
	errs := make([]error, len(runs))
	do(c, func(ctx context.Context, _ int) error {
		var all sync.WaitGroup
		for i, run := range runs {
			all.Go(func() { errs[i] = run(ctx) })
		}
		all.Wait()
		return nil
	}, 0)
	return errs
}

// want fails the test with what was seen, unless that is right.
func (c *scene) want(right bool, seen ...any) {
	c.T.Helper()
	if !right {
		c.T.Errorf("got %+v", seen)
	}
}

func equal[T any](c *scene, want, got T) {
	c.T.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		c.T.Errorf("(-want +got):\n%s", diff)
	}
}

// asked returns the calls of a method that activities have begun, also failed ones, for some nodes or for all.
func (c *scene) asked(method string, of ...wire.UpgradeTarget) []world.Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.calls), func(call world.Call) bool {
		return method != "" && call.Method != method || len(of) > 0 && !slices.Contains(names(of), call.Target)
	})
}

// sent counts those of them that may change something.
func (c *scene) sent(method string, of ...wire.UpgradeTarget) int {
	return len(slices.DeleteFunc(c.asked(method, of...), func(call world.Call) bool { return !call.Writes }))
}

// answer gives the next calls of a method these errors before their effect. nil lets one pass.
func (c *scene) answer(method string, errs ...error) {
	c.Intercept(func(_ context.Context, call world.Call) (err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if call.Method == method && !call.Done && len(errs) > 0 {
			err, errs = errs[0], errs[1:]
		}
		return err
	})
}

// lose loses the answers to a method after its effect, for some nodes or for all.
func (c *scene) lose(method string, as fault.Kind, of ...wire.UpgradeTarget) (heal func()) {
	return c.Intercept(func(_ context.Context, call world.Call) error {
		if call.Method == method && call.Done && (len(of) == 0 || slices.Contains(names(of), call.Target)) {
			return failure(as)
		}
		return nil
	})
}

// moments is an activity that has the same result whatever happens to its worker. set may be nil.
type moments struct {
	set   func(*scene)
	run   func(context.Context, *scene) error
	check func(*scene)
}

// everyMoment runs it twice; kills it before and after each write, and starts it again; and runs two at once, whose calls alternate.
func (s Setup) everyMoment(t *testing.T, m moments) {
	t.Helper()
	run := func(name string, f func(*scene)) {
		s.run(t, name, func(c *scene) {
			if m.set != nil {
				m.set(c)
			}
			f(c)
			do(c, m.run, c)
			m.check(c)
		})
	}
	writes := 0
	run("twice", func(c *scene) {
		before := c.sent("")
		do(c, m.run, c)
		m.check(c)
		writes = c.sent("") - before
		c.want(writes > 0, "no write")
	})
	for moment := range 2 * writes {
		run(fmt.Sprintf("killed at write %d, after its effect %t", moment/2+1, moment%2 == 1), func(c *scene) {
			var mu sync.Mutex // an activity may work on several nodes at once
			left := moment
			_, _ = try(c, func(ctx context.Context, c *scene) (bool, error) { // the result is lost with the worker
				ctx, kill := context.WithCancel(ctx)
				defer kill()
				defer c.Intercept(func(_ context.Context, call world.Call) error {
					mu.Lock()
					defer mu.Unlock()
					if call.Writes {
						left--
					}
					if left < 0 {
						kill()
						return failure(fault.Unavailable)
					}
					return nil
				})()
				return false, m.run(ctx, c)
			}, c)
		})
	}
	run("two at once", func(c *scene) {
		defer c.Intercept(func(context.Context, world.Call) error {
			time.Sleep(time.Microsecond) // the other one comes as far
			return nil
		})()
		one := func(ctx context.Context) error { return m.run(ctx, c) }
		c.must(errors.Join(c.atOnce(one, one)...))
		m.check(c)
	})
}
