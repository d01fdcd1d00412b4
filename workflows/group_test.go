package workflows

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/nodegroup"
)

var demoRef = cluster.Ref{Name: "demo", UID: "u1"}

func groupInput(target int) api.GroupInput {
	t := wire.DefaultTiming()
	t.Poll = 10 * time.Millisecond
	return api.GroupInput{
		Cluster: demoRef, Group: "worker", Role: cluster.RoleWorker, Cloud: cluster.Cloud{Provider: "fake"}, Flavor: "flex-4-2",
		Spread: true, Target: target, CloudContext: api.CloudContext{Account: "acct", Capabilities: fakeProvider{}.Capabilities(), Timing: t},
	}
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

type act = func(*testsuite.TestWorkflowEnvironment)

func end(ref cluster.Ref) act {
	return func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalEnd, api.EndGroup{Cluster: ref})
	}
}

// A group that deletes its machines is blocked in its main coroutine. It must still receive resume.
func TestBlockedGroupIsResumed(t *testing.T) {
	w := newFakeWorld()
	refused := 0
	w.inject = func(op string, _ int) (error, error) {
		if op == "delete machine" && refused < 2 {
			refused++
			return fault.New(fault.Unauthorized, op, "token revoked"), nil
		}
		return nil, nil
	}
	runGroup(t, w, groupInput(2), map[time.Duration]act{
		time.Hour: end(demoRef),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); !strings.Contains(s.Blocked, "token revoked") || !s.Ending {
				t.Errorf("status: %+v", s)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if len(w.machines) != 0 || refused != 2 {
		t.Errorf("%d machines left, refused %d times", len(w.machines), refused)
	}
}

// A group ignores messages for another cluster, and a cancellation does not end it.
func TestGroupIgnoresAnotherClusterAndCancel(t *testing.T) {
	w := newFakeWorld()
	runGroup(t, w, groupInput(2), map[time.Duration]act{
		time.Hour: end(cluster.Ref{Name: "demo", UID: "later"}),
		90 * time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalDeleteNodes,
				api.ScaleRequest{Cluster: cluster.Ref{Name: "demo", UID: "later"}, Nodes: []string{status(t, env).Members[0].Name}})
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() },
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); s.Ending || len(s.Members) != 2 || s.Members[0].Phase != api.MemberReady {
				t.Errorf("status: %+v", s)
			}
		},
		4 * time.Hour: end(demoRef),
	})
	if len(w.machines) != 0 {
		t.Errorf("left: %v", w.machines)
	}
}

// Machines of an earlier workflow of the group are adopted, one for each id.
func TestGroupAdopts(t *testing.T) {
	w := newFakeWorld()
	in := groupInput(2)
	in.Resumed = true
	p := fakeProvider{w}
	for _, id := range []string{"aaaaa", "bbbbb"} {
		_, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Create: true, Spec: cloud.MachineSpec{
			ID: id, Name: cluster.MachineName("demo", "worker", id), Owner: cloud.Owner{Cluster: demoRef, Group: "worker"},
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	runGroup(t, w, in, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); len(s.Members) != 2 || s.Members[0].ID != "aaaaa" || s.Members[1].Phase != api.MemberReady {
				t.Errorf("status: %+v", s)
			}
		},
		2 * time.Hour: end(demoRef),
	})
	if len(w.creates) != 2 || len(w.machines) != 0 {
		t.Errorf("creates %v, left %v", w.creates, w.machines)
	}
}
