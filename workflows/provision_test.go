package workflows_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

var (
	smallCluster = rig.Spec(1, "min: 1, max: 5, count: 1")
	keptCluster  = rig.Spec(1, "min: 1, max: 5, count: 1", "onFailure: keep")
)

// label names a call by its activity and its kind of workflow, and a create also by what it creates.
func label(c rig.Call) string {
	switch in := c.In.(type) {
	case cloudact.EnsureResourceInput:
		if in.Create {
			return strings.TrimSpace("create " + in.Step.Kind + " " + in.Owner.Group)
		}
	case cloudact.EnsureMachineInput:
		if in.Create {
			return "create machine " + in.Machine.Owner.Group
		}
	case cloudact.EnsureImageInput:
		if in.Create {
			return "create image"
		}
	}
	if strings.Contains(c.WorkflowID, "/group/") {
		return c.Name + " of a group"
	}
	return c.Name
}

// nothing is an activity that succeeds without an effect.
func nothing(rig.Call) (any, error) { return nil, nil }

// wantCluster wants a phase in the record, and so many machines.
func wantCluster(r *rig.Rig, phase cluster.Phase, machines int) {
	r.T.Helper()
	if got := r.Record().Phase; got != phase || len(r.World.Machines()) != machines {
		r.T.Errorf("the cluster is %s with %d machines, want %s with %d", got, len(r.World.Machines()), phase, machines)
	}
}

// wantNothingLeft wants that no resource, schedule or group of the cluster remains.
func wantNothingLeft(r *rig.Rig) {
	r.T.Helper()
	wantCluster(r, cluster.PhaseDeleted, 0)
	r.Await("the groups have ended", func() bool { return !r.Runs(rig.Planes) && !r.Runs(rig.Workers) })
	if left := r.World.Resources(); len(left) > 0 || isScheduled(r, cluster.SweepID("demo")) {
		r.T.Errorf("left: %v; sweeps: %t", left, isScheduled(r, cluster.SweepID("demo")))
	}
}

func isScheduled(r *rig.Rig, id string) bool {
	_, err := r.Client.ScheduleClient().GetHandle(r.T.Context(), id).Describe(r.T.Context())
	return err == nil
}

// The first create of every resource has no answer, with or without an effect. In the end each exists once, and another run changes nothing.
func TestProvisionCreatesEverythingOnce(t *testing.T) {
	var all []string
	for _, lost := range []string{"nothing", "answers", "requests"} {
		rig.Test(t, func(r *rig.Rig) {
			var sent sync.Map
			r.On("", func(c rig.Call) (any, error) {
				if _, again := sent.LoadOrStore(label(c), true); again || lost == "nothing" || !strings.HasPrefix(label(c), "create ") {
					return c.Run()
				}
				if lost == "answers" {
					_, _ = c.Run()
				}
				return nil, fault.New(fault.Ambiguous, c.Name, "no answer")
			})
			var out api.ProvisionResult
			r.Must(r.Wait(r.Provision(smallCluster), &out))
			if rec := r.Record(); out.Nodes != 2 || out.Endpoint != rec.Endpoint || len(rec.ControlPlanes) != 1 || rec.BootstrapMachine == "" {
				t.Errorf("result: %+v; record: %+v", out, rec)
			}
			r.Must(r.Wait(r.Provision(smallCluster), &out))
			wantError(r, r.Wait(r.Provision(keptCluster), nil), fault.Conflict, "")
			wantCluster(r, cluster.PhaseReady, 2)
			got := slices.Sorted(slices.Values(r.World.Resources()))
			if all == nil {
				all = slices.Compact(slices.Clone(got))
			}
			if !out.Unchanged || !slices.Equal(got, all) || len(r.Events(world.Created)) != 2 || len(r.Calls("BootstrapEtcd")) != 1 {
				t.Errorf("%s lost: %+v; created %v and %v, want %v", lost, out, r.Events(world.Created), got, all)
			}
		})
	}
}

func TestWrongIDDoesNothing(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		holder := r.Provision(smallCluster)
		err := r.Wait(r.Start("something-else", api.TypeProvisionCluster, api.ProvisionInput{Cluster: r.Publish(smallCluster)}), nil)
		wantError(r, err, fault.Invalid, "--workflow-id cluster/demo/lifecycle --fail-existing")
		wantError(r, err, fault.Invalid, "run "+holder.GetRunID()+" (ProvisionCluster) holds that lock")
		for _, c := range r.Calls() {
			if c.WorkflowID == "something-else" && c.Name != "FindHolder" {
				t.Errorf("it has called %s", c.Name)
			}
		}
	})
}

