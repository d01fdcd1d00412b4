package workflows

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// lostCreate delays the answer to the first create by an hour, as if no worker had run. The
// machine exists all that time. The odd seconds keep the answer from racing with a periodic inspection.
func lostCreate(w *fakeWorld, env *testsuite.TestWorkflowEnvironment) {
	ensure := func(ctx context.Context, in cloudact.EnsureMachineInput) (cloudact.EnsureMachineResult, error) {
		var out cloudact.EnsureMachineResult
		var err error
		out.MachineResult, err = fakeProvider{w}.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: in.Machine, Create: in.Create})
		return out, attempt.ApplicationError(err)
	}
	env.OnActivity("EnsureMachine", mock.Anything, mock.Anything).Once().After(time.Hour + 7*time.Second).Return(
		func(ctx context.Context, in cloudact.EnsureMachineInput) (cloudact.EnsureMachineResult, error) {
			if _, err := ensure(ctx, in); err != nil {
				return cloudact.EnsureMachineResult{}, err
			}
			return cloudact.EnsureMachineResult{}, attempt.ApplicationError(fault.New(fault.Ambiguous, "create", "no answer in time"))
		})
	env.OnActivity("EnsureMachine", mock.Anything, mock.Anything).Return(ensure)
}

// The answer to a create arrives long after the machine's deadline. The group reads the
// machine before it decides: the node is ready, so it stays.
func TestNodeOfALostCreateStays(t *testing.T) {
	w := newFakeWorld()
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) { lostCreate(w, env) }
	in := scalable(0, 0, 5)
	in.Spread = false
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		2*time.Hour + 10*time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			deleted := w.calls["delete machine"]
			if m := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}).Members[0]; deleted != 0 ||
				m.Instance != api.PlaceholderInstance("demo", "worker", "a", 0) {
				t.Errorf("%d machines were deleted, %+v", deleted, m)
			}
		},
		4 * time.Hour: end(demoRef),
	})
}

// A machine that is removed before its node has been seen is drained, because the node may
// have joined since. A request with force skips the drain.
func TestUnseenNodeIsDrained(t *testing.T) {
	for name, force := range map[string]bool{"drained": false, "forced": true} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.silent = func(cloud.Machine) bool { return true }
			w.mocks = slowWatch(w)
			runGroup(t, w, scalable(0, 0, 5), map[time.Duration]act{
				1 * time.Hour: more("a", 1),
				1*time.Hour + 2*time.Minute: sends(api.SignalDeleteNodes, api.ScaleRequest{
					Nodes: []string{api.PlaceholderInstance("demo", "worker", "a", 0)}, Origin: api.OriginAutoscaler, Force: force,
				}),
				2 * time.Hour: end(demoRef),
			})
			if len(w.drained) == 0 != force || len(w.cordoned) != 1 {
				t.Errorf("cordoned %v, drained %v", w.cordoned, w.drained)
			}
		})
	}
}

// Time without a worker does not count towards the timeouts of provisioning.
func TestAbsenceDoesNotFailANewGroup(t *testing.T) {
	w := newFakeWorld()
	calls := 0
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		watch := func(_ context.Context, in watch.WatchGroupInput) (watch.WatchGroupResult, error) {
			calls++
			out := watch.WatchGroupResult{Members: slices.Clone(in.Known)}
			for i := range out.Members {
				out.Members[i].State, out.Members[i].NodeReady = cloud.MachineRunning, calls > 5
			}
			if calls <= 5 {
				out.Unseen = "the Kubernetes API does not answer yet"
			}
			return out, nil
		}
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).Once().After(3 * time.Hour).Return(watch)
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).After(30 * time.Second).Return(watch)
	}
	runGroup(t, w, groupInput(2), map[time.Duration]act{
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2}); s.Failure != nil {
				t.Errorf("failure: %+v", s.Failure)
			}
		},
		5 * time.Hour: end(demoRef),
	})
}

// A change of the machine config alone updates the template of an empty group.
func TestTemplateIsFetchedAgain(t *testing.T) {
	w := newFakeWorld()
	taint := "old"
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("GetNodeTemplate", mock.Anything, mock.Anything).Return(
			func(context.Context, cloudact.GetNodeTemplateInput) (cluster.NodeTemplate, error) {
				return cluster.NodeTemplate{Taints: []cluster.Taint{{Key: taint}}}, nil
			})
	}
	in := scalable(0, 0, 5)
	in.Zone = "rma1"
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			taint = "new"
			env.SignalWorkflow(api.SignalConfigure, api.ConfigureRequest{RequestID: "c", Input: in})
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); s.Template == nil || s.Template.Taints[0].Key != "new" {
				t.Errorf("template: %+v", s.Template)
			}
		},
		3 * time.Hour: end(demoRef),
	})
}

