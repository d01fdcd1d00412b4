package operations

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Worker nodes change beside a dead control plane, and a change of theirs is taken back. What it would have to get is refused.
func TestDeadControlPlaneBlocksOnlyWhatNeedsIt(t *testing.T) {
	on(t, 3, 1, func(o *operator) {
		group := &o.spec.NodeGroups[0]
		o.dies(o.plane)
		passes := func(texts ...string) {
			t.Helper()
			o.wantTexts(fmt.Sprint(o.applied(texts...).Warnings), o.plane, "is unreachable")
		}
		group.Patches, group.Extensions = patches(env), []string{"siderolabs/zfs"}
		passes()
		o.wantTexts(o.Machines(workers)[0].Config, "EDITION")
		o.equal(len(o.got(world.Installed)), 1)
		group.Flavor = larger
		passes("1 node was replaced")

		group.Labels = map[string]string{"tier": "web"}
		o.hook("WaitGates", givesUp(fault.NotYet, "its pods are not ready"))
		o.apply(api.ApplyInput{})
		o.blocked("its pods are not ready")
		o.cancelled()
		o.mark()
		group.Labels = nil
		passes()

		o.mark()
		o.spec.Talos.Patches = patches(sysctl)
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "nothing was changed", "ichor replace demo "+o.plane)
		o.wantUntouched()
		o.replace(o.plane)
		o.ends("done: ")
		o.applied()
	})
}

// A control plane without a machine blocks no more than a dead one.
func TestDeletedControlPlaneBlocksOnlyWhatNeedsIt(t *testing.T) {
	on(t, 3, 1, func(o *operator) {
		o.World.Vanish(o.plane)
		o.Await("it is missed", func() bool { return o.group(planes).Failure != nil })
		o.spec.NodeGroups[0].Patches = patches(sysctl)
		o.apply(api.ApplyInput{})
		o.ends("done: ", "2 joined control planes instead of 3")
		o.wantTexts(o.Machines(workers)[0].Config, "vm.swappiness")
	})
}

// The rest of a change waits for a node that has died in it, and whose flavor is sold out.
func TestRefusedChangeRecordsWhatCuresItsDeadNode(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		dead, group := o.nodes[0], &o.spec.NodeGroups[0]
		group.Patches = patches(sysctl)
		o.once("LeaseMember "+dead, before(func() { o.World.Kill(dead) }))
		o.apply(api.ApplyInput{})
		o.blocked(dead)
		o.cancelled()
		o.World.SellOut(group.Flavor)

		group.Alternatives, group.Repair = []cluster.Alternative{{Flavor: larger}}, cluster.RepairAuto
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "recorded only the alternatives and the setting repair", "its state is not known")
		o.Await("it is replaced", func() bool { return slices.Contains(o.got(world.Deleted), dead) })
		o.settles(1)
		o.equal(o.Machines(workers)[0].Flavor, larger)
		o.applied()
	})
}

// Neither the change nor its revert has anything for the dead node.
func TestCancelledRevertPassesADeadNode(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		o.dies(o.nodes[0])
		o.hook("WaitGates", givesUp(fault.NotYet, "its pods are not ready"))
		for _, set := range [][]cluster.Source{patches(sysctl), nil} {
			o.spec.ControlPlane.Patches = set
			o.apply(api.ApplyInput{})
			o.blocked("its pods are not ready")
			o.cancelled()
		}
		o.On("WaitGates", nil)
		o.wantTexts(fmt.Sprint(o.applied().Warnings), o.nodes[0], "is unreachable")
	})
}

// Two of five control planes leave before an upgrade: a dead one of zone a, and one of zone b, although that of zone c is the youngest.
func TestPreflightChecksTheControlPlanesThatStay(t *testing.T) {
	const a, b, c = "eu-central-1a", "eu-central-1b", "eu-central-1c"
	on(t, 5, 0, func(o *operator) {
		in := func(zone string) string {
			all := o.Machines(planes)
			return all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Zone == zone })].Name
		}
		time.Sleep(time.Minute)
		o.replace(in(c))
		o.ends("done: ")
		o.dies(in(a))
		o.spec.ControlPlane.Replicas, o.spec.ControlPlane.Patches = 3, patches(sysctl)
		o.applied()
		var checked, zones []string
		for _, n := range rig.Inputs[preflight.CheckUpgradeInput](o.Rig, "CheckUpgrade")[0].Nodes {
			checked, zones = append(checked, n.Node.Name), append(zones, o.machine(n.Node.Name).Zone)
		}
		o.equal(slices.Sorted(slices.Values(checked)), o.names(planes))
		o.equal(slices.Sorted(slices.Values(zones)), []string{a, b, c})
	}, func(s *cluster.Spec) {
		s.Cloud.Provider, s.Cloud.Zone, s.Network.CIDR, s.NodeGroups[0].Flavor = "aws", a, "10.200.0.0/16", "t3.medium"
		s.ControlPlane.Flavor, s.ControlPlane.Zones = "t3.medium", []string{a, b, c}
	})
}
