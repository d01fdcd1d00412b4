package activitytest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

type seen = watch.NodesSeen

func watching(known seen) watch.WatchNodesInput {
	return watch.WatchNodesInput{Cluster: ref, Group: "worker", Kube: ofCluster, Prefix: "demo-worker-", Nodes: []string{"a", "b"}, Known: known}
}

// NotYet is the answer without a change.
func TestWatchNodes(t *testing.T) {
	b, broken := []string{"b"}, func(c *scene) { c.BreakKubelet(w2.Node.Name) }
	for name, tc := range map[string]struct {
		set         change
		known, sees seen
		want        outcome
	}{
		"all ready":              {asIs, seen{}, seen{}, notYet()},
		"names of their own":     {onlyNodes(live.KubeNode{Name: "a", Ready: true}, live.KubeNode{Name: "b"}), seen{}, seen{Down: b}, ok},
		"one stops to be":        {broken, seen{}, seen{Down: b}, ok},
		"that is known":          {broken, seen{Down: b}, seen{}, notYet()},
		"it comes back":          {asIs, seen{Down: b}, seen{}, ok},
		"its object was deleted": {withoutNode(w2), seen{}, seen{Down: b}, ok},
		"the API is silent":      {killed(cp1), seen{Down: b}, seen{Silent: true, Down: b}, ok},
		"still silent":           {killed(cp1), seen{Silent: true}, seen{}, notYet()},
		"it answers again":       {asIs, seen{Silent: true}, seen{}, ok},
		"refused":                {fails("Nodes", fault.Unauthorized), seen{}, seen{}, unauthorized()},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			equal(c, tc.sees, act(c, c.WatchNodes, watching(tc.known), tc.want))
		})
	}
}

// interrupting gives notices to machines.
type interrupting struct {
	Provider
	ending []string
	err    error
}

func (i interrupting) Interrupted(context.Context) ([]string, error) { return i.ending, i.err }

func TestWatchNodesReportsEndingMachines(t *testing.T) {
	a, b, spot := []string{"a"}, []string{"b"}, []string{"i-1", "i-2"}
	for name, tc := range map[string]struct {
		spot, ending []string
		err          error
		known, sees  seen
		want         outcome
	}{
		"none":                 {spot, nil, nil, seen{}, seen{}, notYet()},
		"one":                  {spot, []string{"i-9", "i-2"}, nil, seen{}, seen{Ending: b}, ok},
		"that is known":        {spot, spot[1:], nil, seen{Ending: b}, seen{}, notYet()},
		"another":              {spot, spot[:1], nil, seen{Ending: b}, seen{Ending: []string{"a", "b"}}, ok},
		"one of another owner": {spot, []string{"i-9"}, nil, seen{}, seen{}, notYet()},
		"the cloud refuses":    {spot, spot[1:], failure(fault.Unauthorized), seen{}, seen{}, notYet()},
		"no spot machines":     {nil, spot[1:], nil, seen{}, seen{}, notYet()},
		"Kubernetes is silent": {spot, spot[1:], nil, seen{Silent: true, Down: a}, seen{Silent: true, Down: a, Ending: b}, ok},
	} {
		small.run(t, name, func(c *scene) {
			c.accounts.wrap = func(p Provider) cloud.Provider { return interrupting{p, tc.ending, tc.err} }
			in := watching(tc.known)
			in.Spot, in.Cloud = tc.spot, c.Record().Spec.Cloud
			equal(c, tc.sees, act(c, c.WatchNodes, in, tc.want))
		})
	}
}

