package workflows_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// emptyGroup has room for machines.
const emptyGroup = "min: 0, max: 5, count: 0"

// joinsLate lets the first watch of new machines answer after an hour, as if no worker had run. That one and the next four see no node.
func joinsLate(unseen string) rig.Hook {
	return func(c rig.Call) (any, error) {
		switch {
		case c.N == 1:
			c.Sleep(time.Hour)
		case c.N <= 5:
			c.Sleep(20 * time.Second)
		default:
			return c.Run()
		}
		out := watch.WatchGroupResult{Members: slices.Clone(c.In.(watch.WatchGroupInput).Known), Unseen: unseen}
		for i := range out.Members {
			out.Members[i].State = cloud.MachineRunning
		}
		return out, nil
	}
}

// A group gives a new machine up only for what it has seen of it.
func TestNewMachineStays(t *testing.T) {
	for name, trouble := range map[string]func(*group){
		"its create is answered after its deadline": func(g *group) {
			g.On("EnsureMachine", func(c rig.Call) (any, error) {
				_, _ = c.Run()
				return nil, activity.ErrResultPending
			})
			g.more("a", 1)
			time.Sleep(booting)
			g.Worker.Kill()
			time.Sleep(time.Hour)
			g.On("EnsureMachine", nil)
			g.StartWorker()
		},
		"its create is refused for most of its time": func(g *group) {
			defer failWrites(g.Rig, "EnsureMachine", fault.Unavailable, "maintenance")()
			g.more("a", 1)
			time.Sleep(8 * time.Minute)
		},
		"no worker has watched it, which it may need to join": func(g *group) {
			g.On("WatchGroup", joinsLate(""))
			g.more("a", 1)
			time.Sleep(time.Hour)
		},
		"no worker has watched a new group": func(g *group) {
			g.On("WatchGroup", joinsLate("the Kubernetes API does not answer yet"))
			g.restart(func(in *api.GroupInput) { in.Target = 1 })
			time.Sleep(time.Hour)
		},
		"it cannot be watched": func(g *group) {
			g.On("WatchGroup", rig.Fails(fault.Invalid, "kubeconfig names an empty document"))
			g.more("a", 1)
			time.Sleep(20 * time.Minute)
			g.On("WatchGroup", nil)
			time.Sleep(10 * time.Minute)
		},
		"the first list lacks it": func(g *group) {
			g.On("WatchGroup", func(c rig.Call) (any, error) {
				if known := c.In.(watch.WatchGroupInput).Known; c.N == 1 {
					return watch.WatchGroupResult{Members: known, Missing: []string{known[0].ID}}, nil
				}
				return c.Run()
			})
			g.more("a", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGroup(t, emptyGroup, func(g *group) {
				trouble(g)
				if s := g.after(5*time.Minute, "1 ready"); s.Failure != nil {
					t.Errorf("failure: %+v", s.Failure)
				}
				g.wantMade(1, 0)
			}, "--node-interval", "10m")
		})
	}
}

// A machine that is removed before its node has been seen is drained, because the node may have joined since. Force skips the drain.
func TestUnseenNodeIsDrained(t *testing.T) {
	withGroup(t, emptyGroup, func(g *group) {
		for i, force := range []bool{true, false} {
			g.more(fmt.Sprint("r", i), 1)
			id := g.after(booting, "1 booting").Members[0].ID
			g.send(api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{id}, Origin: api.OriginAutoscaler, Force: force})
			g.after(soon, "")
			if cordons, drains := len(g.Calls("CordonNode")), len(g.Calls("DrainNode")); cordons != i+1 || drains != i {
				t.Errorf("force %t: %d cordons, %d drains", force, cordons, drains)
			}
		}
	})
}

// blockKubernetes fails all calls of the Kubernetes API.
func blockKubernetes(r *rig.Rig, kind fault.Kind) (heal func()) {
	return r.World.Intercept(func(_ context.Context, c world.Call) error {
		if c.System == world.ToKube {
			return fault.New(kind, "call the Kubernetes API", "not now")
		}
		return nil
	})
}

