package health

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

var t0 = time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)

// harms are the independent things that can be wrong with a node, or unknown.
var harms = []func(*Node){
	func(n *Node) { n.Machine = Failed },
	func(n *Node) { n.NotReady = t0 },
	withFault(live.MachineFault{Kind: live.FaultVolume, Volume: "u-a"}),
	withFault(live.MachineFault{Kind: live.FaultNoDisk, Volume: "u-b"}),
	withFault(live.MachineFault{Kind: live.FaultBoot}),
	withFault(live.MachineFault{Kind: live.FaultService, Service: "ext-a"}),
	withFault(live.MachineFault{Kind: live.FaultVIP}),
	func(n *Node) { n.TalosUnread = true },
	withFault(live.MachineFault{Kind: live.FaultNoLink, Link: "eth1"}),
	withFault(live.MachineFault{Kind: live.FaultLinkDown, Link: "eth2"}),
	withFault(live.MachineFault{Kind: live.FaultImage}),
}

const notReady, talosUnread = 1, 7

func withFault(f live.MachineFault) func(*Node) {
	return func(n *Node) {
		f.Node, f.What = n.Name, n.Note
		n.Faults = append(n.Faults, f)
	}
}

// drawNode returns the conditions of a node with some harms, which it words anew, and the indexes of these.
func drawNode(t *rapid.T) (Conditions, []int) {
	n := Node{Name: "a", Pool: true, Note: rapid.StringN(1, 3, 12).Draw(t, "words")}
	has := rapid.SliceOfDistinct(rapid.IntRange(0, len(harms)-1), rapid.ID).Draw(t, "harms")
	for _, i := range has {
		harms[i](&n)
	}
	if slices.Contains(has, notReady) { // its Talos is not read then
		has = append(has, talosUnread)
	}
	return OfNode(n), has
}

// A node is worse exactly if it has a harm that it had not, whatever else has become better, and however the harms are worded.
func TestWorse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before, had := drawNode(t)
		after, has := drawNode(t)
		want := slices.ContainsFunc(has, func(i int) bool { return !slices.Contains(had, i) })
		if got := Worse(before, after); len(got) > 0 != want {
			t.Fatalf("from %v to %v: %+v", had, has, got)
		}
	})
}

func TestByTypeHasEachTypeOnceWithItsWorstStatus(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		one, _ := drawNode(t)
		other, _ := drawNode(t)
		all := slices.Concat(one, other)
		var types []Type
		for _, c := range all.ByType() {
			types = append(types, c.Type)
			for _, o := range all {
				if o.Type == c.Type && (o.Status == False && c.Status != False || o.Status == Unknown && c.Status == True) {
					t.Fatalf("%+v hides %+v", c, o)
				}
			}
		}
		if !slices.Equal(types, []Type{MachineRunning, NodeReady, ServicesRunning, VolumesReady, LinksUp, ImageCurrent, HardwareMatches}) {
			t.Fatal(types)
		}
	})
}

func TestSinceIsKeptWhileTheStatusIs(t *testing.T) {
	at := func(minutes int) time.Time { return t0.Add(time.Duration(minutes) * time.Minute) }
	var last Conditions
	for i, step := range []struct {
		g     Group
		since time.Time
	}{
		{Group{}, at(0)},
		{Group{}, at(0)},
		{Group{Nodes: []Node{{Name: "a", NotReady: at(2)}, {Name: "b", NotReady: at(1)}}}, at(1)},
		{Group{Nodes: []Node{{Name: "a", NotReady: at(2)}}}, at(1)},
		{Group{Nodes: []Node{{Name: "a"}}, Silent: t0}, at(4)},
		{Group{}, at(5)},
	} {
		last = OfGroup(step.g).ByType().Following(last, at(i))
		if c := last[1]; c.Type != NodeReady || !c.Since.Equal(step.since) {
			t.Errorf("step %d: %+v", i, c)
		}
	}
}

