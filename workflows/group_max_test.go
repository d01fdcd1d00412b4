package workflows_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

// fullGroup has one machine, and no room for another.
const fullGroup = "min: 0, max: 1, count: 1"

func (g *group) refusesToReplace(machine string) {
	g.T.Helper()
	wantError(g.Rig, g.replace(machine), fault.Invalid, "max of")
}

// An increase beyond max that came as a signal is counted, but no machine is created. As an update it is refused with the reason.
func TestBeyondMax(t *testing.T) {
	withGroup(t, "min: 0, max: 2, count: 0", func(g *group) {
		g.more("a", 1)
		g.more("b", 3)
		g.after(soon, "2 failed, 2 ready")
		_, err := rig.Update[any](g.Rig, g.id, api.SignalSetTarget, api.ScaleRequest{Target: new(9)})
		wantError(g.Rig, err, fault.Invalid, "outside of the group's min 0 and max 2; change that limit in the cluster's file, then: ichor apply")
		g.send(api.SignalDecreaseTargetSize, api.ScaleRequest{Delta: 4, Origin: api.OriginAutoscaler})
		g.after(soon, "2 ready")
		g.wantMade(2, 0)
	})
}

// A member stays beyond max until a configuration has room for it, however long ago it was requested.
func TestConfigureBeyondMax(t *testing.T) {
	for _, origin := range []api.Origin{api.OriginAutoscaler, api.OriginPerson} {
		withGroup(t, fullGroup, func(g *group) {
			g.increase(origin, "a", 1)
			beyond := g.after(20*time.Minute, "1 failed, 1 ready").Members[1].ID
			g.setBounds(1, 1)
			g.after(soon, "1 failed, 1 ready")
			g.refusesToReplace(beyond)

			g.Worker.Stop() // so that both arrive in one workflow task
			g.setBounds(0, 1)
			var sent sync.WaitGroup
			sent.Go(func() { g.refusesToReplace(beyond) })
			synctest.Wait()
			g.StartWorker()
			sent.Wait()
			g.after(soon, "1 failed, 1 ready")

			g.setBounds(0, 2)
			g.after(soon, "2 ready")
		})
	}
}

