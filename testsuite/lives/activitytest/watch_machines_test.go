package activitytest

import (
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

type members = []wire.MemberFact

func fact(id, cloudID string, edits ...func(*wire.MemberFact)) wire.MemberFact {
	f := wire.MemberFact{ID: id, CloudID: cloudID, Name: "demo-worker-" + id, State: cloud.MachineRunning, ProviderID: "fake://" + cloudID}
	for _, edit := range edits {
		edit(&f)
	}
	return f
}

func wasReady(f *wire.MemberFact) { f.Joined, f.NodeReady = true, true }

func kubeNode(id, cloudID string, ready bool, memory int64) live.KubeNode {
	n := live.KubeNode{Name: "demo-worker-" + id, ProviderID: "fake://" + cloudID, Ready: ready}
	n.Capacity = cluster.NodeResources{MilliCPU: 2000, MemoryBytes: memory, StorageBytes: memory, Pods: 110}
	n.Allocatable = n.Capacity
	n.Allocatable.MemoryBytes -= 10
	return n
}

func sizeOf(n live.KubeNode) *watch.Observed {
	return &watch.Observed{Capacity: n.Capacity, Allocatable: n.Allocatable}
}

func shown(machines ...cloud.Machine) change { return func(c *scene) { c.ShowMachines(machines...) } }

func runs(id, cloudID string) cloud.Machine { return listed(id, cloudID, cloud.MachineRunning) }

var nodeA = kubeNode("a", "1", true, 100)

func TestInspectGroup(t *testing.T) {
	type result = watch.InspectGroupResult
	a, none, gpu := members{fact("a", "1", wasReady)}, wire.KubeTarget{None: true}, kubeNode("g", "c", true, 300)
	gpu.Capacity.GPUs, gpu.Capacity.GPUResource = 2, "nvidia.com/gpu"
	for name, tc := range map[string]struct {
		set    change
		kube   wire.KubeTarget
		known  members
		result result
		want   outcome
	}{
		"as it was":                       {both(shown(runs("a", "1")), onlyNodes(nodeA)), ofCluster, a, result{Observed: sizeOf(nodeA)}, ok},
		"the last of two is no duplicate": {both(shown(runs("a", "9")), onlyNodes()), ofCluster, a, result{Missing: []string{"a"}}, ok},
		"a node of another machine": {
			both(shown(runs("a", "1")), onlyNodes(kubeNode("a", "9", true, 0))), ofCluster, a,
			result{NotReady: []string{"a"}},
			ok,
		},
		"no way to Kubernetes":             {both(shown(runs("a", "1")), kubeAway), none, a, result{}, ok},
		"a list that fails proves nothing": {set(world.CloudAway), ofCluster, a, result{}, unavailable()},
		"only a node that was there is told": {
			both(shown(runs("a", "1"), runs("b", "2")), onlyNodes()), ofCluster, members{a[0], fact("b", "2")}, result{NotReady: []string{"a"}}, ok,
		},
		"Kubernetes is silent": {
			both(shown(runs("a", "1")), kubeAway), ofCluster,
			members{a[0], fact("b", "2", wasReady)},
			result{Missing: []string{"b"}, Unseen: "call: it fails"},
			ok,
		},
		"the least of what was seen": {
			both(shown(runs("a", "1"), runs("b", "2"), runs("g", "c"), runs("z", "3")), onlyNodes(
				kubeNode("a", "1", true, 200), kubeNode("b", "2", true, 150), gpu, live.KubeNode{Name: "demo-worker-z", ProviderID: "fake://3", Ready: true})),
			ofCluster,
			members{a[0], fact("b", "2", wasReady), fact("g", "c", wasReady), fact("z", "3", wasReady)},
			result{Observed: sizeOf(kubeNode("b", "2", true, 150))},
			ok,
		},
		"a failed machine of a group that reads no nodes": {
			shown(listed("a", "1", cloud.MachineFailed)),
			wire.KubeTarget{None: true},
			a,
			result{NotReady: []string{"a"}, Reported: []watch.ReportedState{{ID: "a", State: cloud.MachineFailed, Note: "the cloud reports failed"}}},
			ok,
		},
		"everything at once": {
			both(onlyNodes(nodeA, kubeNode("n", "4", false, 50)), shown(
				runs("a", "1"), runs("a", "9"), listed("s", "2", cloud.MachineStopped), listed("f", "3", cloud.MachineFailed), runs("n", "4"), runs("x", "5"),
				listed("l", "6", cloud.MachineUnknown), listed("r", "8", cloud.MachineCreating))),
			ofCluster,
			members{
				a[0], fact("f", "3", wasReady), fact("gone", "7", wasReady), fact("l", "6", wasReady), fact("n", "4", wasReady), fact("r", "8", wasReady),
				fact("s", "2"),
			},
			result{
				Missing: []string{"gone"}, Stopped: []string{"s"}, NotReady: []string{"f", "n"}, Observed: sizeOf(nodeA),
				Reported:   []watch.ReportedState{{ID: "f", State: cloud.MachineFailed, Note: "the cloud reports failed"}},
				Duplicates: []cloud.MachineRef{runs("a", "9").Ref}, Unknown: []cloud.Machine{runs("x", "5")},
			},
			ok,
		},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			tc.set(c)
			equal(c, tc.result, act(c, c.InspectGroup, watch.InspectGroupInput{Owner: ofWorkers, Kube: tc.kube, Known: tc.known}, tc.want))
		})
	}
}

