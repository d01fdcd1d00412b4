package operations

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func withBatch(s *cluster.Spec) { s.NodeGroups = append(s.NodeGroups, group("batch", 2)) }

var removeBatch = api.ApplyInput{RemoveGroups: []string{"batch"}, Removals: api.Removals{Shrink: true}}

// New groups come first, so that pods have a place to go, and do not wait for machines that cannot be replaced. Control planes are replaced
// before other machines. Groups are removed after that, and reduced last.
func TestOrderOfAChangeOfGroups(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		batch := o.names("batch")
		o.spec.NodeGroups[0].Flavor, o.spec.NodeGroups[1] = larger, group("db", 1)
		asking := removeBatch
		asking.Strategy.Approve = upgradeplan.ApproveStage
		o.apply(asking)
		o.asked("machines")
		o.cancelled("still to do: ", "spec.nodeGroups[db]", "spec.nodeGroups[batch]")

		o.World.SellOut(larger)
		o.apply(removeBatch)
		o.blocked("sold out")
		o.cancelled()
		o.want(len(o.names("db")) == 1 && runbook.HasGroup(o.Record().Spec, "batch"), "the groups are %v", o.Record().Spec.NodeGroups)
		o.equal(o.got(world.Cordoned), []string{})

		o.mark()
		o.World.SellOut("")
		g := &o.spec.NodeGroups[0]
		o.spec.ControlPlane.Flavor, g.Max, g.Count = larger, 1, nil
		o.apply(removeBatch)
		o.met("spec.nodeGroups[batch] is removed", "group worker was reduced from 2 to 1 machine")
		deleted := o.got(world.Deleted)
		o.equal(deleted[:3], append([]string{o.plane}, o.nodes...))
		o.equal(slices.Sorted(slices.Values(deleted[3:5])), batch)
		o.wantOrder("CordonNode "+batch[1], "DrainNode "+batch[0], "DeleteNode "+batch[0])
		o.wantOrder("CordonNode "+batch[0], "DrainNode "+batch[1], "DeleteNode "+batch[1])
		o.equal(o.Record().GroupWorkflows, []string{rig.Planes, rig.Workers, cluster.GroupID("demo", "db")})
	}, withBatch)
}

// After a sold-out flavor the former file leads back without replacing a machine.
func TestSoldOutFlavorIsTakenBack(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.World.SellOut(larger)
		o.spec.NodeGroups[0].Flavor = larger
		o.apply(api.ApplyInput{})
		o.blocked("sold out")
		o.cancelled()
		o.spec.NodeGroups[0].Flavor = "flex-4-2"
		o.applied()
		o.wantUntouched()

		// The groups get other credentials, and no node is changed.
		o.spec.Cloud.Credentials = "env:OTHER"
		o.applied()
		o.wantUntouched()
		o.World.Revoke("env:TOKEN")
		o.scale(2)
	})
}

// unlisted hides machines from the first lists of an operation, as if they were created later.
func (o *operator) unlisted(lists int, names ...string) {
	o.hook("ListMachines batch", edited(func(out *[]cloud.Machine) {
		if len(o.places("ListMachines batch")) <= lists {
			*out = slices.DeleteFunc(*out, func(m cloud.Machine) bool { return slices.Contains(names, m.Name) })
		}
	}))
}

// A budget holds up the removal of a group. A paused group finishes its creates, so a node that joins meanwhile is drained, too.
func TestRemovalOfAGroupWaitsForItsDrains(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		batch := o.names("batch")
		o.spec.NodeGroups, o.spec.Updates.Groups = o.spec.NodeGroups[:1], nil
		o.World.Set(world.BudgetBlocks, true)
		o.apply(removeBatch)
		o.blocked("PodDisruptionBudget")
		o.cancelled("; still to do: remove group batch; ")

		// The spec no longer has the settings of its drains.
		o.upgrade("", "", strategy{})
		o.blocked("PodDisruptionBudget")
		o.equal(o.World.DrainOptions(batch[0]), carefully)
		o.cancelled()
		o.start(api.TypeRollingUpgrade, api.UpgradeInput{
			Cluster: "demo", StrategyMerge: api.StrategyMerge{ReplaceStrategy: true},
			Strategy: strategy{DrainTimeout: cluster.Duration(time.Minute), Groups: []cluster.GroupStrategy{{Group: "batch"}}},
		})
		o.blocked("PodDisruptionBudget")
		o.equal(o.World.DrainOptions(batch[0]), cluster.DrainSettings{}.Options())
		o.cancelled()
		o.upgrade("", "", strategy{Groups: []cluster.GroupStrategy{{Group: "batch", Force: true}}})
		o.blocked("PodDisruptionBudget")
		o.equal(o.got(world.Deleted), []string{})

		o.mark()
		o.unlisted(1, batch[1])
		o.resume()
		o.ends("done: ")
		o.wantOrder("DrainNode "+batch[0], "CordonNode "+batch[1], "DrainNode "+batch[1])
		o.equal(o.World.DrainOptions(batch[1]), cluster.DrainOptions{Force: true, GraceSeconds: carefully.GraceSeconds})
		o.equal(o.names("batch"), []string{})
	}, withBatch, carefulWith("batch"))
}

// If the workflow of a group does not run, its creates in progress are unknown. Its machines are listed until no more can appear.
func TestGroupThatDoesNotRunIsRemoved(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.spec.NodeGroups, o.spec.Updates.Groups = o.spec.NodeGroups[:1], nil
		o.once("CommitLeg", before(func() { o.terminate(cluster.GroupID("demo", "batch")) }))
		o.hook("ListMachines batch", edited(func(out *[]cloud.Machine) {
			if len(o.places("ListMachines batch")) == 3 { // the first after the drains
				*out = nil
			}
		}))
		o.apply(removeBatch)
		o.met()
		o.wantTimes("DeleteMachine", 2)
		o.equal(o.Record().GroupWorkflows, []string{rig.Planes, rig.Workers})
	}, withBatch)
}

