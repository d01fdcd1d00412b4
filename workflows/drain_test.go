package workflows

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Settings of a group's drains, each with the options that they mean.
var (
	carefulDrain = cluster.DrainSettings{DeleteEmptyDir: new(false), Grace: cluster.Duration(1500 * time.Millisecond)}
	carefulWant  = cluster.DrainOptions{GraceSeconds: 2}
	forcedDrain  = cluster.DrainSettings{Force: true}
	forcedWant   = cluster.DrainOptions{Force: true, DeleteEmptyDir: true, GraceSeconds: -1}
)

func strategyWith(group string, surge int, s cluster.DrainSettings) *cluster.UpgradeStrategy {
	return &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{
		{Group: group, Surge: surge, Force: s.Force, DeleteEmptyDir: s.DeleteEmptyDir, Grace: s.Grace},
	}}
}

// drainsWith notes the options of a drain that has these settings, as DrainNode chooses them. The caller has the lock.
func (f *fakeFleet) drainsWith(group string, own *cluster.DrainSettings) {
	f.drains = append(f.drains, own.Over(f.record.DrainOf(group)).Options())
}

func (f *fakeFleet) DrainForWork(_ context.Context, in kubeact.DrainForWorkInput) (kubeact.DrainResult, error) {
	f.mu.Lock()
	in.Options.Taints = nil
	f.drains = append(f.drains, in.Options)
	out := f.drained
	out.Terminating = out.Terminating && in.Early
	f.mu.Unlock()
	return out, f.act("drain", in.Target, nil)
}

func (f *fakeFleet) DrainNode(_ context.Context, in kubeact.DrainNodeInput) (kubeact.DrainResult, error) {
	f.mu.Lock()
	f.drainsWith(in.Group, in.Drain)
	f.mu.Unlock()
	return f.drained, f.act("drain", wire.UpgradeTarget{Node: cluster.NodeAddress{Name: in.Name}}, nil)
}

func wantDrains(t *testing.T, got []cluster.DrainOptions, want cluster.DrainOptions) {
	t.Helper()
	if len(got) == 0 {
		t.Error("no node was drained")
	}
	for _, o := range got {
		if diff := cmp.Diff(want, o); diff != "" {
			t.Errorf("options (-want +got):\n%s", diff)
		}
	}
}

// Whichever way an upgrade drains a node, it does so with the settings of the node's group: those of its strategy, or else of the spec.
func TestUpgradesDrainWithTheGroupsOptions(t *testing.T) {
	outdated := func(*testing.T) *fakeFleet {
		f := newFleet(3, 1, v13, v13)
		f.nodes[3].Talos = "v1.13.5"
		f.tellAll()
		return f
	}
	for name, tc := range map[string]struct {
		group string
		surge int
		fleet func(*testing.T) *fakeFleet
		// itself says that the upgrade drains the node, and not its group.
		itself bool
	}{
		"in place":   {group: "worker", fleet: outdated, itself: true},
		"surge":      {group: "worker", surge: 1, fleet: outdated},
		"new taints": {group: "worker", fleet: func(*testing.T) *fakeFleet { return tainted() }, itself: true},
		"lower max":  {group: "worker", fleet: func(*testing.T) *fakeFleet { return halved() }},
		"removed group": {group: "batch", itself: true, fleet: func(t *testing.T) *fakeFleet {
			f := changing(t)
			groups := f.wanted
			f.wanted = func(s *cluster.Spec) { groups(s); s.Updates = nil } // a spec may not name a group that it lacks
			return f
		}},
		"new flavor": {group: "worker", fleet: func(*testing.T) *fakeFleet {
			f := newFleet(3, 1, v13, v13)
			f.tellAll()
			f.wanted = largerWorkers
			return f
		}},
		"fewer control planes": {group: cluster.ControlPlaneGroup, itself: true, fleet: func(t *testing.T) *fakeFleet {
			return newPlanes(t, 3, func(cp *cluster.ControlPlane) { cp.Replicas = 1 }).fakeFleet
		}},
	} {
		for given, want := range map[*cluster.UpgradeStrategy]cluster.DrainOptions{{}: carefulWant, strategyWith(tc.group, tc.surge, forcedDrain): forcedWant} {
			t.Run(name, func(t *testing.T) {
				f := tc.fleet(t)
				f.record.Spec.Updates, f.drained.Note = strategyWith(tc.group, tc.surge, carefulDrain), "volumes were still attached"
				in := api.UpgradeInput{Cluster: "demo", Strategy: *given, Removals: api.Removals{Shrink: true}}
				in.ReplaceStrategy = !given.IsZero()
				in.Spec = new(f.spec(f.to))
				out, err := f.run(t, in, nil)
				if err != nil {
					t.Fatal(err)
				}
				wantDrains(t, f.drains, want)
				if warned := len(out.Warnings) > 0 && strings.Contains(out.Warnings[0].Reason, "volumes"); warned != tc.itself {
					t.Errorf("warnings: %v", out.Warnings)
				}
			})
		}
	}
}

