package operations

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// breakNodes applies a patch that breaks all worker nodes but the first, which is skipped, and cancels that change. The gate fails from then on.
func (o *operator) breakNodes() {
	o.T.Helper()
	o.spec.NodeGroups[0].Patches = patches(broken)
	o.hook("WaitBooted", givesUp(fault.Unsafe, "not ready"))
	o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveStage, MaxUnavailable: "100%"}})
	o.asked("machine configs")
	o.skip(o.nodes[0])
	o.approve("machine configs")
	o.blocked("not ready")
	o.cancelled()
	time.Sleep(time.Minute)
	o.mark()
	o.World.Set(world.GatesFail, true)
}

func withGate(s *cluster.Spec) { s.Updates.Gates = shopGate }

// Settings that no node has had go to a broken node, and no further while a gate does not hold. A revert goes to all, broken ones first.
// Manifests follow the nodes, without which there may be no Kubernetes API, and the gates come last.
func TestUnhealthyClusterIsFixed(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		w := o.nodes
		o.breakNodes()
		o.spec.NodeGroups[0].Patches = patches(sysctl)
		o.hook(`WaitGates "shop"`, givesUp(fault.NotYet, "gate shop"))
		o.apply(api.ApplyInput{})
		o.blocked("gate shop")
		o.cancelled()
		o.equal(o.got(world.Applied), w[1:2])

		o.mark()
		o.World.Set(world.GatesFail, true)
		o.once("ApplyUpgradeManifests", before(o.World.Heal))
		o.spec.NodeGroups[0].Patches, o.spec.Manifests = nil, manifests("first", "shop")
		o.wantTexts(fmt.Sprint(o.applied().Warnings), "accepted, because this change reverts")
		o.wantOrder("ApplyMachineConfig "+w[2], "ApplyMachineConfig "+w[1], "SyncBootstrapManifests", "ApplyUpgradeManifests", `WaitGates "shop"`)
	}, withGate)
}

// A gate may need more than the nodes of one stage, so no rollout waits for it before the last.
func TestRevertOfTwoStages(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.Talos.Extensions, o.spec.Talos.Patches = []string{"siderolabs/intel-ucode"}, patches(sysctl)
		o.once("ApplyMachineConfig", before(func() { o.hook("WaitGates", givesUp(fault.NotYet, "gate shop")) }))
		o.apply(api.ApplyInput{})
		o.blocked("gate shop")
		o.cancelled()

		o.mark()
		o.World.Set(world.GatesFail, true)
		o.once("SyncBootstrapManifests", before(o.World.Heal))
		o.spec.Talos.Extensions, o.spec.Talos.Patches = nil, nil
		o.applied()
		o.wantOrder("RebootNode", "ApplyMachineConfig", "SyncBootstrapManifests", `WaitGates "shop"`)
	}, withGate)
}

func TestUnhealthyClusterRefusesOtherChanges(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		refused := func(reason fault.Reason) {
			o.T.Helper()
			err := o.Wait(o.run, nil)
			o.want(runbook.KindOf(err) == fault.Unsafe && runbook.ReasonOf(err) == reason, "%v, for the reason %q", err, runbook.ReasonOf(err))
			o.wantUntouched()
		}
		o.World.Set(world.GatesFail, true)
		o.spec.NodeGroups[0].Patches = patches(sysctl) // it takes nothing back
		o.apply(api.ApplyInput{})
		refused(fault.Unhealthy)

		o.mark()
		o.breakNodes()
		o.spec.NodeGroups[0].Patches, o.spec.Talos.Version = nil, newerTalos
		o.apply(api.ApplyInput{})
		refused(fault.Unhealthy)

		o.spec.Talos.Version = talos
		o.once("CheckUpgrade", edited(func(out *preflight.CheckUpgradeResult) {
			out.Problems = append(out.Problems, plan.Refusal{Field: "store", Reason: "is full"})
		}))
		o.apply(api.ApplyInput{})
		refused("")

		// A revert ends without a node that gives no answer, once that is skipped.
		o.heal()
		o.World.Kill(o.nodes[0])
		o.apply(api.ApplyInput{})
		o.blocked(o.nodes[0])
		o.skip(o.nodes[0])
		o.ends("done: ", "skipped: "+o.nodes[0])
		o.want(o.machine(o.nodes[1]).Ready, "%s is still broken", o.nodes[1])
	}, withGate)
}