// Machines in a zone that their group leaves are replaced, also by a later change, and also one that has joined after the plan.
func TestMachinesLeaveAZone(t *testing.T) {
	const a, b, c = "eu-central-1a", "eu-central-1b", "eu-central-1c"
	on(t, 1, 3, func(o *operator) {
		o.spec.NodeGroups[0].Zones, o.spec.NodeGroups[0].Patches = []string{a, c}, patches(sysctl)
		o.once("ReplaceMember", givesUp(fault.Capacity, "sold out"))
		o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveStage}})
		o.asked("machine configs")
		o.scale(4)
		leave := slices.DeleteFunc(o.names(workers), func(name string) bool { return o.machine(name).Zone != b })
		o.approve("machine configs")
		o.approve("machines")
		o.blocked("sold out")
		o.cancelled()
		o.upgrade("", "", strategy{Approve: upgradeplan.ApproveStage})
		o.asked("machines")
		o.want(len(o.Record().Pending) > 0, "nothing is due, so ichor status would not know of the change without its history")
		o.approve("machines")
		o.ends("2 nodes were replaced")
		o.equal(o.got(world.Deleted), leave)
		o.want(o.applied().Unchanged && slices.ContainsFunc(o.Machines(workers), func(m world.Machine) bool { return m.Zone == c }), "the new zone is not used")
	}, func(s *cluster.Spec) {
		s.Cloud.Provider, s.Cloud.Zone, s.Network.CIDR = "aws", a, "10.200.0.0/16"
		s.ControlPlane.Flavor, s.NodeGroups[0].Flavor, s.NodeGroups[0].Zones = "t3.medium", "t3.medium", []string{a, b}
	})
}

// A node that joins with the former config while machines are replaced gets the new one from the same change.
func TestNodeJoinsDuringAReplacement(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.NodeGroups[0].Patches, o.spec.NodeGroups[1].Flavor = patches(sysctl), larger
		o.Signal(rig.Workers, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		time.Sleep(15 * time.Second) // it boots
		late := o.names(workers)[0]
		o.World.BreakKubelet(late)
		o.once("ReplaceMember", before(func() {
			o.equal(o.fate(late), "created")
			o.World.MendKubelet(late)
		}))
		o.applied()
		o.equal(o.fate(late), "created, applied")
	}, withBatch)
}

// A group is reduced to its max only with a consent for it, in its turn, and while it is not paused. A budget that holds up a drain is told.
func TestGroupIsReduced(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		shrink := api.Removals{Shrink: true}
		o.spec.NodeGroups[0].Max, o.spec.NodeGroups[0].Count = 2, nil
		o.apply(api.ApplyInput{Removals: api.Removals{Shrink: true, ShrinkGroups: []string{"other"}}})
		o.ends("done: ")
		o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", Removals: shrink, PlanOnly: true})
		o.ends("done: ")

		o.Signal(rig.Workers, api.SignalPause, api.ScaleRequest{Reason: "sale in the shop"})
		o.apply(api.ApplyInput{Removals: shrink})
		o.blocked("is paused (sale in the shop); resume it first: ichor resume demo/worker")
		o.cancelled("more machines than their max: worker (3 machines, max 2)")
		o.Signal(rig.Workers, api.SignalResume, api.ScaleRequest{})

		o.apply(api.ApplyInput{Removals: shrink, Strategy: strategy{Approve: upgradeplan.ApproveStage, Windows: windowIn(5*time.Minute, time.Hour)}})
		o.asked("reduce group worker")
		o.request(api.SignalPause, "", "paused: ")
		o.approve("reduce group worker")
		time.Sleep(time.Minute)
		o.equal(o.status().Waits, "")
		o.resume()
		o.awaitsWindow()
		o.wantUntouched()

		o.once("WaitReplaced", givesUp(fault.NotYet, "a budget blocks the drain"))
		o.blocked("reduce group worker: a budget blocks the drain")
		o.resume()
		o.want(!o.met("group worker was reduced from 3 to 2 machines").Unchanged, "that is a change")
	})
}

// A group that does not take the request for its size gets new ones, and in the end an operator is told.
func TestReductionIsRequestedAgain(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		var in api.GroupInput
		first := o.Temporal.History(o.Client.GetWorkflow(o.T.Context(), rig.Workers, "").GetRunID())[0]
		o.Must(o.Options.DataConverter.FromPayloads(first.GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
		bound := func(size int) {
			in.Min, in.Max = size, size
			o.Signal(rig.Workers, api.SignalConfigure, api.ConfigureRequest{Input: in})
		}
		reduce := func() {
			o.apply(api.ApplyInput{Removals: api.Removals{Shrink: true}, Strategy: strategy{Approve: upgradeplan.ApproveStage}})
			o.asked("reduce group worker")
			bound(3)
			o.approve("reduce group worker")
		}
		o.spec.NodeGroups[0].Max, o.spec.NodeGroups[0].Count = 2, nil
		reduce()
		o.blocked("the group keeps 3 machines, more than its max of 2")
		o.cancelled()

		reduce()
		time.Sleep(time.Second)
		o.equal(o.group(workers).Target, 3)
		bound(2)
		o.met("group worker was reduced from 3 to 2 machines")
		o.equal(len(o.got(world.Deleted)), 1)
	})
}
