package workflows_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// A Node object is deleted by its uid, and only after its machine.
func TestGroupGrowsAndShrinks(t *testing.T) {
	withGroup(t, "min: 1, max: 5, count: 1", func(g *group) {
		for range 2 { // it counts once
			g.more("a", 2)
			if s := g.after(soon, "3 ready"); s.Template == nil || s.Template.Allocatable.MemoryBytes == 0 {
				t.Errorf("template: %+v", s.Template)
			}
		}
		heal := failWrites(g.Rig, "DeleteMachine", fault.Invalid, "deletion protection")
		g.World.Fail("Flavors", "", fault.New(fault.Invalid, "list flavors", "not in this region"))
		g.setBounds(1, 4)
		g.send(api.SignalSetTarget, api.ScaleRequest{Target: new(1)})
		g.after(time.Hour, "2 deleting, 1 ready")
		if calls := g.Calls("DeleteMachine", "GetNodeTemplate"); len(calls) > 60 || len(g.Calls("DeleteNode")) > 0 {
			t.Errorf("%d calls that fail for good within an hour; deleted Node objects: %v", len(calls), g.Calls("DeleteNode"))
		}
		heal()
		g.Await("they are deleted", func() bool { return len(g.status().Members) == 1 })
		g.wantMade(3, 2)
		nodes := rig.Inputs[kubeact.DeleteNodeInput](g.Rig, "DeleteNode")
		if len(nodes) != 2 || slices.ContainsFunc(nodes, func(in kubeact.DeleteNodeInput) bool { return in.UID == "" || len(in.Machines) == 0 }) {
			t.Errorf("deleted Node objects: %+v", nodes)
		}
	})
}

// Nodes that the autoscaler deletes are not drained again. Every kind of name is accepted, and a repeated request succeeds without effect.
func TestAutoscalerDeletes(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		g.more("a", 2)
		s := g.after(10*time.Minute, "3 ready") // the autoscaler knows them by then
		for range 2 {
			g.remove(instanceOf("a", 1))
			s = g.after(soon, "2 ready")
			if last := s.Requests[len(s.Requests)-1]; !last.Accepted || last.Target != 2 {
				t.Errorf("the result is %+v", last)
			}
		}
		g.remove(s.Members[0].ProviderID, s.Members[1].Name)
		g.after(soon, "")
		if drains, nodes := len(g.Calls("DrainNode")), len(g.Calls("DeleteNode")); drains != 0 || nodes != 3 {
			t.Errorf("%d drains, %d Node objects deleted", drains, nodes)
		}
	})
}

// A member whose machine the cloud refuses counts towards the target until the autoscaler removes it. After a back-off the group
// returns to its min. Resume retries a failed member under a new id, and keeps the old one as an alias.
func TestQuotaFailsMember(t *testing.T) {
	withGroup(t, "min: 1, max: 5, count: 1", func(g *group) {
		heal := g.overQuota()
		g.more("a", 1)
		members := g.after(soon, "1 failed, 1 ready").Members
		if f := members[1].Failure; f == nil || f.Kind != fault.Quota {
			t.Errorf("failure: %+v", f)
		}
		g.remove(members[1].Instance, members[0].Name)
		heal()
		g.after(10*time.Minute, "1 ready")

		heal = g.overQuota()
		g.more("b", 1)
		g.after(soon, "1 failed, 1 ready")
		heal()
		g.send(api.SignalResume, api.ScaleRequest{RequestID: "again"})
		if m := g.after(soon, "2 ready").Members[1]; m.Instance != instanceOf("again", 0) || !slices.Contains(m.Aliases, instanceOf("b", 0)) {
			t.Errorf("the retried member: %+v", m)
		}
	})
}

// A machine whose node never joins is replaced once. Then the member has failed, and both machines are deleted.
func TestNeverJoins(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 0", func(g *group) {
		// The autoscaler asks every ten seconds, and gives up after 15 minutes.
		givesUp := time.Now().Add(15*time.Minute - 10*time.Second)
		g.World.Intercept(func(_ context.Context, c world.Call) error {
			if c.Method == "EnsureMachine" && c.Writes && c.Done {
				time.AfterFunc(booting, func() { g.World.BreakKubelet(c.Target) })
			}
			return nil
		})
		g.more("a", 1)
		first := g.after(booting, "1 booting").Members[0]
		g.Await("it is replaced", func() bool { return len(g.events(world.Created)) == 2 })
		members := g.status().Members
		second := members[slices.IndexFunc(members, api.GroupMember.Counted)]
		if second.Replaces != 1 || !slices.Contains(second.Aliases, first.ProviderID) || second.Instance != instanceOf("a", 0) {
			t.Errorf("replacement: %+v", second)
		}
		if s := g.after(time.Until(givesUp), "1 failed"); s.Backoff == nil || s.Backoff.Failures != 1 {
			t.Errorf("back-off: %+v", s.Backoff)
		}
		g.remove(first.ProviderID) // the autoscaler may still know that id
		g.after(soon, "")
		g.wantMade(2, 2)
	})
}

