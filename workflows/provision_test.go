package workflows

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func demoSpec() cluster.Cluster {
	two := 2
	return cluster.Cluster{
		APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: "demo"},
		Spec: cluster.Spec{
			Cloud: cluster.Cloud{Provider: "fake", Zone: "z1", Credentials: "env:X"}, Talos: cluster.Talos{Version: "v1.13.5"},
			Kubernetes: cluster.Kubernetes{Version: "v1.36.3"}, ControlPlane: cluster.ControlPlane{Replicas: 3, Flavor: "flex-4-2"},
			NodeGroups: []cluster.NodeGroup{{Name: "worker", Flavor: "flex-4-2", Min: 1, Max: 5, Count: &two}},
			OnFailure:  cluster.OnFailureRollback,
		},
	}
}

// newEnv is a test environment for the workflow with this id. It registers what a worker registers.
func newEnv(t *testing.T, w *fakeWorld, id string, register ...func(*testsuite.TestWorkflowEnvironment)) *testsuite.TestWorkflowEnvironment {
	t.Helper()
	var s testsuite.WorkflowTestSuite
	env := s.NewTestWorkflowEnvironment()
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
	env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue})
	env.SetTestTimeout(time.Minute)
	env.SetDetachedChildWait(false) // groups outlive the workflow that starts them
	Register(env, w.activities())
	registerBackups(env)
	for _, r := range register { // before the first mock
		r(env)
	}
	believeInput(env)
	// WatchNodes is repeated until a node changes, and the skipped time would wait for that.
	env.OnActivity("WatchNodes", mock.Anything, mock.Anything).After(time.Hour).Return(
		func(_ context.Context, in watch.WatchNodesInput) (watch.NodesSeen, error) {
			if w.refuses {
				return watch.NodesSeen{}, attempt.ApplicationError(fault.New(fault.Unauthorized, "list nodes", "the token has expired"))
			}
			return w.watchNodes(in), nil
		}).Maybe()
	env.OnWorkflow(api.TypeRepairNodes, mock.Anything, mock.Anything, mock.Anything).Return(
		func(workflow.Context, converter.RawValue, converter.RawValue) (api.RepairNodesResult, error) {
			w.change(func() { w.calls["repair nodes"]++ })
			return api.RepairNodesResult{}, nil
		}).Maybe()
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, mock.Anything, mock.Anything).
		Return(&temporal.UnknownExternalWorkflowExecutionError{}).Maybe() // no other workflow runs here
	return env
}

// registerBackups lets every backup succeed.
func registerBackups(r worker.ActivityRegistry) {
	r.RegisterActivityWithOptions(anyBackup, activity.RegisterOptions{Name: "TakeBackup", DisableAlreadyRegisteredCheck: true})
	r.RegisterActivityWithOptions(soundBackup, activity.RegisterOptions{Name: "CheckBackup", DisableAlreadyRegisteredCheck: true})
}

// believeInput lets a workflow take its input as if a parent had started it, which the test environment cannot say.
func believeInput(env *testsuite.TestWorkflowEnvironment) {
	env.SetContextPropagators([]workflow.ContextPropagator{withParent{}})
}

// withParent gives a run a parent before it begins, and propagates nothing.
type withParent struct{}

func (withParent) ExtractToWorkflow(ctx workflow.Context, _ workflow.HeaderReader) (workflow.Context, error) {
	if info := workflow.GetInfo(ctx); info.ParentWorkflowExecution == nil {
		info.ParentWorkflowExecution = &workflow.Execution{ID: "parent"}
	}
	return ctx, nil
}

func (withParent) Extract(ctx context.Context, _ workflow.HeaderReader) (context.Context, error) {
	return ctx, nil
}
func (withParent) Inject(context.Context, workflow.HeaderWriter) error              { return nil }
func (withParent) InjectFromWorkflow(workflow.Context, workflow.HeaderWriter) error { return nil }

// run executes one workflow in the test environment under its proper id.
func run(t *testing.T, w *fakeWorld, id string, fn any, in any, during func(*testsuite.TestWorkflowEnvironment)) *testsuite.TestWorkflowEnvironment {
	t.Helper()
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, id)
		if during != nil {
			during(env)
		}
		env.ExecuteWorkflow(fn, in)
		return env
	})
	if !env.IsWorkflowCompleted() {
		t.Fatal("the workflow did not end")
	}
	return env
}

func provisionDemo(t *testing.T, w *fakeWorld, during func(*testsuite.TestWorkflowEnvironment)) *testsuite.TestWorkflowEnvironment {
	t.Helper()
	return run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: demoSpec()}, during)
}

