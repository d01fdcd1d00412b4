package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// withMachines returns a world in which a group has machines with these ids.
func withMachines(in api.GroupInput, ids ...string) *fakeWorld {
	w := newFakeWorld()
	for _, id := range ids {
		w.machines = append(w.machines, cloud.Machine{
			Name: id, State: cloud.MachineRunning, Public: "192.0.2.9", ProviderID: "fake://" + id,
			Ref: cloud.MachineRef{ID: id, Cloud: "c-" + id, Owner: cloud.Owner{Cluster: demoRef, Group: in.Group}},
		})
	}
	return w
}

// restarting makes the run of a group the one after a reset, and collects its reports.
type restarting struct {
	interceptor.WorkerInterceptorBase
	reports []api.GroupReport
}

func (r *restarting) prepare(w *fakeWorld, in api.GroupInput, least int) {
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		w.record.GroupWorkflows = []string{cluster.GroupID("demo", in.Group)}
		w.record.Spec.NodeGroups = []cluster.NodeGroup{{Name: "worker", Flavor: in.Flavor, Min: least, Max: 5}}
		env.SetContinuedExecutionRunID("reset")
		env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}, r}})
	}
}

func (r *restarting) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &restartingInbound{interceptor.WorkflowInboundInterceptorBase{Next: next}, r}
}

type restartingInbound struct {
	interceptor.WorkflowInboundInterceptorBase
	of *restarting
}

func (i *restartingInbound) Init(next interceptor.WorkflowOutboundInterceptor) error {
	return i.Next.Init(&restartingOutbound{interceptor.WorkflowOutboundInterceptorBase{Next: next}, i.of})
}

type restartingOutbound struct {
	interceptor.WorkflowOutboundInterceptorBase
	of *restarting
}

func (o *restartingOutbound) SignalExternalWorkflow(ctx workflow.Context, id, run, signal string, message any) workflow.Future {
	if report, ok := message.(api.GroupReport); ok {
		o.of.reports = append(o.of.reports, report)
	}
	return o.Next.SignalExternalWorkflow(ctx, id, run, signal, message)
}

// An upgrade leaves out members that boot, so the first report has the nodes as they are. One that is not ready does not keep the
// group below its min.
func TestRestartedGroupReadsNodesBeforeItReports(t *testing.T) {
	in := groupInput(0)
	in.Resumed = true
	w, r := withMachines(in, "well", "down"), &restarting{}
	w.silent = func(m cloud.Machine) bool { return m.Name == "down" }
	r.prepare(w, in, 3)
	runGroup(t, w, in, map[time.Duration]act{
		time.Second: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); !s.Adopting {
				t.Errorf("before it knows its machines: %+v", s)
			}
		},
		10 * time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); s.Adopting || s.Target != 3 {
				t.Errorf("afterwards: %+v", s)
			}
			end(demoRef)(env)
		},
	})
	well := func(m api.MemberStatus) bool { return m.ID == "well" && m.Phase == api.MemberReady }
	if first := r.reports[0]; !first.Full || !first.Restarted || !slices.ContainsFunc(first.Members, well) {
		t.Errorf("first report: %+v", first)
	}
}

// A restore deletes the old control planes last. A group that has restarted meanwhile does not know that they are replaced.
func TestRestartedGroupReplacesNoControlPlaneTwice(t *testing.T) {
	in := groupInput(0)
	in.Group, in.Role, in.Resumed = cluster.ControlPlaneGroup, cluster.RoleControlPlane, true
	w := withMachines(in, "old", "new")
	(&restarting{}).prepare(w, in, 0)
	runGroup(t, w, in, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			request := temporalact.ReplaceInput{Ref: demoRef, Group: in.Group, Machine: "old", OutOfEtcd: true, Lost: true, Replaced: true}
			update(env, t, api.UpdateReplace, "delete", request, func(_ temporalact.ReplaceResult, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); len(s.Members) != 1 || s.Members[0].ID != "new" {
				t.Errorf("members: %+v", s.Members)
			}
			end(demoRef)(env)
		},
	})
}

// An end that arrives while a group waits for earlier creates must not leave the machines that it was about to adopt.
func TestGroupAdoptsBeforeItEnds(t *testing.T) {
	in := groupInput(0)
	in.Resumed = true
	w := withMachines(in, "old")
	runGroup(t, w, in, map[time.Duration]act{time.Millisecond: end(demoRef)})
	if len(w.machines) != 0 {
		t.Errorf("left: %v", w.machines)
	}
}

// The reset of an old deletion or upgrade sends its request again, to the groups of a cluster that was recovered with the same uid.
func TestEndAsksTheRecord(t *testing.T) {
	for name, tc := range map[string]struct {
		request api.EndGroup
		agree   func(*cluster.Record)
	}{
		"with the cluster": {api.EndGroup{Cluster: demoRef, WholeCluster: true}, func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting }},
		"removed":          {api.EndGroup{Cluster: demoRef, Removed: true}, func(r *cluster.Record) { r.Spec.NodeGroups = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			in := groupInput(0)
			in.Resumed = true
			w := withMachines(in, "old")
			send := func(env *testsuite.TestWorkflowEnvironment) { env.SignalWorkflow(api.SignalEnd, tc.request) }
			runGroup(t, w, in, map[time.Duration]act{
				time.Millisecond: send, // before it has adopted the machine
				time.Hour:        send,
				2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					s := status(t, env)
					if s.Ending || len(s.Members) != 1 || len(s.Refused) != 2 || !strings.Contains(s.Refused[0].Cause, "out of date") {
						t.Errorf("%+v", s)
					}
					w.change(func() { tc.agree(&w.record) })
					send(env)
				},
			})
			if len(w.machines) != 0 {
				t.Errorf("left: %v", w.machines)
			}
		})
	}
}
