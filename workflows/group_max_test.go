package workflows

import (
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// bounded is a group with one machine at first, whose input is also a valid configuration.
func bounded(least, most int) api.GroupInput {
	in := scalable(1, least, most)
	in.Flavor, in.Zone = "small", "a"
	return in
}

func bounds(least, most int) api.ConfigureRequest {
	return api.ConfigureRequest{RequestID: "bounds", Input: bounded(least, most)}
}

func setsBounds(least, most int) act {
	return func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalConfigure, bounds(least, most))
	}
}

// overQuota refuses machines while fails is set.
func overQuota(fails *bool) func(string, int) (error, error) {
	return func(op string, _ int) (error, error) {
		if op == "create machine" && *fails {
			return fault.New(fault.Quota, op, "the quota is reached"), nil
		}
		return nil, nil
	}
}

// refusesToReplace requires that the replacement of a member is refused because of max.
func refusesToReplace(t *testing.T, env *testsuite.TestWorkflowEnvironment, machine string) {
	answered := false
	t.Cleanup(func() {
		if !answered {
			t.Errorf("the replacement of %s got no answer", machine)
		}
	})
	update(env, t, api.UpdateReplace, "refused", temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: machine},
		func(_ temporalact.ReplaceResult, err error) {
			if answered = true; runbook.KindOf(err) != fault.Invalid {
				t.Errorf("the replacement of %s: %v", machine, err)
			}
		})
}

// A member stays beyond max until a configuration has room for it, however long ago it was requested.
func TestConfigureBeyondMax(t *testing.T) {
	full := map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1}
	for _, origin := range []api.Origin{api.OriginAutoscaler, api.OriginPerson} {
		run := func(t *testing.T, w *fakeWorld, change, check act) {
			runGroup(t, w, bounded(0, 1), map[time.Duration]act{
				1 * time.Hour: sends(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "a", Delta: 1, Origin: origin}),
				2 * time.Hour: change,
				4 * time.Hour: check,
				5 * time.Hour: end(demoRef),
			})
		}
		t.Run("the same max/"+string(origin), func(t *testing.T) {
			run(t, newFakeWorld(), setsBounds(1, 1), func(env *testsuite.TestWorkflowEnvironment) {
				refusesToReplace(t, env, expect(t, env, full).Members[1].ID)
			})
		})
		t.Run("a replacement in the same workflow task/"+string(origin), func(t *testing.T) {
			run(t, newFakeWorld(), func(env *testsuite.TestWorkflowEnvironment) {
				beyond := status(t, env).Members[1].ID
				env.SignalWorkflowSkippingWorkflowTask(api.SignalConfigure, bounds(1, 1))
				refusesToReplace(t, env, beyond)
			}, func(env *testsuite.TestWorkflowEnvironment) { expect(t, env, full) })
		})
		t.Run("a higher max/"+string(origin), func(t *testing.T) {
			run(t, newFakeWorld(), setsBounds(0, 2), func(env *testsuite.TestWorkflowEnvironment) {
				expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2})
			})
		})
	}
}

// A failed member is not retried while a lower max has no room for it.
func TestRetryBeyondMax(t *testing.T) {
	w := newFakeWorld()
	fails := false
	w.inject = overQuota(&fails)
	runGroup(t, w, bounded(0, 2), map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { fails = true })
			sends(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "a", Delta: 1, Origin: api.OriginPerson})(env)
		},
		2 * time.Hour: setsBounds(0, 1),
		3 * time.Hour: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { fails = false }) },
		6 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			members := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1}).Members
			if why := members[1].Failure; why == nil || why.Reason != fault.BeyondMax {
				t.Errorf("failure %+v", why)
			}
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{members[0].ID}, Origin: api.OriginAutoscaler})
		},
		7 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1})
		},
		8 * time.Hour: end(demoRef),
	})
}

// Members that failed before max was lowered are replaced while there is room, and no longer.
func TestReplacementAfterLowerMax(t *testing.T) {
	w := newFakeWorld()
	fails := false
	w.inject = overQuota(&fails)
	var replaced, other string
	runGroup(t, w, bounded(0, 3), map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { fails = true })
			more("a", 2)(env)
		},
		2 * time.Hour: setsBounds(0, 2),
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			members := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 2}).Members
			replaced, other = members[1].ID, members[2].ID
			w.change(func() { fails = false })
			replaceFirst(t, &replaced)(env)
		},
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) { refusesToReplace(t, env, other) },
		5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2, api.MemberFailed: 1})
		},
		6 * time.Hour: end(demoRef),
	})
}