func TestProvisionCreatesEverythingOnce(t *testing.T) {
	w := newFakeWorld()
	env := provisionDemo(t, w, nil)
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	var out api.ProvisionResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	if out.Nodes != 5 || out.Endpoint != "https://192.0.2.1:6443" {
		t.Errorf("result: %+v", out)
	}
	if len(w.machines) != 5 || w.calls["bootstrap"] != 1 {
		t.Errorf("%d machines, %d bootstraps", len(w.machines), w.calls["bootstrap"])
	}
	for what, n := range w.creates {
		if n != 1 {
			t.Errorf("%s was created %d times", what, n)
		}
	}
	if w.record.Phase != cluster.PhaseReady || len(w.record.ControlPlanes) != 3 || w.record.BootstrapMachine == "" {
		t.Errorf("record: %+v", w.record)
	}
}

func TestWrongIDDoesNothing(t *testing.T) {
	w := newFakeWorld()
	env := run(t, w, "something-else", lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: demoSpec()}, nil)
	err := env.GetWorkflowError()
	if runbook.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "--workflow-id cluster/demo/lifecycle --fail-existing") {
		t.Errorf("error: %v", err)
	}
	if !strings.Contains(err.Error(), "run run-7 (ProvisionCluster) holds that lock") {
		t.Errorf("the error does not name the holder: %v", err)
	}
	if len(w.calls) != 0 || w.rev != 0 {
		t.Errorf("something was done: %v", w.calls)
	}
}

// The first create of every resource has no answer, with or without an effect. In the end each resource
// exists once.
func TestLostAnswersOfCreates(t *testing.T) {
	for _, done := range []bool{true, false} {
		w := newFakeWorld()
		lost := fault.New(fault.Ambiguous, "create", "no answer")
		w.inject = func(op string, n int) (before, after error) {
			if !strings.HasPrefix(op, "create") || n != 1 {
				return nil, nil
			}
			if done {
				return nil, lost
			}
			return lost, nil
		}
		env := provisionDemo(t, w, nil)
		if err := env.GetWorkflowError(); err != nil {
			t.Fatal(err)
		}
		if len(w.machines) != 5 || len(w.images) != 1 {
			t.Errorf("done %v: %d machines, %d images", done, len(w.machines), len(w.images))
		}
		for what, n := range w.creates {
			if n != 1 {
				t.Errorf("done %v: %s was created %d times", done, what, n)
			}
		}
	}
}

// If the spec says rollback, no resource remains after a failure in any phase, and the result is the first
// error.
func TestRollbackLeavesNothing(t *testing.T) {
	for _, op := range []string{"create image", "create network", "create lb", "create machine", "create placement", "sync members", "probe", "bootstrap"} {
		t.Run(strings.ReplaceAll(op, " ", "-"), func(t *testing.T) {
			w := newFakeWorld()
			w.mute = true
			w.inject = func(o string, n int) (error, error) {
				if o == "ready" { // a cluster that serves is not rolled back
					return fault.New(fault.NotYet, o, "never"), nil
				}
				if o == op && (op != "create machine" || n == 2) {
					return fault.New(fault.Quota, op, "limit reached"), nil
				}
				return nil, nil
			}
			env := provisionDemo(t, w, nil)
			err := env.GetWorkflowError()
			if runbook.KindOf(err) != fault.Quota || !strings.Contains(err.Error(), "limit reached") {
				t.Errorf("error: %v", err)
			}
			if len(w.machines)+len(w.resources)+len(w.images) != 0 {
				t.Errorf("left: %v %v %v", w.machines, w.resources, w.images)
			}
			if w.record.Phase != cluster.PhaseDeleted {
				t.Errorf("record phase %s", w.record.Phase)
			}
		})
	}
}

func TestKeepNamesWhatRemains(t *testing.T) {
	w := newFakeWorld()
	w.inject = w.failsOnceAllExist("bootstrap")
	spec := demoSpec()
	spec.Spec.OnFailure = cluster.OnFailureKeep
	env := run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	if err := env.GetWorkflowError(); runbook.KindOf(err) != fault.Invalid {
		t.Errorf("error: %v", err)
	}
	if r := runbook.RemedyOf(env.GetWorkflowError()); r.Subcommand() != "apply" {
		t.Errorf("the first remedy for kept resources is %q", r)
	}
	if len(w.machines) != 5 || w.record.Phase != cluster.PhaseFailed {
		t.Errorf("%d machines, phase %s", len(w.machines), w.record.Phase)
	}
	v, err := env.QueryWorkflow(api.QueryProgress)
	if err != nil {
		t.Fatal(err)
	}
	var p api.Progress
	if err := v.Get(&p); err != nil {
		t.Fatal(err)
	}
	// Five machines, three resources, two placement groups, one image.
	if len(p.Remaining) != 11 {
		t.Errorf("remaining: %v", p.Remaining)
	}
}

func TestKeepTakesNoFailedListForAnEmptyOne(t *testing.T) {
	w := newFakeWorld()
	fails, failed := w.failsOnceAllExist("bootstrap"), false
	w.inject = func(op string, n int) (error, error) {
		if op == "list resources" && failed {
			return fault.New(fault.Invalid, op, "no"), nil
		}
		before, after := fails(op, n)
		failed = failed || fault.Is(before, fault.Invalid)
		return before, after
	}
	spec := demoSpec()
	spec.Spec.OnFailure = cluster.OnFailureKeep
	err := run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil).GetWorkflowError()
	if len(w.machines) != 5 || runbook.RemedyOf(err).Subcommand() != "apply" || !strings.Contains(err.Error(), "not known which resources remain") {
		t.Errorf("%d machines: %v", len(w.machines), err)
	}
}