// An upgrade that removes a group fails after each of its changes of the record. The next one drains the group with the options that
// it had, and those that its strategy has for the group.
func TestRemovedGroupKeepsItsOptions(t *testing.T) {
	type next struct {
		strategy cluster.UpgradeStrategy
		replaces bool
		want     cluster.DrainOptions
	}
	for _, failing := range []string{"install", "drain"} {
		for name, then := range map[string]next{
			"no strategy": {want: carefulWant},
			"forced":      {*strategyWith("batch", 0, forcedDrain), false, cluster.DrainOptions{Force: true, GraceSeconds: carefulWant.GraceSeconds}},
			"replaced":    {*strategyWith("batch", 0, cluster.DrainSettings{}), true, cluster.DrainSettings{}.Options()},
		} {
			t.Run(failing+"/"+name, func(t *testing.T) {
				f := changing(t)
				groups := f.wanted
				f.wanted = func(s *cluster.Spec) { groups(s); s.Updates = nil }
				f.record.Spec.Updates = strategyWith("batch", 0, carefulDrain)
				if failing == "install" { // a stage is recorded first, whose spec still has the group
					f.nodes[3].Talos = "v1.13.5"
				}
				f.refuse = func(action, _ string, _ int) error {
					if action == failing {
						return fault.New(fault.Invalid, action, "refused")
					}
					return nil
				}
				in := api.UpgradeInput{Cluster: "demo"}
				in.Spec = new(f.spec(f.to))
				_, err := f.run(t, in, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
				if lost := !runbook.HasGroup(f.record.Spec, "batch"); err == nil || lost != (failing == "drain") {
					t.Fatalf("%v after %v", err, f.log)
				}
				f.refuse, f.drains, in.Strategy, in.ReplaceStrategy = nil, nil, then.strategy, then.replaces
				if _, err := f.run(t, in, nil); err != nil {
					t.Fatal(err)
				}
				wantDrains(t, f.drains[len(f.drains)-2:], then.want)
			})
		}
	}
}

func TestRollbackDrainsWithTheGroupsOptions(t *testing.T) {
	s := &slots{fakeFleet: newFleet(3, 1, v14, v14), other: v13before}
	s.record.Spec.Updates = strategyWith("worker", 0, carefulDrain)
	in := api.RollbackInput{Cluster: "demo", Node: "worker00", Strategy: cluster.UpgradeStrategy{DrainTimeout: cluster.Duration(time.Hour)}}
	if _, err := s.run(t, in, nil); err != nil {
		t.Fatal(err)
	}
	wantDrains(t, s.drains, carefulWant)
}

// A group drains with the settings of the request. Without any, as in requests of people, repairs and older releases, it takes those
// of the record.
func TestGroupsDrainWithTheirOptions(t *testing.T) {
	for name, ask := range map[string]func(env *testsuite.TestWorkflowEnvironment, machine string, own *cluster.DrainSettings){
		"replace": func(env *testsuite.TestWorkflowEnvironment, machine string, own *cluster.DrainSettings) {
			update(env, t, api.UpdateReplace, "r", temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: machine, Drain: own},
				func(temporalact.ReplaceResult, error) {})
		},
		"set-target": func(env *testsuite.TestWorkflowEnvironment, _ string, own *cluster.DrainSettings) {
			env.SignalWorkflow(api.SignalSetTarget, api.ScaleRequest{RequestID: "r", Target: new(1), Drain: own.Request()})
		},
		"delete-nodes": func(env *testsuite.TestWorkflowEnvironment, machine string, own *cluster.DrainSettings) {
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "r", Nodes: []string{machine}, Drain: own.Request()})
		},
	} {
		for own, want := range map[*cluster.DrainSettings]cluster.DrainOptions{nil: carefulWant, &forcedDrain: forcedWant} {
			t.Run(name, func(t *testing.T) {
				w := newFakeWorld()
				runGroup(t, w, scalable(2, 0, 2), map[time.Duration]act{
					1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
						w.change(func() { w.record.Spec.Updates = strategyWith("worker", 0, carefulDrain) })
						ask(env, status(t, env).Members[0].ID, own)
					},
					2 * time.Hour: end(demoRef),
				})
				wantDrains(t, w.drains, want)
			})
		}
	}
}

