package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Three control planes are upgraded from Talos 1.12, where one call installs and reboots. The world watches the quorum.
func TestUpgradeWaitsForAControlPlane(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(3, kubernetesBeforeUpgrade),
		func(u *upgradeStory) { u.world.SetTalos("v1.12.8") },
		(*upgradeStory).planeIsDownBefore,
		(*upgradeStory).planeGoesDownMidway,
	)
}

// bringBack starts a machine that was killed.
func (u *upgradeStory) bringBack(name string) {
	u.world.Crash(name)
	u.pass(time.Minute)
}

func (u *upgradeStory) planeIsDownBefore() {
	down := u.names(planes)[2]
	u.world.Kill(down)
	u.refused(api.UpgradeInput{}, down)
	u.bringBack(down)
	u.wantBoots(down)
}

// planeGoesDownMidway stops a control plane after another was upgraded. The upgrade is blocked until it is back, and never
// takes out a second one.
func (u *upgradeStory) planeGoesDownMidway() {
	left := u.names(planes)
	next := func() string {
		what := u.asked()
		i := slices.IndexFunc(left, func(name string) bool { return strings.Contains(what, name) })
		if i < 0 {
			u.t.Fatalf("it asks for none of %v: %s", left, what)
		}
		name := left[i]
		left = slices.Delete(left, i, i+1)
		return name
	}
	u.start(api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveNode}})
	upgraded := next()
	u.ichor("approve", demo, upgraded)
	waiting := next()
	down := left[0]
	u.world.Kill(down)
	u.ichor("approve", demo)
	u.blocked(waiting, "etcd", down)
	u.wantBoots(upgraded)
	if u.happened(0, waiting, world.Cordoned) {
		u.t.Fatalf("%s is drained although etcd cannot do without it", waiting)
	}

	u.bringBack(down)
	u.ichor("resume", demo)
	u.approveAll()
	u.wantVersions(talosVersions[1], kubernetesBeforeUpgrade)
	u.wantBoots(upgraded, waiting, down, down, u.first, u.second)
}