// Only what members of etcd agree on is a problem. Its end is seen also by a read that is not etcd's turn.
func TestWatchNodesReadsEtcd(t *testing.T) {
	type problems = []live.EtcdProblem
	third, fourth := problems{{Node: "demo-cp-3"}}, record(func(r *cluster.Record) { r.ControlPlanes = append(r.ControlPlanes, cp4.Node) })
	for name, tc := range map[string]struct {
		set         change
		known, sees problems
		want        outcome
	}{
		"healthy":                  {asIs, nil, nil, notYet()},
		"a member has left":        {both(func(c *scene) { c.serve(cp1) }, left(cp3)), nil, third, ok},
		"a learner":                {both(learner, fourth), nil, problems{{Node: "demo-cp-4", Learner: true}}, ok},
		"it has ended":             {asIs, third, nil, ok},
		"no leader proves nothing": {etcd(leaderless), third, nil, notYet()},
		"an alarm": {etcd(func(h *live.EtcdHealth) {
			h.Members[1].ID, h.Alarms = 7, []live.EtcdAlarm{{Type: cluster.AlarmCorrupt, Member: 7}}
		}), nil, problems{{
			Alarm:  "CORRUPT on member 7 (demo-cp-2)",
			Advice: "the data on demo-cp-2 differs from that of the other members, so replace it with: ichor replace demo demo-cp-2",
		}}, ok},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			in := watching(seen{Observations: health.Observations{Etcd: tc.known}})
			if in.Etcd = true; tc.known != nil {
				in.First = &watch.MonitorReport{At: time.Now(), Number: 2}
			}
			equal(c, tc.sees, act(c, c.WatchNodes, in, tc.want).Etcd)
		})
	}
}

// A hold that is left is seen by the group and released by an apply; no other is.
func TestLeftHolds(t *testing.T) {
	replacing := cluster.ReplacementHolder(w2.Node.Name)
	deleting := func(t wire.UpgradeTarget) change {
		return func(c *scene) { act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: ofCluster, Name: t.Node.Name}) }
	}
	for name, tc := range map[string]struct {
		holder string
		set    change
		left   bool
		want   outcome
	}{
		"its workflow runs":            {"runs", asIs, false, ok},
		"Temporal does not say":        {"unknown", asIs, false, unavailable()},
		"its workflow has ended":       {"ended", asIs, true, ok},
		"the old one is being deleted": {replacing, deleting(w2), false, ok},
		"the old one stays":            {replacing, asIs, true, ok},
		"the old one is gone":          {replacing, withoutNode(w2), true, ok},
	} {
		small.run(t, name, func(c *scene) {
			c.Clients.Runs = holders{}
			c.must(c.api().HoldNode(c.T.Context(), w1.Node.Name, tc.holder, true))
			tc.set(c)
			in, want := watching(seen{}), map[bool][]live.LeftHold{true: {{Node: w1.Node.Name, Holder: tc.holder, Cordoned: true}}}[tc.left]
			in.Nodes = in.Nodes[:1]
			equal(c, want, act(c, c.WatchNodes, in, map[bool]outcome{false: notYet()}[tc.left]).Holds)
			act(c, c.RestoreNodes, drift.RestoreNodesInput{Ref: ref}, tc.want)
			equal(c, tc.left, c.machine(w1).Holder == "")
		})
	}
	small.run(t, "a member is cordoned for a deletion", func(c *scene) {
		c.Clients.Runs = holders{}
		deleting(w1)(c)
		equal(c, []live.LeftHold{{Node: w1.Node.Name, Cordoned: true}}, act(c, c.WatchNodes, watching(seen{})).Holds)
	})
}

// workflows are those of a cluster as Temporal shows them.
type workflows struct {
	temporalact.GroupReplacements
	groups map[string]*activities.GroupState // nil for one that does not answer
	holder string                            // the type of the workflow that changes the cluster
	waits  bool                              // that workflow only waits
}

func (f *workflows) GroupState(_ context.Context, _ cluster.Ref, group string) (activities.GroupState, error) {
	if s := f.groups[group]; s != nil {
		return *s, nil
	}
	return activities.GroupState{}, failure(fault.Unavailable)
}

func (*workflows) Progress(_ context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceProgress, error) {
	return temporalact.ReplaceProgress{Draining: in.Group == "worker" && in.Machine == "a"}, nil
}

func (f *workflows) Holder(_ context.Context, id string) (string, string, error) {
	if id != cluster.LifecycleID(ref.Name) || f.holder == "" {
		return "", "", nil
	}
	return "run", f.holder, nil
}

