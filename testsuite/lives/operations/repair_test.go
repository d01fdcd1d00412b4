package operations

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

func withRepair(s *cluster.Spec) { s.NodeGroups[0].Repair = "auto" }

func (o *operator) repairs() bool { return o.Runs(cluster.RepairID("demo")) }

// refusesToAnswer is the machine API of a node that is reached, and says nothing.
var refusesToAnswer = edited(func(out *talosact.ObserveNodesResult) {
	out.Nodes[0] = upgradeplan.UpgradeNode{Name: out.Nodes[0].Name, Problem: "access is denied"}
})

// RepairNodes does what repairplan.NextRepair decides, and leaves no lease and no hold behind.
func TestRepairNodes(t *testing.T) {
	const ask, lease, reboot, hold, replace = "ObserveNodes", "LeaseMember", "RebootNode", "HoldNode", "ReplaceMember"
	for name, tc := range map[string]struct {
		strike func(o *operator, node string)
		steps  []string
	}{
		"a reboot helps": {func(o *operator, node string) {
			o.World.BreakKubelet(node)
			o.once(reboot, func(c rig.Call) (any, error) {
				defer o.World.MendKubelet(node)
				return c.Run()
			})
		}, []string{ask, lease, reboot, hold, lease, "ReleaseNode"}},
		"it is not known whether it reboots": {func(o *operator, node string) {
			o.World.BreakKubelet(node)
			o.hook(reboot, givesUp(fault.Invalid, "not now"))
		}, []string{ask, lease, reboot, hold, lease, replace, hold}},
		"the machine API does not answer": {func(o *operator, node string) { o.World.Kill(node) }, []string{ask, ask, ask, replace, hold}},
		"the machine API refuses": {func(o *operator, node string) {
			o.World.BreakKubelet(node)
			o.hook(ask, refusesToAnswer)
		}, []string{ask, replace, hold}},
		"it refuses, and has volumes": {func(o *operator, node string) {
			o.World.PinVolume(node, "db/data")
			o.World.StallKubelets(30*time.Minute, node)
			o.hook(ask, refusesToAnswer)
		}, []string{hold, ask, ask, ask, "ReleaseNode"}},
	} {
		t.Run(name, func(t *testing.T) {
			on(t, 1, 3, func(o *operator) {
				time.Sleep(3 * time.Minute)
				o.want(o.started(api.TypeRepairNodes) == 0, "a repair was started without a reason")
				tc.strike(o, o.nodes[0])
				o.Await("the repair begins", o.repairs)
				o.Await("the repair ends", func() bool { return !o.repairs() })
				o.settles(3)
				o.equal(o.steps(ask, lease, reboot, hold, replace, "ReleaseNode"), tc.steps)
			}, withRepair)
		})
	}
}

// A node that an upgrade has leased is not touched.
func TestRepairRespectsLeases(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		o.hook("LeaseMember", givesUp(fault.Invalid, "an upgrade works on it"))
		o.World.BreakKubelet(o.nodes[0])
		time.Sleep(40 * time.Minute)
		tries := len(o.places("LeaseMember"))
		o.want(tries >= 2 && tries < 10, "it has tried %d times", tries)
		o.wantUntouched()
	}, withRepair)
}

// People are told once of a node that Ichor does not repair, and once more when it is ready.
func TestRepairTellsPeople(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		o.World.StallKubelets(20*time.Minute, o.nodes[0])
		o.Await("the repair begins", o.repairs)
		o.Await("the repair ends", func() bool { return !o.repairs() })
		o.wantTimes("PublishNotices", 2)
		o.wantTimes("PublishNotices "+o.nodes[0], 1)
	})
}

// A group shows a hold whose workflow has ended until that is gone.
func TestGroupShowsLeftHolds(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		ctx, rec, left := o.T.Context(), o.Record(), live.LeftHold{Node: o.nodes[0], Holder: cluster.RepairID("demo")}
		bundle, err := o.World.Observed().GetObject(ctx, rec.Pinned.Bundle)
		o.Must(err)
		kube, err := o.World.Kube().Open(ctx, rec, bundle, "")
		o.Must(err)
		o.Must(kube.HoldNode(ctx, left.Node, left.Holder, false))
		o.Await("it is shown", func() bool {
			return slices.Contains(o.group(workers).Holds, left) && !o.group(workers).HoldsSeen.IsZero()
		})
		o.Must(kube.ReleaseNode(ctx, left.Node, left.Holder))
		o.Await("it is gone", func() bool { return len(o.group(workers).Holds) == 0 && o.group(workers).HoldsSeen.IsZero() })
	})
}