// A cancelled request has no effect, whether the cancellation arrives before it, with it, or after its machines exist. Requests whose
// ids begin with its id stay.
func TestCancelRequest(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 0", func(g *group) {
		cancel := func(id string) {
			g.send(api.SignalCancelRequest, api.ScaleRequest{Cancel: id, Origin: api.OriginAutoscaler})
		}
		cancel("a")
		g.more("a", 2)
		g.more("b", 2)
		cancel("b")
		g.after(soon, "")
		g.more("c", 1)
		g.more("c-1", 2)
		g.after(soon, "3 ready")
		cancel("c")
		if g.after(soon, "2 ready"); len(g.machines()) != 2 {
			t.Errorf("%d machines", len(g.machines()))
		}
	})
}

// A paused group sends no more creates. It accepts increases that come as signals, and creates their machines after resume.
func TestPause(t *testing.T) {
	withGroup(t, "min: 0, max: 30, count: 0, antiAffinity: false", func(g *group) {
		g.On("EnsureMachine", late(booting))
		g.more("a", 22)
		g.send(api.SignalPause, api.ScaleRequest{Reason: "maintenance"})
		g.more("b", 1)
		g.send(api.SignalSetTarget, api.ScaleRequest{Target: new(5)})
		time.Sleep(soon)
		g.wantMade(20, 0) // they were under way
		if s := g.status(); s.Target != 23 || !strings.Contains(s.Requests[len(s.Requests)-1].Message, "maintenance") {
			t.Errorf("target %d after %+v", s.Target, s.Requests)
		}
		g.Signal(g.id, api.SignalResume, nil)
		if s := g.after(soon, "23 ready"); s.Paused != nil {
			t.Errorf("paused: %+v", s.Paused)
		}
	})
}

// A request whose deadline passed before the group could apply it fails without a create.
func TestOverdueRequest(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 0", func(g *group) {
		g.send(api.SignalIncreaseSize, api.ScaleRequest{Delta: 2, Origin: api.OriginAutoscaler, At: time.Now().Add(-20 * time.Minute)})
		g.after(soon, "2 failed")
		g.wantMade(0, 0)
	})
}

// A group ignores messages for another cluster, and a cancellation does not end it. Only control planes join.
func TestGroupIgnoresWhatIsNotForIt(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		later := cluster.Ref{Name: "demo", UID: "later"}
		g.Signal(g.id, api.SignalEnd, api.EndGroup{Cluster: later})
		g.send(api.SignalDeleteNodes, api.ScaleRequest{Cluster: later, Nodes: []string{g.machines()[0].Name}})
		g.Must(g.Client.CancelWorkflow(g.T.Context(), g.id, ""))
		_, err := rig.Update[any](g.Rig, g.id, api.UpdateJoin, temporalact.JoinInput{Ref: g.in.Cluster, Key: "k"})
		wantError(g.Rig, err, fault.Invalid, "")
		if s := g.after(soon, "1 ready"); s.Ending {
			t.Errorf("status: %+v", s)
		}
	})
}

// A new configuration applies to machines that are created afterwards, and the group says which have former settings.
func TestConfigure(t *testing.T) {
	withGroup(t, "min: 1, max: 2, count: 2", func(g *group) {
		former := func(flavor string, want int) {
			t.Helper()
			s := g.after(soon, "3 ready")
			others := slices.DeleteFunc(s.Members, func(m api.GroupMember) bool { return m.CreatedWith == "" })
			if len(others) != want || !strings.HasPrefix(others[0].CreatedWith, flavor+",") || s.Max != 4 || s.Template == nil {
				t.Errorf("want %d machines of %s: %+v; facts: %+v", want, flavor, others, s.GroupFacts)
			}
		}
		wrong := g.in
		wrong.Role = cluster.RoleControlPlane
		_, err := rig.Update[any](g.Rig, g.id, api.SignalConfigure, api.ConfigureRequest{Input: wrong})
		wantError(g.Rig, err, fault.Invalid, "role")

		g.World.CopyImage("own")
		g.ChangeRecord(func(rec *cluster.Record) { rec.Spec.NodeGroups[0].Image = "own" })
		first := g.in
		g.configure(func(in *api.GroupInput) { in.Flavor, in.ImageID, in.Max = "flex-8-4", "own", 4 })
		g.more("a", 1)
		former("flex-4-2", 2)
		if m := g.machines()[2]; m.Flavor != "flex-8-4" || m.Image != "own" {
			t.Errorf("the new machine is a %s of image %s", m.Flavor, m.Image)
		}
		g.configure(func(in *api.GroupInput) { in.Flavor, in.ImageID = first.Flavor, first.ImageID })
		former("flex-8-4", 1)
	})
}

