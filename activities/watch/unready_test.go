package watch

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// unreadyFixture has the workflows of a cluster as Temporal shows them.
type unreadyFixture struct {
	temporalact.GroupReplacements
	groups map[string]activities.GroupState
	silent string // a group that does not answer
	holder string // the type of the workflow that changes the cluster
	waits  bool   // that workflow only waits
}

func (f unreadyFixture) GroupState(_ context.Context, _ cluster.Ref, group string) (activities.GroupState, error) {
	if group == f.silent {
		return activities.GroupState{}, fault.New(fault.Unavailable, "read the state of the group", "no answer")
	}
	return f.groups[group], nil
}

func (f unreadyFixture) Progress(_ context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceProgress, error) {
	return temporalact.ReplaceProgress{Draining: in.Group == "worker" && in.Machine == "w1"}, nil
}

func (f unreadyFixture) Holder(_ context.Context, id string) (string, string, error) {
	if id != cluster.LifecycleID(fixture.Ref.Name) || f.holder == "" {
		return "", "", nil
	}
	return "run", f.holder, nil
}

func unreadyGroups() unreadyFixture {
	member := func(t wire.UpgradeTarget) activities.GroupMember {
		return activities.GroupMember{ID: t.Node.MachineID, Name: t.Node.Name, Role: t.Role, Phase: "ready", Address: t.Node.Address}
	}
	f := unreadyFixture{groups: map[string]activities.GroupState{}}
	for _, t := range fixture.All {
		g := f.groups[t.Group]
		g.Members = append(g.Members, member(t))
		f.groups[t.Group] = g
	}
	g := f.groups["worker"]
	g.Members = append(g.Members,
		activities.GroupMember{ID: "w8", Name: "demo-worker-8", Phase: "booting"}, activities.GroupMember{
			ID: "w9", Name: "demo-worker-9", Phase: "ready", Surge: true,
		})
	f.groups["worker"] = g
	return f
}

