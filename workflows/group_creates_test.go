package workflows_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const threeZones = "zones: [eu-central-1a, eu-central-1b, eu-central-1c]"

// asked returns the last letter of the zone, and the size, of each create.
func (g *group) asked() (out []string) {
	for _, m := range g.creates() {
		out = append(out, strings.TrimPrefix(m.Zone, "eu-central-1")+strings.TrimPrefix(m.Flavor, "t3"))
	}
	return out
}

// loseFirstAnswer ends the first create without an answer, and later ones with an error. Searches find nothing for 20 seconds.
func (g *group) loseFirstAnswer(made bool, later func(n int) fault.Kind) {
	hidden, creates := time.Now().Add(20*time.Second), 0
	g.On("EnsureMachine", func(c rig.Call) (any, error) {
		if !c.In.(cloudact.EnsureMachineInput).Create {
			if time.Now().Before(hidden) {
				return cloudact.EnsureMachineResult{}, nil
			}
			return c.Run()
		}
		if creates++; creates == 1 {
			if made {
				_, _ = c.Run()
			}
			return nil, fault.New(fault.Ambiguous, c.Name, "the answer was lost")
		}
		if kind := later(creates); kind != "" {
			return nil, fault.New(kind, c.Name, "injected")
		}
		return c.Run()
	})
}

// Members are spread over the zones and use the subnet of their zone. If there is no capacity, the group tries its other zones first,
// then its alternatives.
func TestZonesAreBalanced(t *testing.T) {
	withGroupOf(t, onAWS(rig.Spec(1, "min: 0, max: 9, count: 4, spot: true, alternatives: [{flavor: t3.large}], "+threeZones)), func(g *group) {
		g.World.SellOut("t3.medium")
		g.configure(func(in *api.GroupInput) { in.Params = []cluster.Tag{{Key: "securityGroup", Value: "sg"}} })
		g.more("a", 1)
		g.after(soon, "5 ready")
		for i, m := range g.creates() {
			own := slices.ContainsFunc(g.in.ZoneSubnets, func(s api.ZoneSubnet) bool { return s.Zone == m.Zone && slices.Equal(m.Subnets, []string{s.ID}) })
			if !own || i >= 4 && !slices.Equal(m.Params, g.in.Params) || !m.Spot {
				t.Errorf("a machine of zone %s: subnets %v of %v, params %v, spot %t", m.Zone, m.Subnets, g.in.ZoneSubnets, m.Params, m.Spot)
			}
		}
		asked := g.asked()
		slices.Sort(asked[:4])
		if want := "a.medium a.medium b.medium c.medium b.medium c.medium a.medium b.large"; strings.Join(asked, " ") != want {
			t.Errorf("asked for %v, want %s", asked, want)
		}
	})
}

// If the cloud says that the machine of a create was deleted, the next create is a new attempt, not a repetition.
func TestAttemptOfAMachineThatIsGone(t *testing.T) {
	withGroup(t, emptyGroup, func(g *group) {
		g.On("EnsureMachine", func(c rig.Call) (any, error) {
			if c.N <= 2 {
				return nil, fault.New(fault.NotFound, c.Name, "the instance of this token is gone")
			}
			return c.Run()
		})
		g.more("a", 1)
		id, all := g.after(soon, "1 ready").Members[0].ID, g.creates()
		for i, m := range all {
			if m.Attempt != i || m.ID != id || len(all) != 3 {
				t.Errorf("request %d of %d is attempt %d of %s", i, len(all), m.Attempt, m.ID)
			}
		}
	})
}

// A create has no answer, and its repetition finds no capacity. The group looks for its machine before it creates one in another zone,
// because the cloud would not recognise that as a repetition.
func TestUnansweredCreateIsFoundBeforeAnotherZone(t *testing.T) {
	for made, want := range map[bool]string{true: "a.medium a.medium", false: "a.medium a.medium b.medium"} {
		withGroupOf(t, onAWS(rig.Spec(1, emptyGroup+", "+threeZones)), func(g *group) {
			g.loseFirstAnswer(made, func(n int) fault.Kind { return map[int]fault.Kind{2: fault.Capacity}[n] })
			g.more("a", 1)
			if g.after(10*time.Minute, "1 ready"); strings.Join(g.asked(), " ") != want {
				t.Errorf("asked for %v, want %s", g.asked(), want)
			}
			g.wantMade(1, 0)
		})
	}
}