// workflows gives the groups their machines, and that of worker nodes one that boots and one of a surge.
func (c *scene) workflows() *workflows {
	f := &workflows{groups: map[string]*activities.GroupState{"cp": {}, "worker": {}}}
	for _, t := range (targets{cp1, w1, w2}) {
		m := activities.GroupMember{
			ID: t.Node.MachineID, CloudID: c.machine(t).CloudID, Name: t.Node.Name, Role: t.Role, Phase: "ready",
			Address: t.Node.Address,
		}
		f.groups[t.Group].Members = append(f.groups[t.Group].Members, m)
	}
	f.groups["worker"].Members = append(f.groups["worker"].Members,
		activities.GroupMember{ID: "x", Name: "demo-worker-x", Phase: "booting"},
		activities.GroupMember{ID: "y", Name: "demo-worker-y", Phase: "ready", Surge: true})
	c.Edit(func(r *cluster.Record) { r.GroupWorkflows = groupIDs("cp", "worker") })
	c.States, c.Replacements, c.Runs = f, f, f
	c.OnlyWaits = func(context.Context, string) (bool, bool, []string) { return f.waits, f.waits, nil }
	return f
}

// The first worker node is not ready, unless a case says otherwise.
func TestFindUnreadyNodes(t *testing.T) {
	type (
		view = watch.FindUnreadyResult
		node = repairplan.RepairNode
	)
	claims := func(c *scene) {
		for i := range 4 {
			c.PinVolume(w1.Node.Name, fmt.Sprint("a/", i+1))
		}
	}
	for name, edit := range map[string]func(c *scene, f *workflows, v *view, n *node){
		"not ready":      func(*scene, *workflows, *view, *node) {},
		"no Node object": func(c *scene, _ *workflows, _ *view, _ *node) { withoutNode(w1)(c) },
		"all are ready": func(c *scene, _ *workflows, v *view, _ *node) {
			nodeObject(w1, func(n *live.KubeNode) { n.Ready = true })(c)
			v.Groups[1].NotReady = nil
		},
		"the autoscaler removes it": func(c *scene, _ *workflows, _ *view, n *node) {
			c.must(c.api().SetTaints(c.T.Context(), n.Name, nil, []cluster.Taint{{Key: cluster.AutoscalerTaint, Value: "1", Effect: "NoSchedule"}}))
			n.Held = "the Cluster Autoscaler is removing it"
		},
		"cordoned": func(c *scene, _ *workflows, _ *view, n *node) {
			nodeObject(w1, func(n *live.KubeNode) { n.Cordoned = true })(c)
			n.Held = "it is cordoned, so it may be under manual maintenance"
		},
		"repair is set": func(c *scene, _ *workflows, v *view, _ *node) {
			c.Edit(func(r *cluster.Record) {
				r.Spec.ControlPlane.Repair, r.Repair, r.Spec.NodeGroups[0].Repair = cluster.RepairAuto, cluster.RepairAuto, "20m"
			})
			v.Groups[0].Manual, v.Groups[1].Manual, v.Groups[1].After = false, false, 20*time.Minute
		},
		"volumes cannot be listed": func(c *scene, _ *workflows, v *view, _ *node) {
			fails("PinnedVolumes", fault.Unavailable)(c)
			v.Groups, v.Unknown = nil, "call: it fails"
		},
		"an upgrade runs and the group is paused": func(_ *scene, f *workflows, v *view, _ *node) {
			f.holder, f.groups["worker"].Paused, v.Busy, v.Groups[1].Held = "RollingUpgrade", "maintenance", "RollingUpgrade", "is paused"
		},
		"an upgrade only waits": func(_ *scene, f *workflows, v *view, _ *node) {
			f.holder, f.waits, v.Waiting, v.Replaces = "ApplyCluster", true, "ApplyCluster", true
		},
		"a group does not answer": func(_ *scene, f *workflows, v *view, _ *node) {
			f.groups["worker"], v.Groups, v.Silent = nil, v.Groups[:1], []string{"worker"}
		},
		"pinned volumes": func(c *scene, _ *workflows, _ *view, n *node) {
			claims(c)
			n.Volumes, n.Lose = "a/1, a/2, a/3 and 1 more", "a/1 a/2 a/3 a/4"
		},
		"leased": func(_ *scene, f *workflows, _ *view, n *node) {
			f.groups["worker"].Members[0].Leased, n.Held = "x", "x is changing it"
		},
		"stopped": func(_ *scene, f *workflows, _ *view, n *node) {
			f.groups["worker"].Members[0].Stopped, n.Off, n.Starts = true, true, true
		},
		"an empty list": func(c *scene, _ *workflows, v *view, _ *node) {
			onlyNodes()(c)
			v.Groups, v.Unknown = nil, "the Kubernetes API lists no nodes"
		},
		"being deleted": func(c *scene, _ *workflows, v *view, _ *node) {
			inPhase(cluster.PhaseDeleting)(c)
			v.Groups, v.Ended = nil, "the cluster is deleting"
		},
	} {
		small.run(t, name, func(c *scene) {
			c.BreakKubelet(w1.Node.Name)
			want := view{RepairView: repairplan.RepairView{Cluster: "demo", Groups: []repairplan.RepairGroup{
				{Name: "cp", ControlPlanes: true, Size: 1, After: 10 * time.Minute, Manual: true},
				{Name: "worker", Size: 2, NotReady: []node{{ID: "a", Name: w1.Node.Name, Address: w1.Node.Address}}, After: 10 * time.Minute, Manual: true},
			}}}
			edit(c, c.workflows(), &want, &want.Groups[1].NotReady[0])
			equal(c, want, act(c, c.FindUnreadyNodes, watch.FindUnreadyInput{Ref: ref}))
		})
	}
	small.run(t, "it follows a replacement, and ends with its cluster", func(c *scene) {
		c.workflows()
		equal(c, &repairplan.RepairProgress{Draining: true},
			act(c, c.FindUnreadyNodes, watch.FindUnreadyInput{Ref: ref, Group: "worker", Machine: "a"}).Replacement)
		c.want(act(c, c.FindUnreadyNodes, watch.FindUnreadyInput{Ref: cluster.Ref{Name: "demo", UID: "later"}}).Ended != "", "it goes on")
	})
}