func TestFindUnreadyNodes(t *testing.T) {
	wait := 10 * time.Minute
	down := repairplan.RepairNode{ID: "w1", Name: "demo-worker-1", Address: "192.0.2.11"}
	with := func(change func(*repairplan.RepairNode)) []repairplan.RepairNode {
		n := down
		change(&n)
		return []repairplan.RepairNode{n}
	}
	member := func(f *unreadyFixture, change func(*activities.GroupMember)) { change(&f.groups["worker"].Members[0]) }
	for _, c := range []struct {
		name   string
		change func(s *fixture.Cluster, f *unreadyFixture, node *live.KubeNode)
		want   []repairplan.RepairNode
		view   func(v *FindUnreadyResult) // changes the wanted result
	}{
		{name: "all are ready", change: func(*fixture.Cluster, *unreadyFixture, *live.KubeNode) {}},
		{name: "not ready", want: []repairplan.RepairNode{down}, change: func(_ *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) { n.Ready = false }},
		{name: "no Node object", want: []repairplan.RepairNode{down}, change: func(s *fixture.Cluster, _ *unreadyFixture, _ *live.KubeNode) {
			delete(s.ObjectsOf, "demo-worker-1")
		}},
		{
			name: "the autoscaler removes it", want: with(func(n *repairplan.RepairNode) { n.Held = "the Cluster Autoscaler is removing it" }),
			change: func(_ *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) {
				n.Ready, n.Taints = false, []cluster.Taint{{Key: cluster.AutoscalerTaint, Value: "1", Effect: "NoSchedule"}}
			},
		},
		{
			name: "pinned volumes", want: with(func(n *repairplan.RepairNode) { n.Volumes, n.Lose = "a/1, a/2, a/3 and 1 more", "a/1 a/2 a/3 a/4" }),
			change: func(s *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) {
				n.Ready, s.Pinned = false, map[string][]string{n.Name: {"a/1", "a/2", "a/3", "a/4"}}
			},
		},
		{
			name: "volumes cannot be listed", view: func(v *FindUnreadyResult) { v.Groups, v.Unknown = nil, "no answer" },
			change: func(s *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) {
				n.Ready, s.PinnedErr = false, errors.New("no answer")
			},
		},
		{
			name: "cordoned", want: with(func(n *repairplan.RepairNode) { n.Held = "it is cordoned, so it may be under manual maintenance" }),
			change: func(_ *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) { n.Ready, n.Cordoned = false, true },
		},
		{
			name: "leased", want: with(func(n *repairplan.RepairNode) { n.Held = "cluster/demo/node/x is changing it" }),
			change: func(_ *fixture.Cluster, f *unreadyFixture, n *live.KubeNode) {
				n.Ready = false
				member(f, func(m *activities.GroupMember) { m.Leased = "cluster/demo/node/x" })
			},
		},
		{
			name: "stopped", want: with(func(n *repairplan.RepairNode) { n.Off, n.Starts = true, true }),
			change: func(_ *fixture.Cluster, f *unreadyFixture, n *live.KubeNode) {
				n.Ready = false
				member(f, func(m *activities.GroupMember) { m.Stopped = true })
			},
		},
		{
			name: "an upgrade runs and the group is paused", want: []repairplan.RepairNode{down},
			change: func(_ *fixture.Cluster, f *unreadyFixture, n *live.KubeNode) {
				n.Ready, f.holder = false, "RollingUpgrade"
				g := f.groups["worker"]
				g.Paused = "maintenance"
				f.groups["worker"] = g
			},
			view: func(v *FindUnreadyResult) { v.Busy, v.Groups[1].Held = "RollingUpgrade", "is paused" },
		},
		{
			name: "an upgrade only waits", want: []repairplan.RepairNode{down},
			change: func(_ *fixture.Cluster, f *unreadyFixture, n *live.KubeNode) {
				n.Ready, f.holder, f.waits = false, "ApplyCluster", true
			},
			view: func(v *FindUnreadyResult) { v.Waiting, v.Replaces = "ApplyCluster", true },
		},
		{
			name: "repair is set", want: []repairplan.RepairNode{down},
			change: func(s *fixture.Cluster, _ *unreadyFixture, n *live.KubeNode) {
				n.Ready, s.Rec.Spec.ControlPlane.Repair, s.Rec.Repair = false, cluster.RepairAuto, cluster.RepairAuto
				s.Rec.Spec.NodeGroups[0].Repair = "20m"
			},
			view: func(v *FindUnreadyResult) {
				v.Groups[0].Manual, v.Groups[1].Manual, v.Groups[1].After = false, false, 20*time.Minute
			},
		},
		{
			name: "a group does not answer", change: func(_ *fixture.Cluster, f *unreadyFixture, n *live.KubeNode) { n.Ready, f.silent = false, "worker" },
			view: func(v *FindUnreadyResult) { v.Groups, v.Silent = v.Groups[:1], []string{"worker"} },
		},
		{
			name: "an empty list of nodes", change: func(s *fixture.Cluster, _ *unreadyFixture, _ *live.KubeNode) { clear(s.ObjectsOf) },
			view: func(v *FindUnreadyResult) { v.Groups, v.Unknown = nil, "the Kubernetes API lists no nodes" },
		},
		{
			name: "being deleted", change: func(s *fixture.Cluster, _ *unreadyFixture, _ *live.KubeNode) { s.Rec.Phase = cluster.PhaseDeleting },
			view: func(v *FindUnreadyResult) { v.Groups, v.Ended = nil, "the cluster is deleting" },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, f := fixture.New(), unreadyGroups()
			s.Rec.GroupWorkflows = []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker")}
			c.change(s, &f, s.ObjectsOf["demo-worker-1"])
			w := &Watch{Kube: s.Activities().Clients, States: f, Replacements: f, Runs: f, Timing: wire.Timing{Repair: wait}}
			w.OnlyWaits = func(context.Context, string) (bool, bool, []string) { return f.waits, f.waits, nil }
			got, err := fixture.Act(t, w.FindUnreadyNodes, FindUnreadyInput{Ref: fixture.Ref})
			fixture.WantType(t, err, "")
			want := FindUnreadyResult{RepairView: repairplan.RepairView{Cluster: "demo", Groups: []repairplan.RepairGroup{
				{Name: "cp", ControlPlanes: true, Size: 3, After: wait, Manual: true},
				{Name: "worker", Size: 2, NotReady: c.want, After: wait, Manual: true},
			}}}
			if c.view != nil {
				c.view(&want)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestFindUnreadyNodesFollowsAReplacement(t *testing.T) {
	s, f := fixture.New(), unreadyGroups()
	w := &Watch{Kube: s.Activities().Clients, States: f, Replacements: f, Runs: f}
	got, err := fixture.Act(t, w.FindUnreadyNodes, FindUnreadyInput{Ref: fixture.Ref, Group: "worker", Machine: "w1"})
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(&repairplan.RepairProgress{Draining: true}, got.Replacement); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	later, err := fixture.Act(t, w.FindUnreadyNodes, FindUnreadyInput{Ref: cluster.Ref{Name: "demo", UID: "later"}})
	fixture.WantType(t, err, "")
	if later.Ended == "" {
		t.Errorf("another cluster has the name: %+v", later)
	}
}