// A failed member that resume retries has a new placeholder id and keeps the old one as an
// alias.
func TestRetriedMemberHasANewID(t *testing.T) {
	w := newFakeWorld()
	full := true
	w.inject = func(op string, _ int) (error, error) {
		if op == "create machine" && full {
			return fault.New(fault.Quota, op, "quota of servers reached"), nil
		}
		return nil, nil
	}
	runGroup(t, w, scalable(0, 0, 5), map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { full = false })
			env.SignalWorkflow(api.SignalResume, api.ScaleRequest{RequestID: "again"})
		},
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			m := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}).Members[0]
			if m.Instance != api.PlaceholderInstance("demo", "worker", "again", 0) ||
				!slices.Contains(m.Aliases, api.PlaceholderInstance("demo", "worker", "a", 0)) {
				t.Errorf("place: %+v", m)
			}
		},
		4 * time.Hour: end(demoRef),
	})
}

// Only a comparison finds the node not ready, as in the first seconds after an outage of the datastore.
func TestNodeThatIsNotReadyForAMoment(t *testing.T) {
	w := newFakeWorld()
	lists := -1
	w.silent = func(cloud.Machine) bool {
		now := w.calls["nodes"] == lists
		if now {
			lists = -1
		}
		return now
	}
	in := scalable(1, 0, 5)
	in.CloudContext.Timing.Reconcile = 2 * time.Hour
	ready := func(want bool) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			if m := status(t, env).Members[0]; m.Ready() != want {
				t.Errorf("want ready: %t, got %+v", want, m)
			}
		}
	}
	runGroup(t, w, in, map[time.Duration]act{
		time.Hour:         func(*testsuite.TestWorkflowEnvironment) { w.change(func() { lists = w.calls["nodes"] + 1 }) },
		125 * time.Minute: ready(false),
		3 * time.Hour:     ready(true),
		4 * time.Hour:     end(demoRef),
	})
}

// A node that stops being ready no longer counts as ready until it is ready again. Its
// machine is not replaced.
func TestNodeThatIsNotReady(t *testing.T) {
	w := newFakeWorld()
	down := false
	w.silent = func(m cloud.Machine) bool { return down && m.Ref.Cloud == w.machines[0].Ref.Cloud }
	in := scalable(2, 0, 5)
	in.CloudContext.Timing.Reconcile = 0
	ready := func(env *testsuite.TestWorkflowEnvironment, want int) {
		n := 0
		for _, m := range expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2}).Members {
			if m.Ready() {
				n++
			}
			if m.Ready() == (m.Note == "the node is not Ready") {
				t.Errorf("%+v", m)
			}
		}
		if n != want {
			t.Errorf("%d nodes count as ready, want %d", n, want)
		}
	}
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { down = true }) },
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			ready(env, 1)
			w.change(func() { down = false })
		},
		7 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) { ready(env, 2) },
		8 * time.Hour: end(demoRef),
	})
}

// The status distinguishes a stopped machine from a node that is not ready, until the
// machine runs again.
func TestStoppedMachine(t *testing.T) {
	w := newFakeWorld()
	see := func(want cloud.MachineState, ready bool) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			if m := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}).Members[0]; m.CloudState != want || m.Ready() != ready {
				t.Errorf("%+v, want %s", m, want)
			}
		}
	}
	turn := func(to cloud.MachineState) act {
		return func(*testsuite.TestWorkflowEnvironment) { w.change(func() { w.machines[0].State = to }) }
	}
	runGroup(t, w, scalable(1, 0, 5), map[time.Duration]act{
		1 * time.Hour: turn(cloud.MachineStopped),
		2 * time.Hour: see(cloud.MachineStopped, false),
		3 * time.Hour: turn(cloud.MachineRunning),
		4 * time.Hour: see(cloud.MachineRunning, true),
		5 * time.Hour: end(demoRef),
	})
}

// The cloud's lists may not contain a new machine yet. It is not replaced.
func TestYoungMachineIsNotMissing(t *testing.T) {
	w := newFakeWorld()
	calls := 0
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).After(10 * time.Second).Return(
			func(_ context.Context, in watch.WatchGroupInput) (watch.WatchGroupResult, error) {
				calls++
				out := watch.WatchGroupResult{Members: slices.Clone(in.Known)}
				for i := range out.Members {
					if calls == 1 {
						out.Missing = append(out.Missing, out.Members[i].ID)
						continue
					}
					out.Members[i].State, out.Members[i].NodeReady = cloud.MachineRunning, true
				}
				return out, nil
			})
	}
	runGroup(t, w, scalable(0, 0, 5), map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}); w.calls["create machine"] != 1 {
				t.Errorf("%d machines were made", w.calls["create machine"])
			}
		},
		3 * time.Hour: end(demoRef),
	})
}