// If the spec says rollback, no resource remains after a failure in any phase, and the result is the first error.
func TestRollbackLeavesNothing(t *testing.T) {
	for _, at := range []string{
		"create image", "create network", "create load-balancer", "create server-group cp", "create machine cp", "create machine worker",
		"SyncEndpoint", "WaitMachineAPI", "BootstrapEtcd", "WaitKubernetesAPI",
	} {
		t.Run(at, func(t *testing.T) {
			rig.Test(t, func(r *rig.Rig) {
				r.On("BootstrapEtcd", nothing) // a cluster that serves is not rolled back
				r.On("", func(c rig.Call) (any, error) {
					if label(c) == at {
						return nil, fault.New(fault.Quota, at, "limit reached")
					}
					return c.Run()
				})
				wantError(r, r.Wait(r.Provision(smallCluster), nil), fault.Quota, "limit reached")
				if wantNothingLeft(r); len(r.Progress().Remaining) > 0 {
					t.Errorf("remaining: %v", r.Progress().Remaining)
				}
			})
		})
	}
	t.Run("the cloud starts no worker node", func(t *testing.T) {
		rig.Test(t, func(r *rig.Rig) {
			r.On("BootstrapEtcd", nothing)
			r.World.RefuseLate(world.Refusals{Of: "-worker-", Count: 99, Why: cloud.Refusal{Kind: fault.Internal, Message: "the launch broke off"}})
			wantError(r, r.Wait(r.Provision(smallCluster), nil), fault.Internal, "the launch broke off")
			wantNothingLeft(r)
		})
	})
}

// points are the steps that a creation runs, and its first calls with each label.
type points struct {
	mu     sync.Mutex
	passed []string
	// distinct has one for each call that has passed new ones.
	distinct []string
}

// provision cancels a creation at a point.
func (p *points) provision(r *rig.Rig, at string) error {
	r.On("", func(c rig.Call) (any, error) {
		if c.Name == "MonitorGroups" || !r.Runs(rig.Lock) {
			return c.Run()
		}
		now := []string{label(c)}
		for _, step := range r.Progress().Steps {
			if step.State == api.StepDoing {
				now = append(now, step.Name)
			}
		}
		p.mu.Lock()
		if now = slices.DeleteFunc(now, func(point string) bool { return slices.Contains(p.passed, point) }); len(now) > 0 {
			p.passed, p.distinct = append(p.passed, now...), append(p.distinct, now[0])
		}
		p.mu.Unlock()
		if slices.Contains(now, at) {
			_ = r.Client.CancelWorkflow(r.T.Context(), rig.Lock, "") // the result of the run tells
			c.Sleep(time.Millisecond)
		}
		return c.Run()
	})
	defer r.On("", nil)
	return r.Wait(r.Provision(smallCluster), nil)
}

// TestCancelAtEachStep cancels a creation in each of its steps, at each create, and at the first call of each other activity. Before the
// bootstrap nothing is left. Once the API has served, all stays.
func TestCancelAtEachStep(t *testing.T) {
	var whole points
	rig.Test(t, func(r *rig.Rig) {
		r.Must(whole.provision(r, ""))
		for _, step := range r.Progress().Steps {
			if !slices.Contains(whole.passed, step.Name) {
				t.Errorf("the step %q was never seen running", step.Name)
			}
		}
	})
	for _, at := range slices.DeleteFunc(whole.distinct, func(point string) bool { return point == "PublishNotices" }) { // it is ready by then
		t.Run(at, func(t *testing.T) {
			rig.Test(t, func(r *rig.Rig) {
				var p points
				if err := p.provision(r, at); !temporal.IsCanceledError(err) {
					t.Errorf("the run ended with %v after %q", err, p.passed)
				}
				// A bootstrap that is under way may take effect after the run has asked the API.
				if served := len(r.Calls("WaitGates")) > 0; served || len(r.Calls("BootstrapEtcd")) > 0 && r.Record().Phase != cluster.PhaseDeleted {
					wantCluster(r, cluster.PhaseFailed, 2)
				} else {
					wantNothingLeft(r)
				}
			})
		})
	}
}

// A failed creation that keeps its resources names them, and takes no failed list for an empty one.
func TestKeepNamesWhatRemains(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.On("BootstrapEtcd", rig.Fails(fault.Invalid, "no disk"))
		fails := func(text string) {
			t.Helper()
			err := r.Wait(r.Provision(keptCluster), nil)
			if wantError(r, err, fault.Invalid, text); runbook.RemedyOf(err).Subcommand() != "apply" {
				t.Errorf("the first remedy is %q", runbook.RemedyOf(err))
			}
			wantCluster(r, cluster.PhaseFailed, 2)
		}
		fails("no disk")
		if named := r.Progress().Remaining; len(named) != 2+len(r.World.Resources()) {
			t.Errorf("it names %v; the cloud has two machines and %v", named, r.World.Resources())
		}
		r.On("ListOwned", rig.Fails(fault.Invalid, "not in this region"))
		fails("not known which resources remain")
	})
}