// A failed member whose replacement is under way is not retried, so its room goes to no other member.
func TestRetryDuringReplacement(t *testing.T) {
	for name, c := range map[string]struct {
		origin api.Origin
		member int // in the status, after the ready one
	}{
		"one of the autoscaler": {api.OriginAutoscaler, 1}, "the other of the autoscaler": {api.OriginAutoscaler, 2},
		"one of a person": {api.OriginPerson, 1}, "the other of a person": {api.OriginPerson, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			fails, silent, replaced := false, false, ""
			w.silent = func(cloud.Machine) bool { return silent }
			w.inject = overQuota(&fails)
			runGroup(t, w, bounded(0, 3), map[time.Duration]act{
				1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					w.change(func() { fails = true })
					sends(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "a", Delta: 2, Origin: c.origin})(env)
				},
				1*time.Hour + 5*time.Second: func(env *testsuite.TestWorkflowEnvironment) { // during the back-off
					replaced = expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 2}).Members[c.member].ID
					w.change(func() { fails, silent = false, true })
					setsBounds(0, 2)(env)
					replaceFirst(t, &replaced)(env)
				},
				1*time.Hour + 5*time.Second + time.Millisecond: onceBooting(t, func(env *testsuite.TestWorkflowEnvironment) {
					sends(api.SignalResume, api.ScaleRequest{RequestID: "r"})(env)
					env.RegisterDelayedCallback(func() { w.change(func() { silent = false }) }, time.Millisecond)
				}),
				3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2, api.MemberFailed: 1})
				},
				4 * time.Hour: end(demoRef),
			})
		})
	}
}

// Members that a person requested beyond max get machines as others leave, and no more.
func TestRoomWithinMax(t *testing.T) {
	runGroup(t, newFakeWorld(), bounded(1, 1), map[time.Duration]act{
		1 * time.Hour: sends(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "a", Delta: 2, Origin: api.OriginPerson}),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			first := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 2}).Members[0].ID
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{first}, Origin: api.OriginAutoscaler})
		},
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1})
		},
		5 * time.Hour: end(demoRef),
	})
}

// Room within max does not end a pause or a back-off. The member gets its machine afterwards.
func TestRoomWhileGroupWaits(t *testing.T) {
	increase := sends(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "a", Delta: 2, Origin: api.OriginPerson})
	deleteFirst := func(t *testing.T, env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{status(t, env).Members[0].ID}, Origin: api.OriginAutoscaler})
	}
	t.Run("paused", func(t *testing.T) {
		runGroup(t, newFakeWorld(), bounded(0, 1), map[time.Duration]act{
			1 * time.Hour: increase,
			2 * time.Hour: sends(api.SignalPause, api.ScaleRequest{RequestID: "p"}),
			3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) { deleteFirst(t, env) },
			4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				if backoff := status(t, env).Backoff; backoff != nil {
					t.Errorf("the group has tried nothing, and backs off: %+v", backoff)
				}
				sends(api.SignalResume, api.ScaleRequest{RequestID: "r"})(env)
			},
			5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1})
			},
			6 * time.Hour: end(demoRef),
		})
	})
	t.Run("backing off", func(t *testing.T) {
		w := newFakeWorld()
		fails, before := false, 0
		w.inject = overQuota(&fails)
		runGroup(t, w, bounded(0, 2), map[time.Duration]act{
			1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				w.change(func() { fails = true })
				increase(env)
			},
			2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				w.change(func() { before = w.calls["create machine"] })
				deleteFirst(t, env)
			},
			2*time.Hour + 5*time.Second: func(env *testsuite.TestWorkflowEnvironment) {
				if backoff := status(t, env).Backoff; backoff == nil || !env.Now().Before(backoff.Until) {
					t.Errorf("the group does not back off: %+v", backoff)
				}
				w.change(func() {
					if n := w.calls["create machine"] - before; n > 0 {
						t.Errorf("%d machines were requested during the back-off", n)
					}
					fails = false
				})
			},
			4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2})
			},
			5 * time.Hour: end(demoRef),
		})
	})
}

// replacingBeyondMax is the state of a group with two members. The first is beyond max and its replacement is wanted; the
// second is beyond max if it has failed.
func replacingBeyondMax(in api.GroupInput, second api.MemberPhase) *api.GroupState {
	member := func(id string, slot int, phase api.MemberPhase) *api.Member {
		m := &api.Member{ExceedsMax: phase == api.MemberFailed}
		m.ID, m.Name, m.Slot, m.Phase = id, "demo-worker-"+id, slot, phase
		m.Group, m.Role, m.Origin, m.Accepted = in.Group, in.Role, api.OriginPerson, simulatedStart.AddDate(1, 0, 0)
		return m
	}
	replaced, other, surge := member("aaaaa", 0, api.MemberFailed), member("bbbbb", 1, second), member("ccccc", 2, api.MemberWanted)
	surge.Surge, surge.For = true, replaced.ID
	return &api.GroupState{Seed: "s", Settled: true, Target: 2, Members: []*api.Member{replaced, other, surge}}
}

