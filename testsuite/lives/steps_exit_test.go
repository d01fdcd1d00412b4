package lives

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// mayMeetAnExit wants a cluster at rest that can get a newer version at once.
func mayMeetAnExit(l *Life) int {
	newer := l.File.Kubernetes+1 < len(KubernetesVersions) || l.File.Talos+1 < len(TalosVersions)
	return When(l.Steady && newer && l.waves == nil && !l.File.Limits.waits() && !l.ledger.paused(), 20)
}

// componentExits gives the cluster a version with which a component exits, for a setting that no check knows. People do what Ichor advises.
func (l *Life) componentExits() {
	l.Heal()
	if status, _ := l.Source(); status.Rewritten { // until then the source takes no commit
		l.Ichor("source", "resume", Fleet, "--commit", l.Head)
	}
	former, f := l.File, l.File
	exit := components.Exit{
		Component: oneOf(l, upgradeplan.ComponentAPIServer, upgradeplan.ComponentControllerManager, upgradeplan.ComponentScheduler,
			upgradeplan.ComponentKubelet),
		Setting: f.Settings(Planes)[0],
	}
	if exit.Component == upgradeplan.ComponentControllerManager || exit.Component == upgradeplan.ComponentScheduler {
		exit.AsLeader = oneOf(l, true, false)
	}
	if f.Talos+1 == len(TalosVersions) || f.Kubernetes+1 < len(KubernetesVersions) && oneOf(l, true, false) {
		f.Kubernetes++
		exit.Kubernetes = KubernetesVersions[f.Kubernetes]
	} else {
		f.Talos += 1 + l.draw(len(TalosVersions)-1-f.Talos)
		exit.Talos = TalosVersions[f.Talos]
	}
	l.UpgradeUntil(f, exit)
	rollback := l.AdvisedRollback("status", Demo)
	upgraded := slices.DeleteFunc(l.OwnMachines(), func(m world.Machine) bool { return m.Talos == TalosVersions[former.Talos] })
	if rollback != nil && len(upgraded) == 1 && oneOf(l, true, false) {
		l.Say("The node is rolled back, and the file is reverted.")
		l.Cancel()
		l.Ichor(rollback...)
		f = former
	} else {
		oneOf(l, func() {}, l.Cancel, l.Terminate)()
		l.Say("The setting is corrected.")
		f.Sysctl++
	}
	l.supersedes = true
	l.Deliver(f)
	l.supersedes = false
	l.Await("the cluster gets the file, without further help", l.Arrived)
	l.WantNoExit()
	l.World.SetExits()
	l.PutRight()
}
