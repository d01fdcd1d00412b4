package workflows

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// etcd is bootstrapped on the first control plane that answers. The others may take longer.
func TestFirstControlPlaneIsBootstrapped(t *testing.T) {
	w := newFakeWorld()
	first := func() string {
		return w.machines[slices.IndexFunc(w.machines, func(m cloud.Machine) bool { return m.Role == cluster.RoleControlPlane })].Public
	}
	w.deaf = func(address string) bool { return address != first() && w.objects["etcd"] == "" }
	env := provisionDemo(t, w, nil)
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if w.objects["etcd"] != first() || w.calls["bootstrap"] != 1 || len(w.machines) != 5 {
		t.Errorf("bootstrapped %s, %d times, %d machines", w.objects["etcd"], w.calls["bootstrap"], len(w.machines))
	}
}

// Manifests are applied through a control plane before the endpoint reaches it.
func TestManifestsDoNotWaitForTheEndpoint(t *testing.T) {
	w := newFakeWorld()
	w.lags = true
	spec := demoSpec()
	spec.Spec.Manifests = []cluster.Manifest{{Name: "ccm", Source: cluster.Source{Ref: "ccm", SHA256: "sum"}}}
	env := run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	if err := env.GetWorkflowError(); err != nil || w.objects["applied"] != "ccm" {
		t.Errorf("applied %q: %v", w.objects["applied"], err)
	}
}

// failsOnceAllExist makes a call fail when all machines of demoSpec exist.
func (w *fakeWorld) failsOnceAllExist(op string) func(string, int) (error, error) {
	return func(o string, _ int) (error, error) {
		switch {
		case o != op:
			return nil, nil
		case len(w.machines) < 5:
			return fault.New(fault.NotYet, op, "wait for the workers"), nil
		}
		return fault.New(fault.Invalid, op, "no"), nil
	}
}

// If the control plane fails while workers boot, they are deleted, too.
func TestRollbackWhileWorkersBoot(t *testing.T) {
	for _, op := range []string{"bootstrap", "ready"} {
		w := newFakeWorld()
		w.inject, w.mute = w.failsOnceAllExist(op), true
		env := provisionDemo(t, w, nil)
		if err := env.GetWorkflowError(); runbook.KindOf(err) != fault.Invalid {
			t.Errorf("%s: %v", op, err)
		}
		if len(w.machines)+len(w.resources)+len(w.images) != 0 || w.record.Phase != cluster.PhaseDeleted {
			t.Errorf("%s: phase %s, left: %v %v %v", op, w.record.Phase, w.machines, w.resources, w.images)
		}
		for what, n := range w.creates {
			if n != 1 {
				t.Errorf("%s: %s was created %d times", op, what, n)
			}
		}
	}
}

// A second run bootstraps the machine that the first has recorded, after all others have said that they run no
// etcd.
func TestRecordedBootstrapMachine(t *testing.T) {
	w := newFakeWorld()
	w.inject = func(o string, _ int) (error, error) {
		if o == "bootstrap" {
			return fault.New(fault.Invalid, o, "no"), nil
		}
		return nil, nil
	}
	spec := demoSpec()
	spec.Spec.OnFailure = cluster.OnFailureKeep
	run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	var planes []cloud.Machine
	for _, m := range w.machines {
		if m.Role == cluster.RoleControlPlane {
			planes = append(planes, m)
		}
	}
	for _, chosen := range planes {
		asked := map[string]bool{}
		w.change(func() {
			w.record.Phase, w.record.Ref.UID = cluster.PhaseFailed, "earlier" // the test environment gives every run the same id
			w.record.BootstrapMachine = chosen.Ref.ID
			delete(w.objects, "etcd")
			w.deaf = func(address string) bool {
				late := address == planes[0].Public && w.calls["probe"]%10 != 0
				asked[address] = asked[address] || !late
				return late
			}
			w.inject = func(o string, _ int) (error, error) {
				if o == "bootstrap" && len(asked) < len(planes) {
					t.Errorf("bootstrapped when only %v had answered", asked)
				}
				return nil, nil
			}
		})
		env := run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
		if err := env.GetWorkflowError(); err != nil {
			t.Fatal(err)
		}
		if w.objects["etcd"] != chosen.Public {
			t.Errorf("bootstrapped %s, recorded was %s", w.objects["etcd"], chosen.Public)
		}
	}
}

// A worker that the cloud cannot start is replaced. If its replacement fails, too, the run ends.
func TestFirstWorkerThatFails(t *testing.T) {
	for _, all := range []bool{false, true} {
		w := newFakeWorld()
		first := ""
		w.broken = func(m cloud.Machine) bool {
			if first == "" && m.Role == cluster.RoleWorker {
				first = m.Ref.ID
			}
			return m.Ref.ID == first || all && m.Role == cluster.RoleWorker
		}
		w.inject = func(op string, _ int) (error, error) {
			if all && op == "bootstrap" { // a cluster that serves is not rolled back
				return fault.New(fault.NotYet, op, "wait for the workers"), nil
			}
			return nil, nil
		}
		env := provisionDemo(t, w, nil)
		if err := env.GetWorkflowError(); (err != nil) != all {
			t.Errorf("all workers fail %t: %v", all, err)
		}
		if want := map[bool]int{false: 5, true: 0}[all]; len(w.machines) != want {
			t.Errorf("all workers fail %t: %d machines are left", all, len(w.machines))
		}
		if !all && w.calls["create machine"] != 6 {
			t.Errorf("%d creates", w.calls["create machine"])
		}
	}
}

// apiFrom makes WatchGroup see machines that run, and their nodes as soon as the Kubernetes API answers.
func apiFrom(w *fakeWorld, answers *bool) {
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).After(30 * time.Second).Return(
			func(_ context.Context, in watch.WatchGroupInput) (watch.WatchGroupResult, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				out := watch.WatchGroupResult{Members: slices.Clone(in.Known), Answered: *answers}
				if !*answers {
					out.Unseen = "no answer"
				}
				for i := range out.Members {
					out.Members[i].NodeReady = *answers
				}
				return out, nil
			})
	}
}

// Machines that boot long before the Kubernetes API exists are neither failed nor replaced, nor are those that
// are asked for meanwhile.
func TestGroupWaitsForTheFirstAPI(t *testing.T) {
	w := newFakeWorld()
	answers := false
	apiFrom(w, &answers)
	in := scalable(2, 0, 5)
	in.BeforeAPI = true
	runGroup(t, w, in, map[time.Duration]act{
		10 * time.Minute: more("a", 1),
		55 * time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberBooting: 3})
			w.change(func() { answers = true })
		},
		57 * time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3})
		},
		time.Hour: end(demoRef),
	})
	if w.calls["create machine"] != 3 || w.calls["probe"] != 0 || len(w.machines) != 0 {
		t.Errorf("%d creates, %d calls of machine APIs, left %v", w.calls["create machine"], w.calls["probe"], w.machines)
	}
}

// Without a Kubernetes API the first machines fail in the end, so that nothing watches them for ever.
func TestFirstAPINeverAnswers(t *testing.T) {
	w := newFakeWorld()
	apiFrom(w, new(bool))
	in := groupInput(2)
	in.BeforeAPI = true
	runGroup(t, w, in, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberBooting: 2})
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberFailed: 2})
		},
		3 * time.Hour: end(demoRef),
	})
}