// Machines that boot long before the Kubernetes API exists are neither failed nor replaced, nor are those that are asked for meanwhile.
// Without that API they fail in the end, so that nothing watches them for ever.
func TestGroupWaitsForTheFirstAPI(t *testing.T) {
	for _, answers := range []bool{true, false} {
		withGroup(t, emptyGroup, func(g *group) {
			heal := blockKubernetes(g.Rig, fault.Unavailable)
			defer heal()
			g.restart(func(in *api.GroupInput) { in.Target, in.BeforeAPI = 1, true })
			if !answers {
				g.after(time.Hour, "1 booting")
				g.after(time.Hour, "1 failed")
				return
			}
			time.Sleep(10 * time.Minute)
			g.more("a", 1)
			g.after(45*time.Minute, "2 booting")
			heal()
			g.after(soon, "2 ready")
			if g.wantMade(2, 0); len(g.Events(world.Restarted)) > 0 {
				t.Errorf("restarted: %v", g.Events(world.Restarted))
			}
		}, "--node-interval", "10m", "--poll", "20s")
	}
}

// A node that is not ready no longer counts as ready until it is again, and the status tells a stopped machine from it. Neither is replaced.
func TestNodeThatIsNotReady(t *testing.T) {
	for _, c := range []struct {
		down, up        func(*world.World, string)
		state           cloud.MachineState
		note, reconcile string
	}{
		{(*world.World).Kill, (*world.World).Crash, cloud.MachineRunning, "the node is not Ready", "off"},
		{(*world.World).SwitchOff, (*world.World).SwitchOn, cloud.MachineStopped, "the machine was stopped", "15m"},
	} {
		withGroup(t, "min: 0, max: 5, count: 2", func(g *group) {
			name := g.status().Members[0].Name
			c.down(g.World, name)
			if all := g.after(20*time.Minute, "2 ready").Members; all[0].Ready() || all[0].CloudState != c.state || all[0].Note != c.note || !all[1].Ready() {
				t.Errorf("want that %s: %+v", c.note, all)
			}
			c.up(g.World, name)
			if m := g.after(5*time.Minute, "2 ready").Members[0]; !m.Ready() || m.CloudState != cloud.MachineRunning || m.Note != "" {
				t.Errorf("it is back: %+v", m)
			}
			g.wantMade(2, 0)
		}, "--reconcile-interval", c.reconcile)
	}
}

// Only a comparison finds the node not ready, as in the first seconds after an outage of the datastore.
func TestNodeThatIsNotReadyForAMoment(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		id := g.machines()[0].ID
		edit(g.Rig, "InspectGroup", func(c rig.Call, out *watch.InspectGroupResult) {
			if c.N == 1 {
				out.NotReady = []string{id}
			}
		})
		g.send(api.SignalResume, api.ScaleRequest{})
		g.Await("it is found not ready", func() bool { return !g.status().Members[0].Ready() })
		if m := g.after(5*time.Minute, "1 ready").Members[0]; !m.Ready() {
			t.Errorf("long before the next regular comparison: %+v", m)
		}
	})
}

// If the Kubernetes API does not answer or refuses access, its nodes count as ready. The status says since when they cannot be read,
// and the group compares its machines with the cloud.
func TestUnreachableAPIKeepsNodesReady(t *testing.T) {
	for _, kind := range []fault.Kind{fault.Unavailable, fault.Unauthorized} {
		withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
			heal := blockKubernetes(g.Rig, kind)
			s := g.after(10*time.Minute, "1 ready")
			compares := slices.ContainsFunc(g.Calls("InspectGroup"), func(c rig.Call) bool { return c.WorkflowID == g.id })
			if s.Silent.IsZero() || !compares || !g.after(30*time.Minute, "1 ready").Members[0].Ready() {
				t.Errorf("%s: silent since %v, compared: %t, %+v", kind, s.Silent, compares, g.status().Members)
			}
			heal()
			g.Await("the nodes are read again", func() bool { return g.status().Silent.IsZero() })
			g.wantMade(1, 0)
		})
	}
}