func TestOfGroupAndCluster(t *testing.T) {
	volume := Observations{Faults: []live.MachineFault{{Node: "a", Kind: live.FaultVolume, Volume: "u-a"}}}
	inOneZone := []Node{{Name: "b", Zone: "x"}}
	learner, kine := Observations{Etcd: []live.EtcdProblem{{Node: "a", Learner: true}}}, Observations{Database: live.DatabaseHealth{Address: "db"}}
	for name, tc := range map[string]struct {
		g Group
		// want are those that are not True.
		want []string
	}{
		"healthy":  {Group{ControlPlanes: true}, nil},
		"a volume": {Group{Observations: volume}, []string{"VolumesReady False VolumeFailed"}},
		"Talos does not answer": {Group{Observations: Observations{Unread: []string{"a"}}}, []string{
			"ServicesRunning Unknown NotRead", "VolumesReady Unknown NotRead", "LinksUp Unknown NotRead", "ImageCurrent Unknown NotRead",
		}},
		"a node of another tool": {Group{Foreign: true, Silent: t0}, []string{"NodeReady Unknown NotRead"}},
		"a machine of no group":  {Group{Strays: []string{"x"}}, []string{"MachinesKnown False UnknownMachines"}},
		"a learner":              {Group{ControlPlanes: true, Observations: learner}, []string{"EtcdHealthy False MemberNotVoting"}},
		"two in one zone":        {Group{ControlPlanes: true, Zones: []string{"x", "y"}, Nodes: inOneZone}, []string{"ZonesBalanced False ZonesUneven"}},
		"during a move": {Group{ControlPlanes: true, Zones: []string{"x", "y"}, Nodes: inOneZone, Changing: true}, []string{
			"ZonesBalanced Unknown NotRead",
		}},
		"silence ends no fault": {Group{ControlPlanes: true, Silent: t0, Observations: volume}, []string{
			"NodeReady Unknown NotRead", "ServicesRunning Unknown NotRead", "VolumesReady False VolumeFailed", "LinksUp Unknown NotRead",
			"ImageCurrent Unknown NotRead", "APIReachable False APISilent", "EtcdHealthy Unknown NotRead", "LeadersElected Unknown NotRead",
			"AddonHealthy Unknown NotRead",
		}},
		"no store": {Group{ControlPlanes: true, Foreign: true, Silent: t0, Store: "away", Observations: kine}, []string{
			"NodeReady Unknown NotRead", "APIReachable Unknown StoreUnavailable", "LeadersElected Unknown NotRead", "DatabaseHealthy Unknown NotRead",
			"DatabaseSafe Unknown NotRead", "BackupsCurrent Unknown NotRead", "AddonHealthy Unknown NotRead",
		}},
	} {
		tc.g.Nodes = slices.Concat([]Node{{Name: "a", Zone: "x"}}, tc.g.Nodes)
		groups := []Conditions{OfGroup(Group{}).ByType(), OfGroup(tc.g).ByType()}
		var got []string
		for _, c := range OfCluster(groups, true) {
			if c.Status != True {
				got = append(got, string(c.Type)+" "+string(c.Status)+" "+string(c.Reason))
			}
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if slices.ContainsFunc(OfCluster(groups, false), func(c Condition) bool { return c.Status == True }) {
			t.Errorf("%s: something is True although a group has not answered", name)
		}
	}
}

func TestNodesOfNoGroup(t *testing.T) {
	rec := cluster.Record{
		Ref: cluster.Ref{Name: "demo"}, Spec: cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "new"}}},
		GroupWorkflows: []string{cluster.GroupID("demo", "leaving")}, Nodes: map[string]cluster.NodeRecord{"box": {Group: cluster.ControlPlaneGroup}},
	}
	for name, other := range map[string]bool{"demo-new-abcde": false, "demo-leaving-abcde": false, "box": false, "demo-gpu-1": true, "laptop": true} {
		if got := OfOtherNodes(rec, []live.KubeNode{{Name: name}}); len(got) > 0 != other {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
