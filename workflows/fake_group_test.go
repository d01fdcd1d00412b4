package workflows

import (
	"context"
	"fmt"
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
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/nodegroup"
)

type act = func(*testsuite.TestWorkflowEnvironment)

func end(ref cluster.Ref) act {
	return func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalEnd, api.EndGroup{Cluster: ref})
	}
}

// expect checks a status: the target is the number of members that count towards it.
func expect(t *testing.T, env *testsuite.TestWorkflowEnvironment, want map[api.MemberPhase]int) api.GroupStatus {
	t.Helper()
	s := status(t, env)
	got, counted := map[api.MemberPhase]int{}, 0
	for _, m := range s.Members {
		got[m.Phase]++
		if m.Counted() {
			counted++
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("members %v, want %v", got, want)
	}
	if s.Target != counted {
		t.Errorf("target %d, but %d places count", s.Target, counted)
	}
	return s
}

// recordWith is the record of a cluster with one node group.
func recordWith(in api.GroupInput) cluster.Record {
	return cluster.Record{
		Ref: demoRef, Phase: cluster.PhaseReady, Endpoint: "https://192.0.2.1:6443",
		Spec: cluster.Spec{Cloud: in.Cloud, NodeGroups: []cluster.NodeGroup{{Name: in.Group}}},
		Pinned: cluster.Pinned{
			ImageID: in.ImageID, Variants: []cluster.Variant{{ImageID: "image-2"}},
			Bundle: "bundle", BaseConfig: []cluster.BaseConfig{{Role: cluster.RoleControlPlane, Ref: "base"}, {Role: cluster.RoleWorker, Ref: "base"}},
		},
	}
}

func replaceFirst(t *testing.T, machine *string) act {
	return func(env *testsuite.TestWorkflowEnvironment) {
		if *machine == "" {
			*machine = status(t, env).Members[0].ID
		}
		update(env, t, api.UpdateReplace, "r"+env.Now().String(), temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: *machine},
			func(_ temporalact.ReplaceResult, err error) {
				if err != nil {
					t.Errorf("replace: %v", err)
				}
			})
	}
}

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

// runGroup runs a group; at has the events by time.
func runGroup(t *testing.T, w *fakeWorld, in api.GroupInput, at map[time.Duration]func(*testsuite.TestWorkflowEnvironment)) {
	t.Helper()
	w.objects["etcd"] = "runs"
	if in.Standalone == nil { // only clusters of Ichor have a record
		w.rev, w.record = 1, recordWith(in)
	}
	happened := 0
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.GroupID("demo", in.Group))
		if w.mocks != nil {
			w.mocks(env)
		}
		for when, f := range at {
			env.RegisterDelayedCallback(func() { happened++; f(env) }, when)
		}
		env.ExecuteWorkflow(nodegroup.ScaleNodeGroup, in)
		return env
	})
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if happened < len(at) {
		t.Errorf("the group has ended after %d of %d events", happened, len(at))
	}
}

func scalable(count, least, most int) api.GroupInput {
	in := groupInput(count)
	in.Min, in.Max = least, most
	return in
}

func status(t *testing.T, env *testsuite.TestWorkflowEnvironment) api.GroupStatus {
	t.Helper()
	v, err := env.QueryWorkflow(api.QueryGroup)
	if err != nil {
		t.Fatal(err)
	}
	var s api.GroupStatus
	if err := v.Get(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// update sends an update and hands its outcome to got.
func update[T any](env *testsuite.TestWorkflowEnvironment, t *testing.T, name, id string, in any, got func(T, error)) {
	t.Helper()
	env.UpdateWorkflow(name, id, &testsuite.TestUpdateCallback{
		OnAccept: func() {},
		OnReject: func(err error) { var zero T; got(zero, err) },
		OnComplete: func(out any, err error) {
			v, _ := out.(T)
			got(v, err)
		},
	}, in)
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