// Resume compares the group with the cloud at once. A machine that was deleted there is replaced, an unknown one is shown but not
// touched, and a duplicate is deleted. A deletion by the name of the former machine spares a replacement that is ready.
func TestComparisonWithTheCloud(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 2", func(g *group) {
		members := g.after(soon, "2 ready").Members
		g.World.Vanish(members[0].Name)
		stranger := g.World.AddOrphan(members[1].Name)
		g.World.AddDuplicate(members[1].Name)
		g.send(api.SignalResume, api.ScaleRequest{})
		if s := g.after(soon, "2 ready"); len(s.Unknown) != 1 || !strings.Contains(s.Unknown[0], stranger) || len(g.machines()) != 3 {
			t.Errorf("unknown: %v; %d machines", s.Unknown, len(g.machines()))
		}
		g.remove(members[0].ProviderID)
		g.after(soon, "2 ready")
		g.wantMade(3, 1)
		g.World.SwitchOn(stranger)
		g.World.Vanish(stranger)
	}, "--node-interval", "1h", "--reconcile-interval", "30m")
}

// A comparison may list a machine, and answer after the group has deleted it.
func TestLateComparisonDeletesNothingAgain(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		m, answered := g.machines()[0], make(chan bool, 1)
		edit(g.Rig, "InspectGroup", func(c rig.Call, out *watch.InspectGroupResult) {
			if c.N == 1 {
				g.send(api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{m.ID}})
				c.Sleep(50 * time.Second)
				out.Unknown = []cloud.Machine{{Name: m.Name, Ref: cloud.MachineRef{ID: m.ID, Cloud: m.CloudID}}}
				answered <- len(g.machines()) == 0
			}
		})
		g.Must(g.Client.SignalWorkflow(g.T.Context(), g.id, "", api.SignalResume, nil))
		if gone := <-answered; !gone || len(g.after(soon, "").Unknown) > 0 || len(g.Calls("DeleteMachine")) != 1 {
			t.Errorf("it was gone before the answer: %t; %d deletions", gone, len(g.Calls("DeleteMachine")))
		}
	})
}

// Creates wait while credentials are refused. The autoscaler removes and requests machines meanwhile, and resume creates none of those.
func TestBlockedCreates(t *testing.T) {
	withGroup(t, "min: 0, max: 3, count: 0, antiAffinity: false", func(g *group) {
		heal := failWrites(g.Rig, "EnsureMachine", fault.Unauthorized, "token expired")
		for _, id := range []string{"a", "b", "c"} {
			g.more(id, 3)
			time.Sleep(soon)
			g.remove(instanceOf(id, 0), instanceOf(id, 1), instanceOf(id, 2))
		}
		heal()
		g.Signal(g.id, api.SignalResume, nil)
		g.after(soon, "")
		g.wantMade(0, 0)
	})
}

// A group whose credentials were revoked continues with others as soon as it gets them. One that ends is blocked in its main coroutine,
// and must still receive resume.
func TestBlockedGroupContinues(t *testing.T) {
	withGroup(t, emptyGroup, func(g *group) {
		wantBlocked := func(why string) {
			t.Helper()
			time.Sleep(soon)
			if s := g.status(); !strings.Contains(s.Blocked, why) || (why == "") != (s.Blocked == "") {
				t.Errorf("it is blocked by %q, want %q", s.Blocked, why)
			}
		}
		g.more("a", 1)
		time.Sleep(5 * time.Second)
		g.World.Revoke(g.in.Cloud.Credentials)
		wantBlocked("revoked")
		g.configure(func(in *api.GroupInput) { in.Cloud.Credentials = "env:OTHER" })
		wantBlocked("")
		g.after(0, "1 ready")

		heal := failWrites(g.Rig, "DeleteMachine", fault.Unauthorized, "token expired")
		g.end(api.EndGroup{Cluster: g.in.Cluster})
		wantBlocked("token expired")
		heal()
		g.Signal(g.id, api.SignalResume, nil)
		g.wantEnded()
	})
}
