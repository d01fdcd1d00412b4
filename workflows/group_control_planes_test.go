package workflows

import (
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/nodegroup"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The control planes' group adds one machine for each key, and deletes one only after its removal from etcd. It
// never deletes the last.
func TestGroupAddsAndDeletesControlPlanes(t *testing.T) {
	w := newFakeWorld()
	w.objects["etcd"] = "runs"
	w.rev, w.record = 1, recordWith(groupInput(0))
	soldOut := false
	w.inject = func(op string, _ int) (error, error) {
		if op == "create machine" && soldOut {
			return fault.New(fault.Capacity, op, "there is none left"), nil
		}
		return nil, nil
	}
	in := groupInput(1)
	in.Group, in.Role, in.Zones = cluster.ControlPlaneGroup, cluster.RoleControlPlane, []string{"z1", "z2", "z3"}
	var first, added string
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.GroupID("demo", in.Group))
		ask := func(name, id string, in any, want fault.Kind, check func(string)) {
			update(env, t, name, id, in, func(r temporalact.ReplaceResult, err error) {
				if runbook.KindOf(err) != want {
					t.Errorf("%s %s: %v, want %q", name, id, err, want)
				}
				if check != nil {
					check(r.By)
				}
			})
		}
		join := func(key, zone string) temporalact.JoinInput {
			return temporalact.JoinInput{Ref: demoRef, Key: key, Zone: zone}
		}
		leave := func(id string, out bool) temporalact.LeaveInput {
			return temporalact.LeaveInput{Ref: demoRef, Machine: id, OutOfEtcd: out}
		}
		for when, f := range map[time.Duration]func(){
			1 * time.Hour: func() {
				first = status(t, env).Members[0].ID
				ask(api.UpdateLeave, "the last", leave(first, true), fault.Unsafe, nil)
				ask(api.UpdateJoin, "no key", join("", ""), fault.Invalid, nil)
				ask(api.UpdateJoin, "a", join("run-0", "z3"), "", func(by string) { added = by })
				ask(api.UpdateJoin, "b", join("run-0", "z3"), "", func(by string) {
					if by != added || by == "" {
						t.Errorf("a repeated request added %q to %q", by, added)
					}
				})
			},
			2 * time.Hour: func() {
				s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2})
				i := slices.IndexFunc(s.Members, func(m api.GroupMember) bool { return m.Name == added })
				if s.Target != 2 || i < 0 || w.asked[len(w.asked)-1].Zone != "z3" {
					t.Errorf("%+v, machines %+v", s, w.asked)
				}
				ask(api.UpdateJoin, "known", join(first, ""), "", nil)
				ask(api.UpdateLeave, "in etcd", leave(first, false), fault.Unsafe, nil)
				ask(api.UpdateLeave, "unknown", leave("xxxxx", true), fault.NotFound, nil)
				ask(api.UpdateLeave, "out", leave(first, true), "", nil)
				ask(api.UpdateLeave, "again", leave(first, true), "", nil)
			},
			3 * time.Hour: func() {
				if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1}); s.Members[0].Name != added {
					t.Errorf("%+v, want %s", s.Members, added)
				}
				soldOut = true
				ask(api.UpdateJoin, "c", join("run-1", "z1"), "", nil)
			},
			5 * time.Hour: func() {
				s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 1, api.MemberFailed: 1})
				if s.Failure == nil || s.Failure.Kind != fault.Capacity {
					t.Errorf("failure %+v", s.Failure)
				}
				soldOut = false
				ask(api.UpdateJoin, "d", join("run-1", "z1"), "", nil)
			},
			7 * time.Hour: func() {
				if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2}); s.Failure != nil {
					t.Errorf("still failing: %+v", s.Failure)
				}
				env.SignalWorkflow(api.SignalPause, api.ScaleRequest{RequestID: "p", Reason: "night"})
			},
			8 * time.Hour: func() {
				ask(api.UpdateJoin, "paused", join("run-2", ""), fault.Conflict, nil)
				ask(api.UpdateLeave, "paused too", leave(status(t, env).Members[0].ID, true), fault.Conflict, nil)
				end(demoRef)(env)
			},
		} {
			env.RegisterDelayedCallback(f, when)
		}
		env.ExecuteWorkflow(nodegroup.ScaleNodeGroup, in)
		return env
	})
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	if len(w.machines) != 0 || len(w.drained) != 0 {
		t.Errorf("left %v, drained %v", w.machines, w.drained)
	}
}

// Worker nodes come and go by scaling.
func TestOnlyControlPlanesJoin(t *testing.T) {
	runGroup(t, newFakeWorld(), scalable(1, 0, 3), map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			update(env, t, api.UpdateJoin, "j", temporalact.JoinInput{Ref: demoRef, Key: "k"}, func(_ temporalact.ReplaceResult, err error) {
				if runbook.KindOf(err) != fault.Invalid {
					t.Errorf("a worker joined: %v", err)
				}
			})
		},
		2 * time.Hour: end(demoRef),
	})
}
