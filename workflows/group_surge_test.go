package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func replaceFirst(t *testing.T, machine *string) act {
	return func(env *testsuite.TestWorkflowEnvironment) {
		if *machine == "" {
			*machine = status(t, env).Members[0].ID
		}
		update(env, t, api.UpdateReplace, "r"+workflowNow(env), temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: *machine},
			func(_ temporalact.ReplaceResult, err error) {
				if err != nil {
					t.Errorf("replace: %v", err)
				}
			})
	}
}

func workflowNow(env *testsuite.TestWorkflowEnvironment) string { return env.Now().String() }

// onceBooting waits until a member boots. Time is not skipped while the group waits for its node.
func onceBooting(t *testing.T, then act) act {
	var late time.Time
	var check act
	check = func(env *testsuite.TestWorkflowEnvironment) {
		if late.IsZero() {
			late = env.Now().Add(time.Minute)
		}
		boots := slices.ContainsFunc(status(t, env).Members, func(m api.GroupMember) bool { return m.Phase == api.MemberBooting })
		if !boots && env.Now().Before(late) {
			env.RegisterDelayedCallback(func() { check(env) }, 10*time.Millisecond)
			return
		}
		then(env) // and judges what there is
	}
	return check
}

// The replacement of a member is ready before the old machine is drained, also at max. The
// target never changes, and the new member has all names of the old one. Repeated requests
// add no further machine.
func TestReplaceMember(t *testing.T) {
	w := newFakeWorld()
	var old string
	var before api.GroupMember
	hold := true
	w.silent = func(m cloud.Machine) bool {
		return hold && len(w.machines) > 3 && m.Ref.Cloud == w.machines[len(w.machines)-1].Ref.Cloud
	}
	runGroup(t, w, scalable(3, 3, 3), map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			before = status(t, env).Members[0]
			replaceFirst(t, &old)(env)
		},
		time.Hour + time.Millisecond: onceBooting(t, func(env *testsuite.TestWorkflowEnvironment) {
			s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3, api.MemberBooting: 1})
			w.change(func() {
				if s.Target != 3 || len(w.drained) != 0 {
					t.Errorf("target %d, drained %v", s.Target, w.drained)
				}
			})
			replaceFirst(t, &old)(env)
			w.change(func() { hold = false })
		}),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3})
			if len(w.drained) != 1 || w.drained[0] != before.Name {
				t.Errorf("drained %v, want %s", w.drained, before.Name)
			}
			next := 0
			for _, m := range s.Members {
				if m.Instance == before.Instance && len(m.Aliases) == 1 && m.Aliases[0] == before.ProviderID && !m.Surge {
					next++
				}
			}
			if next != 1 {
				t.Errorf("no member has the names of %s: %+v", before.Name, s.Members)
			}
			replaceFirst(t, &old)(env) // done before
		},
		3 * time.Hour: end(demoRef),
	})
	if w.calls["create machine"] != 4 {
		t.Errorf("creates %v", w.creates)
	}
}

// A member that the autoscaler requested beyond max gets a machine by a replacement only when the group has room,
// and then one. If that fails, the member stays as it was.
func TestReplacementBeyondMax(t *testing.T) {
	w := newFakeWorld()
	var ready, beyond string
	var refused error
	fails := false
	w.inject = func(op string, _ int) (error, error) {
		if op == "create machine" && fails {
			return fault.New(fault.Quota, op, "the quota is reached"), nil
		}
		return nil, nil
	}
	runGroup(t, w, scalable(1, 0, 1), map[time.Duration]act{
		1 * time.Hour: more("a", 1),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1})
			ready, beyond = s.Members[0].ID, s.Members[1].ID
			update(env, t, api.UpdateReplace, "r", temporalact.ReplaceInput{Ref: demoRef, Group: "worker", Machine: beyond},
				func(_ temporalact.ReplaceResult, err error) { refused = err })
		},
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1})
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{ready}, Origin: api.OriginAutoscaler})
		},
		4 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { fails = true })
			replaceFirst(t, &beyond)(env)
		},
		5 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			m := expect(t, env, map[api.MemberPhase]int{api.MemberFailed: 1}).Members[0]
			if m.Failure == nil || m.Failure.Reason != fault.BeyondMax {
				t.Errorf("after a failed replacement: %+v", m.Failure)
			}
			w.change(func() { fails = false })
			replaceFirst(t, &beyond)(env)
		},
		6 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1})
		},
		7 * time.Hour: end(demoRef),
	})
	if runbook.KindOf(refused) != fault.Invalid || !strings.Contains(refused.Error(), "max of 1") {
		t.Errorf("refused: %v", refused)
	}
	if w.calls["create machine"] != 3 { // the first machine, the failed replacement and the second one
		t.Errorf("%d calls, creates %v", w.calls["create machine"], w.creates)
	}
}

// If a replacement fails, the member stays and records why. If the autoscaler deletes the
// member in the meantime, the replacement is removed.
func TestFailedReplacement(t *testing.T) {
	w := newFakeWorld()
	var first, second string
	fails, hold := false, false
	w.inject = func(op string, _ int) (error, error) {
		if op == "create machine" && fails {
			return fault.New(fault.Quota, op, "the quota is reached"), nil
		}
		return nil, nil
	}
	w.silent = func(m cloud.Machine) bool {
		return hold && len(w.machines) > 2 && m.Ref.Cloud == w.machines[len(w.machines)-1].Ref.Cloud
	}
	in := scalable(2, 0, 5)
	in.CloudContext.Timing.Heartbeat = time.Second // ends a watch soon
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			w.change(func() { fails = true })
			replaceFirst(t, &first)(env)
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2})
			found := ""
			for _, m := range s.Members {
				found += m.ReplaceFailed
			}
			if !strings.Contains(found, "quota") {
				t.Errorf("no reason is recorded: %+v", s.Members)
			}
			w.change(func() { fails, hold = false, true })
			second = s.Members[1].ID
			replaceFirst(t, &second)(env)
		},
		2*time.Hour + time.Millisecond: onceBooting(t, func(env *testsuite.TestWorkflowEnvironment) {
			expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2, api.MemberBooting: 1})
			env.SignalWorkflow(api.SignalDeleteNodes, api.ScaleRequest{RequestID: "d", Nodes: []string{second}, Origin: api.OriginAutoscaler})
		}),
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}); s.Target != 1 {
				t.Errorf("target %d", s.Target)
			}
		},
		4 * time.Hour: end(demoRef),
	})
	if len(w.machines) != 0 {
		t.Errorf("left: %v", w.machines)
	}
}
