package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Three control planes are upgraded from Talos 1.12, where one call installs and reboots. The world watches the quorum.
func TestUpgradeWaitsForAControlPlane(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(3, kubernetesBeforeUpgrade),
		func(u *upgradeStory) { u.World.SetTalos("v1.12.8") },
		(*upgradeStory).planeIsDownBefore,
		(*upgradeStory).planeGoesDownMidway,
	)
}

// bringBack starts a machine that was killed.
func (u *upgradeStory) bringBack(name string) {
	u.World.Crash(name)
	u.Pass(time.Minute)
}

func (u *upgradeStory) planeIsDownBefore() {
	down := u.Names(lives.Planes)[2]
	u.World.Kill(down)
	u.refused(api.UpgradeInput{}, down)
	u.bringBack(down)
	u.wantBoots(down)
}

// planeGoesDownMidway stops a control plane after another was upgraded. The upgrade is blocked until it is back, and never
// takes out a second one.
func (u *upgradeStory) planeGoesDownMidway() {
	left := u.Names(lives.Planes)
	next := func() string {
		what := u.asked()
		i := slices.IndexFunc(left, func(name string) bool { return strings.Contains(what, name) })
		if i < 0 {
			u.T.Fatalf("it asks for none of %v: %s", left, what)
		}
		name := left[i]
		left = slices.Delete(left, i, i+1)
		return name
	}
	u.start(api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveNode}})
	upgraded := next()
	u.Ichor("approve", lives.Demo, upgraded)
	waiting := next()
	down := left[0]
	u.World.Kill(down)
	u.Ichor("approve", lives.Demo)
	u.blocked(waiting, "etcd", down)
	u.wantBoots(upgraded)
	if u.happened(0, waiting, world.Cordoned) {
		u.T.Fatalf("%s is drained although etcd cannot do without it", waiting)
	}

	u.bringBack(down)
	u.Ichor("resume", lives.Demo)
	u.approveAll()
	u.wantVersions(lives.TalosVersions[1], kubernetesBeforeUpgrade)
	u.wantBoots(upgraded, waiting, down, down, u.first, u.second)
}
