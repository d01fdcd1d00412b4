package operations

import (
	"fmt"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// dies lets machines hang, and their groups notice it.
func (o *operator) dies(names ...string) {
	for _, name := range names {
		o.World.Kill(name)
	}
	time.Sleep(5 * time.Minute)
}

// A worker node dies while its flavor is sold out. Only what it would have to get is refused.
func TestDeadNodeBlocksOnlyWhatNeedsIt(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		dead, own := o.nodes[0], &o.spec.NodeGroups[0]
		o.World.SellOut(own.Flavor)
		o.dies(dead)
		passes := func() {
			t.Helper()
			o.wantTexts(fmt.Sprint(o.applied().Warnings), dead, "is unreachable")
		}
		passes()
		own.Alternatives = []cluster.Alternative{{Flavor: larger}}
		passes()
		o.spec.NodeGroups[1].Patches = patches(sysctl)
		passes()
		o.wantTexts(o.Machines("other")[0].Config, "vm.swappiness")

		own.Patches, own.Min = patches(sysctl), 1
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "recorded only the lower min", "ichor replace demo "+dead, "its state is not known")
		o.equal(o.Record().Spec.NodeGroups[0].Min, 1)

		own.Flavor, own.Alternatives = larger, nil
		o.applied("2 nodes were replaced")
		o.settles(2)
	}, func(s *cluster.Spec) {
		s.NodeGroups[0].Min = 2
		s.NodeGroups = append(s.NodeGroups, group("other", 1))
	})
}

// The change may be why the node is silent, so no later one finishes it without that node.
func TestNodeThatDiesInAChangeBlocksItsRepetition(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.spec.NodeGroups[0].Patches = patches(sysctl)
		o.once("LeaseMember "+o.nodes[0], before(func() { o.World.Kill(o.nodes[0]) }))
		o.apply(api.ApplyInput{})
		o.blocked(o.nodes[0])
		o.cancelled()
		for range 2 {
			o.apply(api.ApplyInput{})
			o.ends("Unsafe: ", "nothing was changed", "its state is not known")
			o.spec.Manifests = manifests("first", "unrelated")
		}
	})
}

// An upgrade waits for a dead control plane, unless the spec has fewer.
func TestDeadControlPlaneLeavesBeforeAnUpgrade(t *testing.T) {
	on(t, 3, 0, func(o *operator) {
		o.dies(o.plane)
		o.spec.Talos.Version = newerTalos
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "ichor replace demo "+o.plane)
		o.spec.ControlPlane.Replicas, o.spec.Updates.SingleControlPlane = 1, false
		o.mark()
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "--single-control-plane")
		o.wantUntouched()
		o.spec.Updates.SingleControlPlane = true
		o.applied()
		o.wantPlanes(1)
		o.equal(o.Machines(planes)[0].Talos, newerTalos)
	})
}

// A change that has passed over a dead node fails. Its revert passes over that node, too: without the Kubernetes API, it could not be replaced.
func TestChangeBesideADeadNodeIsTakenBack(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		o.dies(o.nodes[0])
		takesBack := func(revert func()) {
			t.Helper()
			o.cancelled()
			revert()
			o.wantTexts(fmt.Sprint(o.applied().Warnings), o.nodes[0], "is unreachable")
		}
		o.spec.Manifests = manifests(world.Broken, "cni")
		o.apply(api.ApplyInput{})
		o.blocked("is refused by an admission webhook")
		takesBack(func() { o.spec.Manifests = nil })

		o.spec.ControlPlane.Patches = patches(sysctl)
		o.once("ApplyMachineConfig", before(func() { o.hook("WaitGates", givesUp(fault.NotYet, "gate shop")) }))
		o.apply(api.ApplyInput{})
		o.blocked("gate shop")
		takesBack(func() {
			o.On("WaitGates", nil)
			o.spec.ControlPlane.Patches = nil
		})
	}, withGate)
}