// A change of the machine config alone updates the template of an empty group.
func TestTemplateIsFetchedAgain(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 0", func(g *group) {
		taints := []cluster.Taint{{Key: "new", Effect: "NoSchedule"}}
		g.ChangeRecord(func(rec *cluster.Record) { rec.Spec.NodeGroups[0].Taints = taints })
		g.configure(func(*api.GroupInput) {})
		if s := g.after(soon, ""); s.Template == nil || !slices.Equal(s.Template.Taints, taints) {
			t.Errorf("template: %+v", s.Template)
		}
	})
}

// The replacement of a member is ready before the old machine is drained, also at max. The target never changes, and the new member has
// all names of the old one. Repeated requests add no further machine.
func TestReplaceMember(t *testing.T) {
	withGroup(t, "min: 2, max: 2, count: 2", func(g *group) {
		old := g.status().Members[0]
		g.Must(g.replace(old.ID))
		if s := g.after(booting, "1 booting, 2 ready"); s.Target != 2 || len(g.Events(world.Cordoned)) > 0 {
			t.Errorf("target %d, cordoned %v", s.Target, g.Events(world.Cordoned))
		}
		g.Must(g.replace(old.ID))
		members := g.after(soon, "2 ready").Members
		if !slices.Equal(g.Events(world.Evicted), []string{old.Name}) || !slices.ContainsFunc(members, func(m api.GroupMember) bool {
			return m.Instance == old.Instance && slices.Equal(m.Aliases, []string{old.ProviderID}) && !m.Surge
		}) {
			t.Errorf("drained %v; one member was to have the names of %s: %+v", g.Events(world.Evicted), old.Name, members)
		}
		g.Must(g.replace(old.ID))
		g.after(soon, "2 ready")
		g.wantMade(3, 1)
	})
}

// If a replacement fails, the member stays and records why. If the autoscaler deletes the member meanwhile, the replacement is removed.
func TestFailedReplacement(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		heal, id := g.overQuota(), g.machines()[0].ID
		g.Must(g.replace(id))
		if m := g.after(soon, "1 ready").Members[0]; !strings.Contains(m.ReplaceFailed, "quota") {
			t.Errorf("no reason is recorded: %+v", m)
		}
		heal()
		g.Must(g.replace(id))
		g.after(booting, "1 booting, 1 ready")
		g.remove(id)
		g.after(soon, "")
		g.wantMade(2, 2)
	})
}

// In any order of requests, refusals and lost answers, the group ends with a machine for each member within max.
func TestScalingConverges(t *testing.T) {
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // make soak sets one
	withGroup(t, "min: 0, max: 6, count: 1", func(g *group) {
		dice := rand.New(rand.NewPCG(seed, 0))
		for round := range 25 {
			failures := dice.Uint64()
			g.On("EnsureMachine", func(c rig.Call) (any, error) {
				kind := []fault.Kind{"", "", "", fault.Quota, fault.Ambiguous, fault.Ambiguous, fault.RateLimited, fault.Unavailable}[failures>>(c.N%20*3)&7]
				if kind == "" || !c.In.(cloudact.EnsureMachineInput).Create {
					return c.Run()
				}
				if kind == fault.Ambiguous && c.N%2 == 0 {
					_, _ = c.Run() // its answer is lost
				}
				return nil, fault.New(kind, c.Name, "injected")
			})
			for range 1 + dice.IntN(8) {
				id, n := fmt.Sprintf("r%d-%d", round, dice.IntN(4)), 1+dice.IntN(3)
				[]func(){
					func() { g.more(id, n) },
					func() { g.more(id, n) },
					func() { g.send(api.SignalSetTarget, api.ScaleRequest{RequestID: "t" + id, Target: &n}) },
					func() { g.send(api.SignalDecreaseTargetSize, api.ScaleRequest{RequestID: "d" + id, Delta: n}) },
					func() { g.remove(instanceOf(id, 0)) },
				}[dice.IntN(5)]()
				time.Sleep(time.Duration(dice.IntN(60)) * time.Second)
			}
			g.On("EnsureMachine", nil)
			g.Signal(g.id, api.SignalResume, nil)
			g.Await(fmt.Sprintf("round %d converges", round), func() bool {
				s := g.status()
				beyond := func(m api.GroupMember) bool { return m.Failure != nil && m.Failure.Reason == fault.BeyondMax }
				within := slices.DeleteFunc(slices.Clone(s.Members), beyond)
				return s.Target == len(s.Members) && len(within) == len(g.machines()) &&
					!slices.ContainsFunc(within, func(m api.GroupMember) bool { return m.Phase != api.MemberReady })
			})
			g.send(api.SignalSetTarget, api.ScaleRequest{Target: new(1)})
		}
	}, "--node-interval", "10m")
}