func TestFindDeparted(t *testing.T) {
	type result = watch.FindDepartedResult
	gone, leaving := result{Gone: []string{"a"}}, result{Leaving: []string{"a"}}
	member := []activities.GroupMember{{ID: "a", CloudID: "c1"}}
	has, removes, away := &activities.GroupState{Members: member}, &activities.GroupState{Leaving: member}, set(world.CloudAway)
	shows := func(state cloud.MachineState) change {
		return func(c *scene) { c.ShowMachines(listed("a", "c1", state)) }
	}
	for name, tc := range map[string]struct {
		group  *activities.GroupState
		set    change
		result result
		want   outcome
	}{
		"it runs":                       {has, shows(cloud.MachineRunning), result{}, ok},
		"it is stopped":                 {has, shows(cloud.MachineStopped), result{}, ok},
		"a list lacks it":               {has, shows(cloud.MachineUnknown), result{}, ok},
		"the cloud does not answer":     {has, away, result{}, unavailable()},
		"the group does not answer":     {nil, asIs, result{}, unavailable()},
		"the group of another cluster":  {&activities.GroupState{Kind: fault.Conflict}, asIs, result{}, ok},
		"the cloud deletes it":          {has, shows(cloud.MachineDeleting), gone, ok},
		"the cloud has deleted it":      {has, asIs, gone, ok},
		"the group has deleted it":      {&activities.GroupState{}, away, gone, ok},
		"the group removes it":          {removes, shows(cloud.MachineRunning), leaving, ok},
		"it is removed without a cloud": {removes, away, leaving, ok},
		"it is removed, and deleted":    {removes, asIs, gone, ok},
	} {
		recorded.run(t, name, func(c *scene) {
			tc.set(c)
			c.States = &workflows{groups: map[string]*activities.GroupState{"worker": tc.group}}
			equal(c, tc.result, act(c, c.FindDeparted, watch.FindDepartedInput{Ref: ref, Nodes: workers[:1]}, tc.want))
		})
	}
}