// With max 0, no request lets a group grow, and members that were beyond the former max get no room.
func TestMaxZeroIsALimit(t *testing.T) {
	withGroup(t, fullGroup, func(g *group) {
		g.Worker.Stop() // so that both arrive in one workflow task
		g.more("a", 3)
		g.setBounds(0, 0)
		g.StartWorker()
		g.after(soon, "3 failed, 1 ready")
		g.more("b", 3)
		g.send(api.SignalSetTarget, api.ScaleRequest{Target: new(5)})
		_, err := rig.Update[any](g.Rig, g.id, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		wantError(g.Rig, err, fault.Invalid, "")
		g.after(soon, "3 failed, 1 ready")
	})
}

// A failed member is not retried while a lower max has no room for it.
func TestRetryBeyondMax(t *testing.T) {
	withGroup(t, "min: 0, max: 2, count: 1", func(g *group) {
		heal := g.overQuota()
		g.increase(api.OriginPerson, "a", 1)
		g.after(soon, "1 failed, 1 ready")
		g.setBounds(0, 1)
		heal()
		members := g.after(10*time.Minute, "1 failed, 1 ready").Members
		if why := members[1].Failure; why == nil || why.Reason != fault.BeyondMax {
			t.Errorf("failure %+v", why)
		}
		g.remove(members[0].ID)
		g.after(soon, "1 ready")
	})
}

// Members that failed before max was lowered are replaced while there is room, and no longer. One whose replacement is under way is not
// retried, so its room goes to no other.
func TestReplacementAfterLowerMax(t *testing.T) {
	for _, origin := range []api.Origin{api.OriginAutoscaler, api.OriginPerson} {
		for _, replaced := range []int{0, 1} {
			withGroup(t, "min: 0, max: 2, count: 0", func(g *group) {
				heal := g.overQuota()
				g.increase(origin, "a", 2)
				members := g.after(booting, "2 failed").Members
				heal()
				g.setBounds(0, 1)
				g.Must(g.replace(members[replaced].ID))
				g.after(booting, "1 booting, 2 failed")
				g.refusesToReplace(members[1-replaced].ID)
				g.send(api.SignalResume, api.ScaleRequest{RequestID: "r"})
				g.after(soon, "1 failed, 1 ready")
				g.refusesToReplace(members[1-replaced].ID)
				g.wantMade(1, 0)
			})
		}
	}
}

// Members that a person requested beyond max get machines as others leave, and no more. That room ends no pause and no back-off.
func TestRoomWithinMax(t *testing.T) {
	withGroup(t, fullGroup, func(g *group) {
		g.increase(api.OriginPerson, "a", 3)
		g.remove(g.after(soon, "3 failed, 1 ready").Members[0].ID)
		g.after(soon, "2 failed, 1 ready")

		g.send(api.SignalPause, api.ScaleRequest{})
		g.remove(g.machines()[0].ID)
		if s := g.after(soon, "1 draining, 2 failed"); s.Backoff != nil {
			t.Errorf("the group has tried nothing, and backs off: %+v", s.Backoff)
		}
		g.send(api.SignalResume, api.ScaleRequest{})
		g.after(soon, "1 failed, 1 ready")
		g.wantMade(3, 2)
	})
	withGroup(t, "min: 0, max: 2, count: 1", func(g *group) {
		heal := g.overQuota()
		g.increase(api.OriginPerson, "a", 2)
		g.remove(g.after(booting, "2 failed, 1 ready").Members[0].ID)
		heal()
		if s := g.after(soon, "2 failed"); s.Backoff == nil || !time.Now().Before(s.Backoff.Until) {
			t.Errorf("the group does not back off: %+v", s.Backoff)
		}
		g.after(5*time.Minute, "2 ready")
	})
}

// A member that the autoscaler requested beyond max gets a machine by a replacement only when the group has room, and then one. If that
// fails, the member stays as it was.
func TestReplacementBeyondMax(t *testing.T) {
	withGroup(t, fullGroup, func(g *group) {
		g.more("a", 1)
		members := g.after(soon, "1 failed, 1 ready").Members
		g.refusesToReplace(members[1].ID)
		g.remove(members[0].ID)
		heal := g.overQuota()
		g.Must(g.replace(members[1].ID))
		if why := g.after(soon, "1 failed").Members[0].Failure; why == nil || why.Reason != fault.BeyondMax {
			t.Errorf("after a failed replacement: %+v", why)
		}
		heal()
		g.Must(g.replace(members[1].ID))
		g.after(soon, "1 ready")
		g.wantMade(2, 1)
	})
}

// A member beyond max whose replacement is under way counts towards max, and gets no second machine.
func TestReplacementCountsTowardsMax(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(g *group, other string)
		want      string
		created   int
	}{
		"another replacement": {(*group).refusesToReplace, "1 failed, 1 ready", 2},
		"an increase":         {func(g *group, _ string) { g.more("b", 1) }, "2 failed, 1 ready", 2},
		"the same max":        {func(g *group, _ string) { g.setBounds(1, 1) }, "1 failed, 1 ready", 2},
		"a higher max":        {func(g *group, _ string) { g.setBounds(0, 2) }, "2 ready", 3},
	} {
		t.Run(name, func(t *testing.T) {
			withGroup(t, fullGroup, func(g *group) {
				g.more("a", 2)
				members := g.status().Members
				g.remove(members[0].ID)
				g.after(time.Minute, "2 failed")
				g.Must(g.replace(members[1].ID))
				g.after(booting, "1 booting, 2 failed")
				c.meanwhile(g, members[2].ID)
				g.after(soon, c.want)
				g.wantMade(c.created, 1)
			})
		})
	}
}

// A run begins while the replacement of a member beyond max is wanted. That member has the room, also if no run has admitted it yet.
func TestRoomInTheNextRun(t *testing.T) {
	for other, admitted := range map[api.MemberPhase]bool{api.MemberFailed: false, api.MemberWanted: true} {
		withGroup(t, "min: 0, max: 1, count: 0", func(g *group) {
			var members []*api.Member
			for slot, phase := range []api.MemberPhase{api.MemberFailed, other, api.MemberWanted} {
				m := &api.Member{Slot: slot, ExceedsMax: phase == api.MemberFailed}
				m.ID, m.Name, m.Phase = fmt.Sprint("aaaa", slot), fmt.Sprint("demo-worker-aaaa", slot), phase
				m.Group, m.Role, m.Origin, m.Accepted = g.in.Group, g.in.Role, api.OriginPerson, time.Now()
				members = append(members, m)
			}
			members[0].Admitted, members[2].Surge, members[2].For = admitted, true, members[0].ID
			g.restart(func(in *api.GroupInput) {
				in.State = &api.GroupState{Seed: "s", Settled: true, Target: 2, Members: members}
			})
			g.after(soon, "1 failed, 1 ready")
			g.wantMade(1, 0)
		})
	}
}