// An older Ichor began replacements without asking for room. Such a member is admitted first, and gets no second machine.
func TestRoomForEarlierReplacement(t *testing.T) {
	w, in := newFakeWorld(), bounded(0, 1)
	in.State = replacingBeyondMax(in, api.MemberFailed)
	runGroup(t, w, in, map[time.Duration]act{2 * time.Hour: end(demoRef)})
	if got := w.calls["create machine"]; got != 1 {
		t.Errorf("%d machines were created, want 1", got)
	}
}

// A configuration without a max has no room for members that were beyond the former one.
func TestConfigureWithoutMax(t *testing.T) {
	runGroup(t, newFakeWorld(), bounded(0, 1), map[time.Duration]act{
		1 * time.Hour: more("a", 3),
		2 * time.Hour: setsBounds(0, 0),
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 3})
		},
		5 * time.Hour: end(demoRef),
	})
}

// A member beyond max whose replacement is under way counts towards max, and gets no second machine.
func TestReplacementCountsTowardsMax(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile     func(t *testing.T, env *testsuite.TestWorkflowEnvironment, other string)
		ready, failed int
	}{
		"another replacement": {refusesToReplace, 1, 1},
		"an increase":         {func(_ *testing.T, env *testsuite.TestWorkflowEnvironment, _ string) { more("b", 1)(env) }, 1, 2},
		"the same max":        {func(_ *testing.T, env *testsuite.TestWorkflowEnvironment, _ string) { setsBounds(1, 1)(env) }, 1, 1},
		"a higher max":        {func(_ *testing.T, env *testsuite.TestWorkflowEnvironment, _ string) { setsBounds(0, 2)(env) }, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			silent := false
			w.silent = func(cloud.Machine) bool { return silent }
			var other, replaced string
			runGroup(t, w, bounded(0, 1), map[time.Duration]act{
				3*time.Hour - 2*time.Minute: more("a", 2), // within the time that a member has for its machine
				3*time.Hour - time.Minute: func(env *testsuite.TestWorkflowEnvironment) {
					members := status(t, env).Members
					replaced, other = members[1].ID, members[2].ID
					env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{members[0].ID}, Origin: api.OriginAutoscaler})
				},
				3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					w.change(func() { silent = true })
					replaceFirst(t, &replaced)(env)
				},
				3*time.Hour + time.Millisecond: onceBooting(t, func(env *testsuite.TestWorkflowEnvironment) {
					expect(t, env, map[api.MemberPhase]int{api.MemberBooting: 1, api.MemberFailed: 2})
					c.meanwhile(t, env, other)
					env.RegisterDelayedCallback(func() { w.change(func() { silent = false }) }, time.Millisecond)
				}),
				5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					want := map[api.MemberPhase]int{api.MemberReady: c.ready}
					if c.failed > 0 {
						want[api.MemberFailed] = c.failed
					}
					expect(t, env, want)
				},
				6 * time.Hour: end(demoRef),
			})
			if got := w.calls["create machine"]; got != 1+c.ready { // the first machine was deleted
				t.Errorf("%d machines were created, want %d", got, 1+c.ready)
			}
		})
	}
}

// An admitted member counts towards max in the next run, too.
func TestAdmittedInTheNextRun(t *testing.T) {
	w, in := newFakeWorld(), bounded(0, 1)
	in.State = replacingBeyondMax(in, api.MemberWanted)
	in.State.Members[0].Admitted = true
	runGroup(t, w, in, map[time.Duration]act{2 * time.Hour: end(demoRef)})
	if got := w.calls["create machine"]; got != 1 {
		t.Errorf("%d machines were created", got)
	}
}

// No request lets a group with max 0 grow.
func TestMaxZeroIsALimit(t *testing.T) {
	runGroup(t, newFakeWorld(), bounded(0, 0), map[time.Duration]act{
		1 * time.Hour: more("a", 3),
		2 * time.Hour: sends(api.SignalSetTarget, api.ScaleRequest{RequestID: "b", Target: new(5)}),
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			update(env, t, api.SignalIncreaseSize, "c", api.ScaleRequest{Delta: 1}, func(api.ScaleResult, error) {})
		},
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1})
		},
		5 * time.Hour: end(demoRef),
	})
}