// A node with an older Talos gets the recorded one only in a healthy cluster: neither as a fix, nor after one that has not helped.
func TestOlderNodeWaitsForAHealthyCluster(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		o.once("LeaseMember "+o.nodes[0], givesUp(fault.Invalid, "not now"))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked("not now")
		o.skip(o.nodes[0])
		o.ends("done: ")
		o.spec.Talos.Version = newerTalos

		o.mark()
		o.World.Set(world.GatesFail, true)
		o.apply(api.ApplyInput{})
		o.ends("Unsafe: ", "gate shop")
		o.wantUntouched()

		o.mark()
		o.spec.NodeGroups[0].Patches = patches(broken)
		o.hook("WaitBooted", givesUp(fault.Unsafe, "not ready"))
		o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveStage}})
		o.asked("Talos")
		o.skip(o.nodes[0])
		o.approve("Talos")
		o.approve("machine configs")
		o.blocked("not ready")
		o.cancelled()

		o.mark()
		o.World.Set(world.GatesFail, true)
		o.spec.NodeGroups[0].Patches = nil
		o.apply(api.ApplyInput{})
		for range 2 {
			o.blocked("gate shop", "before nodes with older versions are upgraded")
			o.want(o.machine(o.nodes[1]).Ready && len(o.got(world.Installed)) == 0, "it has done %v", o.World.Events()[o.events:])
			o.resume()
		}
		o.blocked("gate shop")
		o.heal()
		o.resume()
		o.met()
		o.equal(o.got(world.Installed), o.nodes[:1])
	}, withGate)
}

// That Kubernetes had no ready node when the run began says nothing about the time of its approval.
func TestBrokenControlPlaneIsDrainedIfKubernetesServesAgain(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		for _, again := range []bool{false, true} {
			o.spec.ControlPlane.Patches = patches(env, broken)
			o.hook("WaitBooted", givesUp(fault.Unsafe, "not ready"))
			o.apply(api.ApplyInput{})
			o.blocked("not ready")
			o.cancelled()
			time.Sleep(time.Minute)

			o.mark()
			o.hook("ObserveNodes", edited(func(out *talosact.ObserveNodesResult) {
				for i := range out.Nodes {
					out.Nodes[i].NodeReady = out.Nodes[i].NodeReady && len(o.got(world.Rebooted)) > 0
				}
			}))
			o.spec.ControlPlane.Patches = nil
			o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveStage}})
			if o.asked("machine configs"); again {
				o.heal()
			}
			o.approve("machine configs")
			o.met()
			o.equal(len(o.places("DrainForWork")) > 0, again)
		}
	})
}

// The endpoint admits new administrators before the nodes do, new machines get them once a node has kept them, and former ones lose access last.
func TestAdministratorsChange(t *testing.T) {
	const former = "198.51.100.0/24"
	on(t, 1, 1, func(o *operator) {
		o.spec.Network.AdminCIDRs = []string{"127.0.0.0/8", "203.0.113.0/24"}
		o.hook("ApplyMachineConfig", func(c rig.Call) (any, error) {
			recorded, first := o.Record().Spec.Network.AdminCIDRs, strings.Contains(c.WorkflowID, o.plane)
			o.want(o.World.Admits(former) && o.World.Admits("203.0.113.0/24") && slices.Contains(recorded, former) == first, "%s: %v", c.WorkflowID, recorded)
			if first {
				return c.Run()
			}
			return givesUp(fault.Unsafe, "the node went back")(c)
		})
		o.apply(api.ApplyInput{})
		o.blocked("the node went back")
		o.cancelled("previous administrators keep access until the next upgrade ends: " + former)
		o.wantTexts(fmt.Sprint(o.drift().Differences), "has left access to "+former)

		// Without a history, ichor status has no other evidence of the nodes that are left than what is due.
		o.heal()
		o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveStage}})
		o.asked("machine configs")
		o.want(o.Record().Pending.Has(cluster.WorkGroups), "due are %v", o.Record().Pending)
		o.approve("machine configs")
		o.met()
		o.want(!o.World.AdmitsAnywhere("198.51.100.1"), "former administrators have access")
	}, func(s *cluster.Spec) { s.Network.AdminCIDRs = append(s.Network.AdminCIDRs, former) })
}