// A second run continues with what a failed one has kept, and adopts the machines of groups that do not run. It bootstraps the machine
// that the first has recorded, after all others have said that they run no etcd.
func TestProvisionContinuesAfterKeep(t *testing.T) {
	for chosen := range 3 {
		rig.Test(t, func(r *rig.Rig) {
			file := rig.Spec(3, "", "onFailure: keep")
			r.On("BootstrapEtcd", rig.Fails(fault.Invalid, "no disk"))
			wantError(r, r.Wait(r.Provision(file), nil), fault.Invalid, "no disk")
			terminate(r, rig.Planes)
			planes, resources := r.World.Machines(), r.World.Resources()
			r.ChangeRecord(func(rec *cluster.Record) { rec.BootstrapMachine = planes[chosen].ID })
			r.On("BootstrapEtcd", nil)
			r.On("WaitMachineAPI", func(c rig.Call) (any, error) { return late(time.Duration(c.N) * booting)(c) })
			r.Create(file)
			wantCluster(r, cluster.PhaseReady, 3)
			second := rig.Inputs[etcdact.BootstrapEtcdInput](r, "BootstrapEtcd")[1]
			if second.Node.MachineID != planes[chosen].ID || len(second.Peers) != 2 || !slices.Equal(r.World.Resources(), resources) {
				t.Errorf("it has bootstrapped %+v, want %s; resources %v, before %v", second, planes[chosen].Name, r.World.Resources(), resources)
			}
		})
	}
}

// A second run cannot know what the cluster has done since the first, so its failure deletes nothing.
func TestSecondRunDeletesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		before, after cluster.Phase
		fails, remedy string
	}{
		"it cannot open the account":                 {cluster.PhaseCreating, cluster.PhaseFailed, "ResolveCloud", "apply"},
		"a later step fails":                         {cluster.PhaseCreating, cluster.PhaseFailed, "SyncEndpoint", "apply"},
		"the groups of a ready cluster do not start": {cluster.PhaseReady, cluster.PhaseReady, "ResolveCloud", ""},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Test(t, func(r *rig.Rig) {
				r.Create(smallCluster)
				terminate(r, rig.Planes, rig.Workers)
				r.ChangeRecord(func(rec *cluster.Record) { rec.Phase = c.before })
				blockKubernetes(r, fault.Unavailable)
				r.On(c.fails, rig.Fails(fault.Invalid, "withdrawn"))
				err := r.Wait(r.Provision(smallCluster), nil)
				if wantError(r, err, fault.Invalid, "withdrawn"); runbook.RemedyOf(err).Subcommand() != c.remedy {
					t.Errorf("the remedy is %q", runbook.RemedyOf(err))
				}
				wantCluster(r, c.after, 2)
			})
		})
	}
}

// The record may say ready although the run does not know it: the answer was lost, or a cancellation came first.
func TestFailedCreationAsksTheRecord(t *testing.T) {
	for _, file := range []string{smallCluster, keptCluster} {
		rig.Test(t, func(r *rig.Rig) {
			r.On("BootstrapEtcd", func(c rig.Call) (any, error) {
				r.ChangeRecord(func(rec *cluster.Record) { rec.Phase = cluster.PhaseReady })
				return nil, fault.New(fault.Invalid, c.Name, "refused")
			})
			err := r.Wait(r.Provision(file), nil)
			if wantError(r, err, fault.Invalid, "the cluster is ready, so nothing was deleted"); runbook.RemedyOf(err) != "" {
				t.Errorf("the remedy for a ready cluster is %s", runbook.RemedyOf(err))
			}
			wantCluster(r, cluster.PhaseReady, 2)
		})
	}
}

// Only the source that has started a creation owns the cluster. What people write into the input is only shown.
func TestApplyKnowsTheOwner(t *testing.T) {
	for _, owner := range []string{"fleet", ""} {
		rig.Test(t, func(r *rig.Rig) {
			apply := func(source string, byHand bool) error {
				in := api.ApplyInput{Cluster: r.Publish(smallCluster), Origin: &api.SpecOrigin{Source: source}}
				if byHand {
					return r.Wait(r.Start(rig.Lock, api.TypeApplyCluster, in), nil)
				}
				return r.Wait(r.StartChild(cluster.GitSourceID(source), rig.Lock, api.TypeApplyCluster, in), nil)
			}
			if r.Must(apply("fleet", owner == "")); r.Record().Owner.Source != owner {
				t.Errorf("the owner is %+v, want %q", r.Record().Owner, owner)
			}
			wantError(r, apply("other", false), fault.Conflict, `cluster "demo" does not belong to source other`)
		})
	}
}
