package workflows

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
)

// creates logs when the creates of resources begin and end.
type creates struct {
	mu  sync.Mutex
	log []string
}

func (c *creates) add(event string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = append(c.log, event)
}

// before reports whether one event came before another, and fails if there is one that never came.
func (c *creates) before(t *testing.T, a, b string) bool {
	t.Helper()
	first, second := slices.Index(c.log, a), slices.Index(c.log, b)
	if first < 0 || second < 0 {
		t.Fatalf("%q or %q is missing in %v", a, b, c.log)
	}
	return first < second
}

// watch makes each create last a minute, and logs it.
func (c *creates) watch(w *fakeWorld) func(*testsuite.TestWorkflowEnvironment) {
	return func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("EnsureResource", mock.Anything, mock.Anything).After(time.Minute).Return(
			func(ctx context.Context, in cloudact.EnsureResourceInput) (cloud.ResourceResult, error) {
				r, err := fakeProvider{w}.EnsureResource(ctx, in.EnsureResourceRequest)
				if in.Create {
					c.add("end " + in.Step.Key)
				}
				return r, attempt.ApplicationError(err)
			})
		env.SetOnActivityStartedListener(func(info *activity.Info, _ context.Context, args converter.EncodedValues) {
			var in cloudact.EnsureResourceInput
			if info.ActivityType.Name == "EnsureResource" && args.Get(&in) == nil && in.Create {
				c.add("begin " + in.Step.Key)
			}
		})
	}
}

func overlapping() []cloud.Step {
	return []cloud.Step{
		{Kind: "network", Key: "network", Title: "network"},
		cloud.Step{Kind: "subnet", Key: "subnet", Title: "subnet"}.After("network"),
		{Kind: "lb", Key: "lb", Title: "load balancer"},
		cloud.Step{Kind: "pool", Key: "pool", Title: "pool"}.After("lb"),
		cloud.Step{Kind: "listener", Key: "listener", Title: "listener"}.After("pool", "subnet"),
	}
}

// Resources that do not need each other are created at the same time.
func TestInfrastructureOverlaps(t *testing.T) {
	w, c := newFakeWorld(), &creates{}
	w.steps = overlapping()
	env := provisionDemo(t, w, c.watch(w))
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	for _, s := range w.steps {
		for _, need := range s.Needs {
			if !c.before(t, "end "+need, "begin "+s.Key) {
				t.Errorf("%s began before %s existed: %v", s.Key, need, c.log)
			}
		}
	}
	if !c.before(t, "begin lb", "end network") || !c.before(t, "begin network", "end lb") {
		t.Errorf("network and load balancer do not overlap: %v", c.log)
	}
}

// A plan without needs, as earlier releases recorded them, is carried out step by step.
func TestInfrastructureOfAnOldPlan(t *testing.T) {
	w, c := newFakeWorld(), &creates{}
	env := provisionDemo(t, w, c.watch(w))
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if want := "begin network, end network, begin subnet, end subnet, begin lb, end lb"; !strings.HasPrefix(strings.Join(c.log, ", "), want) {
		t.Errorf("got %v, want %s", c.log, want)
	}
}

// When a create is refused, others that are under way end and are undone, and no further one begins.
func TestInfrastructureFails(t *testing.T) {
	w, c := newFakeWorld(), &creates{}
	w.steps = overlapping()
	w.inject = func(op string, _ int) (before, after error) {
		if op == "create network" {
			return fault.New(fault.Invalid, op, "refused"), nil
		}
		return nil, nil
	}
	env := provisionDemo(t, w, c.watch(w))
	if err := env.GetWorkflowError(); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("%v", err)
	}
	if slices.Contains(c.log, "begin subnet") || slices.Contains(c.log, "begin listener") {
		t.Errorf("a step began without what it needs: %v", c.log)
	}
	if !slices.Contains(c.log, "end lb") || len(w.resources) != 0 {
		t.Errorf("%v; left: %+v", c.log, w.resources)
	}
	var p api.Progress
	if v, err := env.QueryWorkflow(api.QueryProgress); err != nil || v.Get(&p) != nil || len(p.Remaining) != 0 {
		t.Errorf("%v, remaining %v", err, p.Remaining)
	}
}