func TestCancelRollsBack(t *testing.T) {
	w := newFakeWorld()
	w.mute = true
	var cancel func()
	w.inject = func(o string, n int) (error, error) {
		if o != "ready" {
			return nil, nil
		}
		if n == 1 {
			cancel()
		}
		return fault.New(fault.NotYet, "ready", "never"), nil
	}
	env := provisionDemo(t, w, func(env *testsuite.TestWorkflowEnvironment) { cancel = env.CancelWorkflow })
	err := env.GetWorkflowError()
	if err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("error: %v", err)
	}
	if len(w.machines)+len(w.resources)+len(w.images) != 0 {
		t.Errorf("left: %v %v %v", w.machines, w.resources, w.images)
	}
}

// A second run continues with the resources that a failed one has kept. If the workflows of its groups do
// not run, their machines are adopted and not created again.
func TestProvisionContinuesAfterKeep(t *testing.T) {
	w := newFakeWorld()
	fails := true
	w.inject = func(o string, _ int) (error, error) {
		if o == "bootstrap" && fails {
			return fault.New(fault.Invalid, "bootstrap", "no"), nil
		}
		return nil, nil
	}
	spec := demoSpec()
	spec.Spec.OnFailure = cluster.OnFailureKeep
	run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	// The test environment gives every run the same id.
	w.change(func() { fails, w.record.Ref.UID = false, "earlier" })
	env := run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if len(w.machines) != 5 || w.record.Phase != cluster.PhaseReady {
		t.Errorf("%d machines, phase %s", len(w.machines), w.record.Phase)
	}
	for what, n := range w.creates {
		if n != 1 {
			t.Errorf("%s was created %d times", what, n)
		}
	}
}

// A second run of an incomplete cluster that cannot open the account must not assume that the account is
// empty.
func TestResumedRunKeepsTheRecordWithoutAnAccount(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	w.change(func() {
		w.record.Phase, w.record.Ref.UID = cluster.PhaseCreating, "earlier" // as after a termination
		w.inject = func(op string, _ int) (error, error) {
			if op == "flavors" {
				return fault.New(fault.Invalid, op, "flavor withdrawn"), nil
			}
			return nil, nil
		}
	})
	env := provisionDemo(t, w, nil)
	if err := env.GetWorkflowError(); err == nil || !strings.Contains(err.Error(), "flavor withdrawn") {
		t.Errorf("error: %v", err)
	}
	if w.record.Phase == cluster.PhaseDeleted || len(w.machines) != 5 {
		t.Errorf("phase %s, %d machines", w.record.Phase, len(w.machines))
	}
}

// If the groups of a ready cluster cannot be started again, the cluster is not rolled back.
func TestFailedRestartOfGroupsDeletesNothing(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	w.change(func() {
		w.inject = func(op string, _ int) (error, error) {
			if op == "flavors" {
				return fault.New(fault.Invalid, op, "flavor withdrawn"), nil
			}
			return nil, nil
		}
	})
	env := provisionDemo(t, w, nil)
	if err := env.GetWorkflowError(); err == nil || !strings.Contains(err.Error(), "flavor withdrawn") {
		t.Errorf("error: %v", err)
	}
	if w.record.Phase != cluster.PhaseReady || len(w.machines) != 5 {
		t.Errorf("phase %s, %d machines", w.record.Phase, len(w.machines))
	}
}

// A second run cannot know what the cluster has done since the first.
func TestResumedRunDeletesNothing(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	w.change(func() {
		w.record.Phase, w.record.Ref.UID = cluster.PhaseCreating, "earlier"
		w.inject = func(op string, _ int) (error, error) {
			if op == "sync members" {
				return fault.New(fault.Invalid, op, "no"), nil
			}
			return nil, nil
		}
	})
	err := provisionDemo(t, w, nil).GetWorkflowError()
	if len(w.machines) != 5 || w.record.Phase != cluster.PhaseFailed || runbook.RemedyOf(err).Subcommand() != "apply" {
		t.Errorf("phase %s, %d machines: %v", w.record.Phase, len(w.machines), err)
	}
}

func TestProvisionAgainIsANoOp(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	calls := w.calls["create machine"]
	env := provisionDemo(t, w, nil)
	var out api.ProvisionResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	if !out.Unchanged || w.calls["create machine"] != calls {
		t.Errorf("result %+v, %d more creates", out, w.calls["create machine"]-calls)
	}
	w.change(func() { w.record.Ref.UID = "earlier" }) // the test environment gives every run the same id
	other := demoSpec()
	other.Spec.ControlPlane.Replicas = 1
	env = run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: other}, nil)
	if err := env.GetWorkflowError(); runbook.KindOf(err) != fault.Conflict {
		t.Errorf("another spec: %v", err)
	}
}