// A create has no answer and its repetition is refused. That does not prove that there is no machine: it is found and deleted with its member.
func TestUnansweredCreateIsDeletedWithItsMember(t *testing.T) {
	for _, second := range []fault.Kind{fault.Quota, fault.RateLimited, fault.Ambiguous} {
		withGroupOf(t, onAWS(rig.Spec(1, emptyGroup)), func(g *group) {
			g.loseFirstAnswer(true, func(int) fault.Kind { return second })
			g.more("a", 1)
			time.Sleep(booting)
			g.send(api.SignalSetTarget, api.ScaleRequest{Target: new(0)})
			g.after(9*time.Minute, "") // earlier than the next comparison with the cloud
			g.wantMade(1, 1)
			if all := g.creates(); slices.ContainsFunc(all, func(m cloud.MachineSpec) bool { return m.ID != all[0].ID || m.Attempt != 0 }) {
				t.Errorf("%s: other requests: %+v", second, all)
			}
		})
	}
}

// Machines of a placement group are created concurrently where the cloud supports that, otherwise one after the other.
func TestSpreadTogether(t *testing.T) {
	file := rig.Spec(1, "min: 0, max: 8, count: 0") // cloudscale.ch has four in a placement group
	for file, want := range map[string]int{file: 2, onAWS(file): 8} {
		withGroupOf(t, file, func(g *group) {
			g.On("EnsureMachine", late(time.Minute))
			g.more("a", 8)
			if g.after(booting, "8 creating"); len(g.creates()) != want {
				t.Errorf("%d creates at the same time, want %d", len(g.creates()), want)
			}
		})
	}
}

// The control planes' group adds one machine for each key, and deletes one only after its removal from etcd, without a drain.
func TestGroupAddsAndDeletesControlPlanes(t *testing.T) {
	withPlanes(t, 1, func(g *group) {
		join := func(key string, want fault.Kind) string {
			t.Helper()
			out, err := rig.Update[temporalact.ReplaceResult](g.Rig, g.id, api.UpdateJoin, temporalact.JoinInput{Ref: g.in.Cluster, Key: key, Zone: "rma1"})
			wantError(g.Rig, err, want, "")
			return out.By
		}
		leave := func(id string, out bool, want fault.Kind) {
			t.Helper()
			_, err := rig.Update[any](g.Rig, g.id, api.UpdateLeave, temporalact.LeaveInput{Ref: g.in.Cluster, Machine: id, OutOfEtcd: out})
			wantError(g.Rig, err, want, "")
		}
		first := g.machines()[0].ID
		leave(first, true, fault.Unsafe) // the last one
		join("", fault.Invalid)
		g.configure(func(in *api.GroupInput) { in.Zones = []string{"lpg1", "other", "rma1"} })
		if added, again := join("a", ""), join("a", ""); added == "" || again != added {
			t.Errorf("a repeated request added %q to %q", again, added)
		}
		join(first, "")
		if g.after(soon, "2 ready"); g.machines()[1].Zone != "rma1" {
			t.Errorf("it is in the zone %s", g.machines()[1].Zone)
		}

		g.World.Set(world.NoCapacity, true)
		join("b", "")
		if s := g.after(soon, "1 failed, 2 ready"); s.Failure == nil || s.Failure.Kind != fault.Capacity {
			t.Errorf("failure %+v", s.Failure)
		}
		g.World.Heal()
		join("b", "")
		if s := g.after(soon, "3 ready"); s.Failure != nil {
			t.Errorf("still failing: %+v", s.Failure)
		}

		g.send(api.SignalPause, api.ScaleRequest{})
		join("c", fault.Conflict)
		leave(first, true, fault.Conflict)
		g.send(api.SignalResume, api.ScaleRequest{})
		second := g.machines()[1].ID
		leave(second, false, fault.Unsafe)
		leave("xxxxx", true, fault.NotFound)
		leave(second, true, "")
		leave(second, true, "")
		if g.after(soon, "2 ready"); g.machines()[1].ID == second || len(g.Calls("DrainNode")) > 0 {
			t.Errorf("%s is left; %d drains", g.machines()[1].Name, len(g.Calls("DrainNode")))
		}
	})
}

// The group does not replace a control plane by itself. A restore deletes the old ones last, and a group that has restarted meanwhile
// does not know that they are replaced.
func TestControlPlaneIsNotReplaced(t *testing.T) {
	withPlanes(t, 3, func(g *group) {
		all := g.machines()
		g.World.Vanish(all[0].Name)
		time.Sleep(30 * time.Minute)
		g.wantMade(3, 0)

		g.World.Kill(all[1].Name)
		terminate(g.Rig, g.id)
		g.Start(g.id, api.TypeScaleNodeGroup, g.in)
		time.Sleep(5 * time.Minute)
		_, err := rig.Update[any](g.Rig, g.id, api.UpdateReplace,
			temporalact.ReplaceInput{Ref: g.in.Cluster, Group: g.in.Group, Machine: all[1].ID, OutOfEtcd: true, Lost: true, Replaced: true})
		g.Must(err)
		time.Sleep(5 * time.Minute)
		g.wantMade(3, 1)
	})
}