// A machine does not fail for time in which no worker watched it, because its node may need
// a worker to join.
func TestUnwatchedMachineStays(t *testing.T) {
	w := newFakeWorld()
	calls := 0
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		watch := func(_ context.Context, in watch.WatchGroupInput) (watch.WatchGroupResult, error) {
			calls++
			out := watch.WatchGroupResult{Members: slices.Clone(in.Known)}
			for i := range out.Members {
				out.Members[i].State, out.Members[i].NodeReady = cloud.MachineRunning, calls > 3
			}
			return out, nil
		}
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).Once().After(3 * time.Hour).Return(watch)
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).After(20 * time.Second).Return(watch)
	}
	runGroup(t, w, scalable(0, 0, 5), map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}); w.calls["delete machine"] > 0 {
				t.Errorf("%d machines were deleted", w.calls["delete machine"])
			}
		},
		6 * time.Hour: end(demoRef),
	})
}

// If the Kubernetes API does not answer or refuses access, its nodes count as ready. The
// status says since when they cannot be read, and the group compares its machines with the
// cloud.
func TestUnreachableAPIKeepsNodesReady(t *testing.T) {
	for name, turn := range map[string]func(*fakeWorld, bool){
		"no answer": func(w *fakeWorld, off bool) { w.mute = off },
		"refused":   func(w *fakeWorld, off bool) { w.refuses = off },
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			calls := 0
			runGroup(t, w, scalable(2, 0, 5), map[time.Duration]act{
				30 * time.Minute: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { turn(w, true); calls = w.calls["nodes"] }) },
				4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2})
					if s.Silent.IsZero() || !s.Members[0].Ready() || !s.Members[1].Ready() || w.calls["nodes"] == calls || w.calls["delete machine"] > 0 {
						t.Errorf("silent since %v, %+v, %v", s.Silent, s.Members, w.calls)
					}
					w.change(func() { turn(w, false) })
				},
				8 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					if s := status(t, env); !s.Silent.IsZero() {
						t.Errorf("silent since %v", s.Silent)
					}
				},
				9 * time.Hour: end(demoRef),
			})
		})
	}
}

// A lease that is not renewed ends only when Temporal says that its holder does not run. An
// outage of all workers may have prevented the renewal.
func TestLeaseOfARunningHolderStays(t *testing.T) {
	for holder, lasts := range map[string]bool{"cluster/demo/node/x": true, "an ended workflow": false, "an unknown workflow": true} {
		t.Run(holder, func(t *testing.T) {
			w := newFakeWorld()
			w.inject = func(op string, _ int) (error, error) {
				if op == "holder" && holder == "an unknown workflow" {
					return fault.New(fault.Unavailable, op, "network split"), nil
				}
				return nil, nil
			}
			check := func(env *testsuite.TestWorkflowEnvironment) {
				if m := status(t, env).Members[0]; (m.Lease != nil) != lasts || (m.Note != "") != lasts {
					t.Errorf("lease %+v, note %q", m.Lease, m.Note)
				}
			}
			in := scalable(1, 0, 5)
			runGroup(t, w, in, map[time.Duration]act{
				1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					id := status(t, env).Members[0].ID
					update(env, t, api.UpdateLease, "l1", leaseOf(id, holder, false), func(_ activities.LeaseResult, err error) {
						if err != nil {
							t.Errorf("lease: %v", err)
						}
					})
				},
				66 * time.Minute: check,
				6 * time.Hour:    check,
				7 * time.Hour:    end(demoRef),
			})
		})
	}
}

// A lease that is renewed while the group searches for its holder stays.
func TestRenewedLeaseLasts(t *testing.T) {
	w := newFakeWorld()
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("FindHolder", mock.Anything, mock.Anything).After(40*time.Second).Return(temporalact.FindHolderResult{}, nil)
	}
	take := func(id string) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			update(env, t, api.UpdateLease, id, leaseOf(status(t, env).Members[0].ID, "somebody", false), func(_ activities.LeaseResult, err error) {
				if err != nil {
					t.Errorf("lease: %v", err)
				}
			})
		}
	}
	runGroup(t, w, scalable(1, 0, 5), map[time.Duration]act{
		1 * time.Hour:                   take("l1"),
		65*time.Minute + 20*time.Second: take("l2"),
		68 * time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			if m := status(t, env).Members[0]; m.Lease == nil {
				t.Error("it has ended")
			}
		},
		7 * time.Hour: end(demoRef),
	})
}

// A comparison may list a machine, and answer after the group has deleted it.
func TestLateComparisonDeletesNothingAgain(t *testing.T) {
	w := newFakeWorld()
	var listed []cloud.Machine
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("InspectGroup", mock.Anything, mock.Anything).After(5 * time.Minute).Return(
			func(context.Context, watch.InspectGroupInput) (out watch.InspectGroupResult, _ error) {
				w.change(func() { out.Unknown, listed = listed, nil })
				return out, nil
			})
	}
	runGroup(t, w, scalable(1, 0, 3), map[time.Duration]act{
		wire.DefaultTiming().Reconcile + 2*time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { listed = slices.Clone(w.machines) })
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{status(t, env).Members[0].ID}})
		},
		time.Hour: end(demoRef),
	})
	if len(listed) != 0 || len(w.drained) != 1 {
		t.Errorf("never answered: %v; drained: %v", listed, w.drained)
	}
}
