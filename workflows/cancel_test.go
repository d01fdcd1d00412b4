package workflows

import (
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestCancelAtEachStep cancels a provisioning in each of its steps, at each create, and at the first call of each other
// activity. Before the bootstrap no resource, schedule or workflow is left. After it, the API of fakeWorld serves, so all stays.
func TestCancelAtEachStep(t *testing.T) {
	whole := &canceler{}
	if err := whole.provision(t, newFakeWorld()); err != nil {
		t.Fatal(err)
	}
	for _, step := range whole.progress().Steps {
		if !slices.Contains(whole.points, step.Name) {
			t.Errorf("the step %q was never seen running", step.Name)
		}
	}
	for _, point := range whole.points {
		t.Run(point, func(t *testing.T) {
			w, c := newFakeWorld(), &canceler{at: point}
			err := c.provision(t, w)
			if !slices.Contains(c.points, point) {
				t.Fatalf("the run did not get there, only to %q", c.points)
			}
			if !temporal.IsCanceledError(err) {
				t.Errorf("the run ended with %v", err)
			}
			served := false
			w.change(func() {
				if served = w.objects["etcd"] != ""; served && w.record.Phase != cluster.PhaseDeleted {
					if w.record.Phase != cluster.PhaseFailed || w.calls["delete machine"] > 0 {
						t.Errorf("phase %s, %d machines were deleted", w.record.Phase, w.calls["delete machine"])
					}
					return
				}
				// A bootstrap that is under way may take effect after the run has asked the API.
				if served = false; slices.Contains(c.points, "WaitKubernetesAPI of "+api.TypeProvisionCluster) {
					t.Error("a cluster that has served is deleted")
				}
				if len(w.machines)+len(w.resources)+len(w.images) != 0 || w.objects["schedule"] != "" || w.record.Phase != cluster.PhaseDeleted {
					t.Errorf("phase %s, left: %v %v %v, schedule %q", w.record.Phase, w.machines, w.resources, w.images, w.objects["schedule"])
				}
			})
			if !served && c.groups != 0 {
				t.Errorf("%d groups still run", c.groups)
			}
		})
	}
}

// canceler records the points that a provisioning passes, and cancels it at one. A point is a step that runs, or an
// activity that is scheduled. The test environment runs one workflow at a time, so it needs no lock.
type canceler struct {
	interceptor.WorkerInterceptorBase
	at       string
	points   []string
	cancel   func()
	progress func() api.Progress
	groups   int // whose workflows run
}

func (c *canceler) provision(t *testing.T, w *fakeWorld) error {
	t.Helper()
	return provisionDemo(t, w, func(env *testsuite.TestWorkflowEnvironment) {
		c.cancel = env.CancelWorkflow
		env.SetWorkerOptions(worker.Options{
			DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}, c},
		})
	}).GetWorkflowError()
}

func (c *canceler) pass(point string) {
	if slices.Contains(c.points, point) {
		return
	}
	c.points = append(c.points, point)
	if point == c.at {
		c.cancel()
	}
}

func (c *canceler) passSteps() {
	if c.progress == nil {
		return
	}
	for _, step := range c.progress().Steps {
		if step.State == api.StepDoing {
			c.pass(step.Name)
		}
	}
}

func (c *canceler) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &cancelerInbound{WorkflowInboundInterceptorBase: interceptor.WorkflowInboundInterceptorBase{Next: next}, canceler: c}
}

type cancelerInbound struct {
	interceptor.WorkflowInboundInterceptorBase
	canceler *canceler
}

func (i *cancelerInbound) Init(next interceptor.WorkflowOutboundInterceptor) error {
	return i.Next.Init(&cancelerOutbound{WorkflowOutboundInterceptorBase: interceptor.WorkflowOutboundInterceptorBase{Next: next}, canceler: i.canceler})
}

func (i *cancelerInbound) ExecuteWorkflow(ctx workflow.Context, in *interceptor.ExecuteWorkflowInput) (any, error) {
	if workflow.GetInfo(ctx).WorkflowType.Name != api.TypeScaleNodeGroup {
		return i.Next.ExecuteWorkflow(ctx, in)
	}
	i.canceler.groups++
	out, err := i.Next.ExecuteWorkflow(ctx, in)
	i.canceler.groups-- // not deferred: the environment ends the goroutines of workflows that still run
	return out, err
}

type cancelerOutbound struct {
	interceptor.WorkflowOutboundInterceptorBase
	canceler *canceler
}

func (o *cancelerOutbound) SetQueryHandler(ctx workflow.Context, name string, handler any) error {
	if query, ok := handler.(func() (api.Progress, error)); ok && workflow.GetInfo(ctx).WorkflowType.Name == api.TypeProvisionCluster {
		o.canceler.progress = func() api.Progress {
			p, _ := query() // it returns no error
			return p
		}
	}
	return o.Next.SetQueryHandler(ctx, name, handler)
}

func (o *cancelerOutbound) ExecuteChildWorkflow(ctx workflow.Context, name string, args ...any) workflow.ChildWorkflowFuture {
	o.canceler.passSteps()
	return o.Next.ExecuteChildWorkflow(ctx, name, args...)
}

func (o *cancelerOutbound) ExecuteActivity(ctx workflow.Context, name string, args ...any) workflow.Future {
	o.canceler.passSteps()
	options := workflow.GetActivityOptions(ctx)
	if options.RetryPolicy != nil && options.RetryPolicy.MaximumAttempts == 1 {
		o.canceler.pass(options.Summary) // a create
	} else {
		o.canceler.pass(name + " of " + workflow.GetInfo(ctx).WorkflowType.Name)
	}
	if options.WaitForCancellation && ctx.Err() == nil {
		// The test environment ignores this option, and would let the workflow go on before a create has ended.
		ctx, _ = workflow.NewDisconnectedContext(ctx)
	}
	return o.Next.ExecuteActivity(ctx, name, args...)
}