// The request of an upgrade replaces the settings of an earlier one, also by those of the spec. That of a repair keeps them,
// and a deletion keeps its own.
func TestLaterRequestsForAReplacement(t *testing.T) {
	for name, tc := range map[string]struct {
		after   time.Duration
		resets  bool
		deletes bool
		want    cluster.DrainOptions
	}{
		"upgrade": {resets: true, want: carefulWant}, "upgrade during the drain": {after: time.Hour, resets: true, want: carefulWant},
		"repair": {want: forcedWant}, "repair during the drain": {after: time.Hour, want: forcedWant},
		"upgrade during a deletion": {after: time.Hour, resets: true, deletes: true, want: forcedWant},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			var lifted atomic.Bool
			w.drainHeld = func() error {
				if lifted.Load() {
					return nil
				}
				return fault.New(fault.Invalid, "drain", "held")
			}
			runGroup(t, w, scalable(1, 0, 3), map[time.Duration]act{
				1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					w.change(func() { w.record.Spec.Updates = strategyWith("worker", 0, carefulDrain) })
					first := temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: status(t, env).Members[0].ID, Drain: &forcedDrain}
					second := first
					second.Drain, second.ResetsDrain = nil, tc.resets
					if tc.deletes {
						req := api.ScaleRequest{RequestID: "first", Nodes: []string{first.Machine}, Drain: first.Drain.Request()}
						env.SignalWorkflow(api.SignalDeleteNodes, req)
					} else {
						update(env, t, api.UpdateReplace, "first", first, func(temporalact.ReplaceResult, error) {})
					}
					again := func() { update(env, t, api.UpdateReplace, "second", second, func(temporalact.ReplaceResult, error) {}) }
					if tc.after == 0 {
						again()
					} else {
						env.RegisterDelayedCallback(again, tc.after)
					}
				},
				3 * time.Hour: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { w.drains = nil }); lifted.Store(true) },
				5 * time.Hour: end(demoRef),
			})
			wantDrains(t, w.drains, tc.want)
		})
	}
}

// The new node is protected from the autoscaler for as long as the old one is there, however the drain ends. A new node that cannot
// be held does not keep the old one.
func TestReplacementIsKeptFromTheAutoscaler(t *testing.T) {
	for name, tc := range map[string]struct {
		forced  bool
		holdErr error
	}{
		"drained": {}, "forced": {forced: true},
		"held by another": {holdErr: fault.New(fault.Conflict, "hold", "held")}, "node gone": {holdErr: fault.New(fault.NotFound, "hold", "gone")},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			var old, holder string
			var lifted atomic.Bool
			w.holdErr, w.drainHeld = tc.holdErr, func() error {
				if lifted.Load() {
					return nil
				}
				return fault.New(fault.Invalid, "drain", "held")
			}
			wantHolder := func(node, want string) {
				w.change(func() {
					if got := w.objects["holder of "+node]; got != want {
						t.Errorf("%s is held by %q, want %q", node, got, want)
					}
				})
			}
			runGroup(t, w, scalable(1, 0, 3), map[time.Duration]act{
				1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					if tc.holdErr == nil {
						holder = cluster.ReplacementHolder(status(t, env).Members[0].Name)
					}
					replaceFirst(t, &old)(env)
				},
				2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					for _, m := range expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberDraining: 1}).Members {
						if m.ID != old {
							wantHolder(m.Name, holder)
						}
					}
					if lifted.Store(!tc.forced); tc.forced {
						env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "f", Nodes: []string{old}, Force: true})
					}
				},
				3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					wantHolder(expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}).Members[0].Name, "")
				},
				4 * time.Hour: end(demoRef),
			})
		})
	}
}
