package workflows

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The workflows of the groups end with the test environment of the provisioning, as after a loss of the
// Temporal database. The deletion finds all resources by their tags.
func TestDeleteWithoutGroupsEmptiesTheAccount(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	env := run(t, w, cluster.LifecycleID("demo"), lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"}, nil)
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if len(w.machines)+len(w.resources)+len(w.images) != 0 {
		t.Errorf("left: %v %v %v", w.machines, w.resources, w.images)
	}
	if w.record.Phase != cluster.PhaseDeleted {
		t.Errorf("record phase %s", w.record.Phase)
	}
	var out api.DeleteResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	if out.Machines != 5 || out.Resources != 5 {
		t.Errorf("result: %+v", out)
	}

	again := run(t, w, cluster.LifecycleID("demo"), lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"}, nil)
	if err := again.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.Message, "is already deleted") {
		t.Errorf("second deletion: %+v", out)
	}
}

// For a cluster that never became ready, or a group whose workflow does not run, creates may still take
// effect. One empty list is then no proof.
func TestDeleteProvesAbsenceTwice(t *testing.T) {
	for name, change := range map[string]func(*cluster.Record){
		"half made":      func(r *cluster.Record) { r.Phase, r.GroupWorkflows = cluster.PhaseFailed, nil },
		"without groups": func(*cluster.Record) {},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			provisionDemo(t, w, nil)
			w.change(func() { change(&w.record) })
			env := run(t, w, cluster.LifecycleID("demo"), lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"}, nil)
			if err := env.GetWorkflowError(); err != nil {
				t.Fatal(err)
			}
			if took := stepTime(t, env, "confirm that nothing remains"); took < 90*time.Second {
				t.Errorf("the proof took %s, less than settle and window", took)
			}
		})
	}
}

// Groups that have reported their end have no creates in progress. A resource that appears afterwards is
// deleted, and then one empty list is enough.
func TestDeleteAfterTheEndOfAllGroupsProvesAbsenceOnce(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	late := false
	w.change(func() {
		w.inject = func(op string, _ int) (error, error) {
			if op == "list resources" && len(w.machines)+len(w.resources) == 0 && !late {
				late, w.resources = true, []cloud.Resource{{Kind: "volume", Key: "late", Name: "late", ID: "id-late"}}
			}
			return nil, nil
		}
	})
	ref := w.record.Ref
	var mu sync.Mutex // groups are told at the same time
	ended := map[string]bool{}
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.LifecycleID("demo"), func(env *testsuite.TestWorkflowEnvironment) {
			env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalEnd, mock.Anything).Return(
				func(_, id, _, _ string, _ any) error {
					mu.Lock()
					defer mu.Unlock()
					if ended[id] {
						return &temporal.UnknownExternalWorkflowExecutionError{}
					}
					ended[id] = true
					report := api.GroupReport{Cluster: ref, Group: runbook.GroupOf(id), Full: true, Ended: true}
					env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, report) }, 0)
					return nil
				})
		})
		env.ExecuteWorkflow(lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"})
		return env
	})
	if err := env.GetWorkflowError(); err != nil || !late || len(w.resources) > 0 {
		t.Fatalf("%v, late %v, left %v", err, late, w.resources)
	}
	if took := stepTime(t, env, "confirm that nothing remains"); took > 30*time.Second {
		t.Errorf("the proof took %s", took)
	}
}

// A report that arrives before the record is read is not that of another cluster's group, for which nothing would wait.
func TestDeleteWaitsForAGroupThatReportedEarly(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	ref := w.record.Ref
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.LifecycleID("demo"), func(env *testsuite.TestWorkflowEnvironment) {
			env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, api.SignalEnd, mock.Anything).Return(
				func(_, id, _, _ string, _ any) error {
					report := api.GroupReport{Cluster: ref, Group: runbook.GroupOf(id), Full: true, Ended: true, Removed: 10}
					if report.Group == "worker" {
						env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, report) }, time.Minute)
						return nil
					}
					return &temporal.UnknownExternalWorkflowExecutionError{}
				})
		})
		env.RegisterDelayedCallback(func() { env.SignalWorkflow(api.SignalReport, api.GroupReport{Cluster: ref, Group: "worker"}) }, 0)
		env.ExecuteWorkflow(lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"})
		return env
	})
	var out api.DeleteResult
	if err := env.GetWorkflowResult(&out); err != nil || out.Machines != 15 {
		t.Errorf("%d machines, want the ten of the group's last report and the five that were left: %v", out.Machines, err)
	}
}