func TestWatchGroup(t *testing.T) {
	type result = watch.WatchGroupResult
	booting := func(f *wire.MemberFact) { f.State, f.ProviderID = cloud.MachineCreating, "" }
	reported := func(state cloud.MachineState, why cloud.Refusal) wire.MemberFact {
		return fact("a", "1", func(f *wire.MemberFact) {
			f.State, f.Detail, f.Refusal = state, "the cloud reports "+string(state), why
		})
	}
	refused := listed("a", "1", cloud.MachineFailed)
	refused.Refusal = cloud.Refusal{Kind: fault.Capacity, Message: "no host"}
	a, boots, ready := members{fact("a", "1")}, members{fact("a", "1", booting)}, members{fact("a", "1", wasReady)}
	fresh := fact("a", "1", func(f *wire.MemberFact) { f.Fresh = true })
	unseen := fresh
	unseen.Detail = "no Node object yet"
	for name, tc := range map[string]struct {
		set    change
		kube   wire.KubeTarget
		known  members
		result result
		want   outcome
	}{
		"deleted by hand while it boots": {
			shown(listed("a", "1", cloud.MachineCreating)), ofCluster,
			members{boots[0], fact("b", "2", booting)},
			result{Members: members{reported(cloud.MachineCreating, cloud.Refusal{}), fact("b", "2", booting)}, Missing: []string{"b"}},
			ok,
		},
		"not listed yet is not gone": {
			both(shown(listed("a", "1", cloud.MachineUnknown)), onlyNodes(nodeA)), ofCluster, a,
			result{Members: ready, Answered: true, Observed: sizeOf(nodeA)},
			ok,
		},
		"a new one may be missing from all that is read": {
			both(shown(runs("b", "2")), onlyNodes(kubeNode("b", "2", true, 0))), ofCluster,
			members{fresh, fact("b", "2")},
			result{Members: members{unseen, fact("b", "2", wasReady)}, Answered: true},
			ok,
		},
		"through a kubeconfig": {
			both(shown(runs("a", "1")), onlyNodes(kubeNode("a", "1", true, 0))),
			wire.KubeTarget{Kubeconfig: "env:CONFIG"},
			a,
			result{Members: ready, Answered: true},
			ok,
		},
		"refused after its create": {shown(refused), ofCluster, boots, result{Members: members{reported(cloud.MachineFailed, refused.Refusal)}}, ok},
		"its duplicate may have pods": {
			shown(refused, runs("a", "2")), ofCluster, boots,
			result{Members: members{reported(cloud.MachineFailed, cloud.Refusal{})}},
			ok,
		},
		"deleted while it joins": {asIs, ofCluster, a, result{Members: a, Missing: []string{"a"}}, ok},
		"a refused list": {
			fails("ListMachines", fault.Unauthorized), ofCluster, a,
			result{Members: a, Unseen: activities.APISilent},
			unauthorized(),
		},
		"ready without Kubernetes": {both(shown(runs("a", "1")), kubeAway), wire.KubeTarget{None: true}, a, result{Members: ready}, ok},
	} {
		Setup{Planes: 1}.run(t, name, func(c *scene) {
			tc.set(c)
			equal(c, tc.result, act(c, c.WatchGroup, watch.WatchGroupInput{Owner: ofWorkers, Kube: tc.kube, Known: tc.known}, tc.want))
		})
	}
}

// byProviderID is a cloud whose controller cannot find nodes by their names.
type byProviderID struct{ Provider }

func (b byProviderID) Capabilities() cloud.Capabilities {
	caps := b.Provider.Capabilities()
	caps.NodesByProviderID = true
	return caps
}

func (c *scene) joining() members {
	return members{{ID: "a", CloudID: c.machine(w1).CloudID, Name: w1.Node.Name, State: cloud.MachineRunning}}
}

// There nodes get their provider IDs, with a second attempt if the first fails. On other clouds nothing is written.
func TestWatchGroupNamesMachines(t *testing.T) {
	for byID, want := range map[bool]int{true: 2, false: 0} {
		small.test(t, func(c *scene) {
			if byID {
				c.accounts.wrap = func(p Provider) cloud.Provider { return byProviderID{p} }
			}
			c.answer("SetProviderID", failure(fault.Conflict))
			nodeObject(w1, func(n *live.KubeNode) {
				if c.sent("SetProviderID") < 2 {
					n.ProviderID, n.Uninitialized = "", true
				}
			})(c)
			got := c.joining()
			for range 3 { // it tells what has changed, and is asked again
				got = act(c, c.WatchGroup, watch.WatchGroupInput{Owner: ofWorkers, Known: got}).Members
			}
			c.want(c.sent("SetProviderID", w1) == want && got[0].NodeReady == byID, got, c.asked("SetProviderID"))
		})
	}
}

// While all machines run, their nodes are read five times as often as the list of the cloud.
func TestWatchGroupSparesTheAccount(t *testing.T) {
	small.test(t, func(c *scene) {
		kubeAway(c)
		known := act(c, c.WatchGroup, watch.WatchGroupInput{Owner: ofWorkers, Known: c.joining()}).Members
		act(c, c.WatchGroup, watch.WatchGroupInput{Owner: ofWorkers, Known: known})
		lists, checks := len(c.asked("ListMachines")), len(c.asked("Nodes"))
		c.want(lists > 0 && checks > 10 && lists <= checks/5+2, lists, checks)
	})
}
