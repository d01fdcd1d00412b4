package upgrades

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Nodes that are deleted hold up no step of an upgrade or of a rotation. One that only hangs does.
func TestNodesLeaveDuringAnUpgrade(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(1, lives.KubernetesVersions[0]),
		(*upgradeStory).leaveDuringPulls,
		interruptedAt("", "intel-ucode"),
		interruptedAt("InstallTalos", "iscsi-tools"),
		(*upgradeStory).removedInBlockedDrain,
		(*upgradeStory).silentUntilRemoved,
		(*upgradeStory).removedAfterItsFailure,
		(*upgradeStory).removedInBlockedRotation,
	)
}

// schedules waits until a running workflow schedules an activity for a node.
func (u *upgradeStory) schedules(activity, node string) {
	u.T.Helper()
	u.Soon(activity+" for "+node, func() bool {
		return slices.ContainsFunc(u.Temporal.Runs(), func(r temporal.Run) bool {
			if !api.Running(r.Status) || r.Type == api.TypeScaleNodeGroup {
				return false
			}
			for _, e := range u.Temporal.History(r.RunID) {
				a := e.GetActivityTaskScheduledEventAttributes()
				if a.GetActivityType().GetName() == activity && bytes.Contains(a.GetInput().GetPayloads()[0].GetData(), []byte(node)) {
					return true
				}
			}
			return false
		})
	})
}

// endsUnblocked wants the upgrade to succeed soon, without ever asking for help.
func (u *upgradeStory) endsUnblocked() {
	u.T.Helper()
	ended := u.Within(15*time.Minute, func() bool {
		if why := u.UpgradeStatus().Blocked; why != "" {
			u.T.Fatalf("the upgrade is blocked: %s", why)
		}
		return u.Idle()
	})
	if !ended {
		u.T.Fatalf("the upgrade has not ended: %+v", u.UpgradeStatus().Nodes)
	}
	u.done()
	u.twoWorkersServe()
}

func (u *upgradeStory) twoWorkersServe() {
	u.T.Helper()
	u.command("", 0, "scale "+upgradedGroup+" --to 2")
	u.Await("two worker nodes are ready", func() bool {
		members := u.group().Members
		return len(members) == 2 && !slices.ContainsFunc(members, func(m api.GroupMember) bool { return !m.Ready() || !u.Exists(m.Name) })
	})
	u.wantReleased()
}

func (u *upgradeStory) leaveDuringPulls() {
	in := api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}
	in.KubernetesVersion = lives.KubernetesVersions[1]
	u.start(in)
	u.schedules("PullComponentImages", u.second)
	u.World.Vanish(u.first)
	u.AutoscalerRemoves(u.second)
	u.endsUnblocked()
	u.wantVersions(lives.TalosVersions[1], lives.KubernetesVersions[1])
}

// interruptedAt has the cloud take back a machine during an activity for it; without one, just before the upgrade.
func interruptedAt(activity, extension string) func(*upgradeStory) {
	return func(u *upgradeStory) {
		if activity == "" {
			u.World.Vanish(u.first)
		}
		u.start(lives.UpgradeTo(extension))
		if activity != "" {
			u.schedules(activity, u.first)
			u.World.Vanish(u.first)
		}
		u.endsUnblocked()
	}
}

func (u *upgradeStory) removedInBlockedDrain() {
	u.start(lives.UpgradeTo("intel-ucode"))
	u.schedules("PullImage", u.second) // the first worker node has begun
	u.World.Set(world.BudgetBlocks, true)
	u.blocked(u.first, "drain")
	u.World.Heal() // which resumes nothing
	u.AutoscalerRemoves(u.first)
	u.done()
	u.twoWorkersServe()
}

// silentUntilRemoved has a node hang before its turn. The group's repairs are slower than the autoscaler here.
func (u *upgradeStory) silentUntilRemoved() {
	u.start(lives.UpgradeTo("iscsi-tools"))
	u.schedules("InstallTalos", u.first)
	u.World.Kill(u.second)
	u.blocked(u.second, "does not answer")
	u.Pass(6 * time.Minute)
	u.blocked(u.second, "does not answer")
	u.AutoscalerRemoves(u.second)
	u.done()
	u.twoWorkersServe()
}

// removedAfterItsFailure has the autoscaler remove a node that the upgrade has broken. The next one stays as it is.
func (u *upgradeStory) removedAfterItsFailure() {
	since := len(u.World.Events())
	u.start(lives.UpgradeTo("intel-ucode"))
	u.schedules("WaitGates", u.first)
	u.World.Kill(u.first)
	u.AutoscalerRemoves(u.first)
	u.blocked(u.first)
	u.Pass(6 * time.Minute)
	u.blocked(u.first)
	if u.happened(since, u.second, world.Cordoned) {
		u.T.Fatalf("%s was drained after the failure of %s", u.second, u.first)
	}
	u.Ichor("skip-node", lives.Demo, u.first)
	u.done()
	u.twoWorkersServe()
}

func (u *upgradeStory) removedInBlockedRotation() {
	u.Ichor("rotate", lives.Demo, "bootstrap-token", "--yes", "--detach")
	u.schedules("ApplyMachineConfig", u.plane)
	u.World.Kill(u.second)
	u.Await("the rotation is blocked", func() bool {
		var p api.Progress
		u.query(u.Latest().ID, api.QueryProgress, &p)
		return p.Blocked != ""
	})
	u.AutoscalerRemoves(u.second)
	u.Succeeds()
}