// stepTime is how long a step of a finished run took.
func stepTime(t *testing.T, env *testsuite.TestWorkflowEnvironment, step string) time.Duration {
	t.Helper()
	v, err := env.QueryWorkflow(api.QueryProgress)
	if err != nil {
		t.Fatal(err)
	}
	var p api.Progress
	if err := v.Get(&p); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(p.Steps, func(s api.StepStatus) bool { return s.Name == step })
	if i < 0 {
		t.Fatalf("no step %q", step)
	}
	return p.Steps[i].Ended.Sub(p.Steps[i].Started)
}

// If the remaining resources cannot be listed, the record and its secrets stay, after a deletion and after
// the rollback of a creation.
func TestRecordStaysWhileResourcesCannotBeListed(t *testing.T) {
	for name, ends := range map[string]func(*fakeWorld, func()) error{
		"deletion": func(w *fakeWorld, blind func()) error {
			provisionDemo(t, w, nil)
			w.change(blind)
			return run(t, w, cluster.LifecycleID("demo"), lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"}, nil).GetWorkflowError()
		},
		"rollback": func(w *fakeWorld, blind func()) error {
			w.change(blind)
			return provisionDemo(t, w, nil).GetWorkflowError()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			err := ends(w, func() {
				w.inject = func(op string, _ int) (error, error) {
					if op == "bootstrap" || op == "list resources" && w.calls["bootstrap"] > 0 && len(w.machines)+len(w.resources) == 0 {
						return fault.New(fault.Invalid, op, "not in this region"), nil
					}
					return nil, nil
				}
			})
			if err == nil || w.record.Phase != cluster.PhaseDeleting || len(w.machines)+len(w.resources) > 0 {
				t.Errorf("phase %s, left %v %v, %v", w.record.Phase, w.machines, w.resources, err)
			}
		})
	}
}

func TestDeleteOfAnUnknownCluster(t *testing.T) {
	w := newFakeWorld()
	env := run(t, w, cluster.LifecycleID("nobody"), lifecycle.DeleteCluster, api.DeleteInput{Name: "nobody"}, nil)
	if err := env.GetWorkflowError(); runbook.KindOf(err) != fault.NotFound || !strings.Contains(err.Error(), `no record of a cluster "nobody"`) {
		t.Errorf("error: %v", err)
	}
}

// Credentials that become invalid block the workflow and do not end it.
func TestRefusedCredentialsBlockUntilResume(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	revoked := true
	w.change(func() {
		w.inject = func(op string, _ int) (error, error) {
			if op == "delete machine" && revoked {
				revoked = false
				return fault.New(fault.Unauthorized, op, "token revoked"), nil
			}
			return nil, nil
		}
	})
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.LifecycleID("demo"))
		env.RegisterDelayedCallback(func() {
			v, err := env.QueryWorkflow(api.QueryProgress)
			if err != nil {
				t.Error(err)
				return
			}
			var p api.Progress
			if err := v.Get(&p); err != nil || !strings.Contains(p.Blocked, "token revoked") || !strings.Contains(p.Blocked, api.SignalResume) {
				t.Errorf("blocked: %q, %v", p.Blocked, err)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		}, time.Hour)
		env.ExecuteWorkflow(lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"})
		return env
	})
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if len(w.machines) != 0 {
		t.Errorf("left: %v", w.machines)
	}
}

// Commands print the remaining resources as soon as the progress has them, so it has none that the run goes on to delete.
func TestOnlyAFailureNamesRemainingResources(t *testing.T) {
	for appears, fails := range map[int]bool{2: false, 1000: true} {
		w := newFakeWorld()
		provisionDemo(t, w, nil)
		w.change(func() {
			w.inject = func(op string, _ int) (error, error) {
				if op == "list resources" && len(w.machines)+len(w.resources) == 0 && appears > 0 {
					appears--
					w.resources = []cloud.Resource{{Kind: "volume", Key: "late", Name: "late", ID: "id-late"}}
				}
				return nil, nil
			}
		})
		remaining := func(env *testsuite.TestWorkflowEnvironment) []string {
			var p api.Progress
			if v, err := env.QueryWorkflow(api.QueryProgress); err != nil || v.Get(&p) != nil {
				t.Errorf("no progress: %v", err)
			}
			return p.Remaining
		}
		var early []string
		env := run(t, w, cluster.LifecycleID("demo"), lifecycle.DeleteCluster, api.DeleteInput{Name: "demo"}, func(env *testsuite.TestWorkflowEnvironment) {
			var look func()
			look = func() {
				if !env.IsWorkflowCompleted() {
					early = append(early, remaining(env)...)
					env.RegisterDelayedCallback(look, 3*time.Second)
				}
			}
			env.RegisterDelayedCallback(look, time.Second)
		})
		if err, left := env.GetWorkflowError(), remaining(env); len(early) > 0 || (err != nil) != fails || (len(left) > 0) != fails {
			t.Errorf("named %v during the run and %v after it, which ended with %v", early, left, err)
		}
	}
}
