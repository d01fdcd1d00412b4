package lives

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// mayMeetAnExit wants a cluster at rest that can get a newer version at once.
func mayMeetAnExit(l *life) int {
	newer := l.file.kubernetes+1 < len(kubernetesVersions) || l.file.talos+1 < len(talosVersions)
	return when(l.steady && newer && l.waves == nil && !l.file.limits.waits() && !l.ledger.paused(), 20)
}

// componentExits gives the cluster a version with which a component exits, for a setting that no check knows. People do what Ichor advises.
func (l *life) componentExits() {
	l.heal()
	if status, _ := l.source(); status.Rewritten { // until then the source takes no commit
		l.ichor("source", "resume", fleet, "--commit", l.head)
	}
	former, f := l.file, l.file
	exit := components.Exit{
		Component: oneOf(l, upgradeplan.ComponentAPIServer, upgradeplan.ComponentControllerManager, upgradeplan.ComponentScheduler,
			upgradeplan.ComponentKubelet),
		Setting: f.settings(planes)[0],
	}
	if exit.Component == upgradeplan.ComponentControllerManager || exit.Component == upgradeplan.ComponentScheduler {
		exit.AsLeader = oneOf(l, true, false)
	}
	if f.talos+1 == len(talosVersions) || f.kubernetes+1 < len(kubernetesVersions) && oneOf(l, true, false) {
		f.kubernetes++
		exit.Kubernetes = kubernetesVersions[f.kubernetes]
	} else {
		f.talos += 1 + l.draw(len(talosVersions)-1-f.talos)
		exit.Talos = talosVersions[f.talos]
	}
	l.upgradeUntil(f, exit)
	rollback := l.advisedRollback("status", demo)
	upgraded := slices.DeleteFunc(l.ownMachines(), func(m world.Machine) bool { return m.Talos == talosVersions[former.talos] })
	if rollback != nil && len(upgraded) == 1 && oneOf(l, true, false) {
		l.say("The node is rolled back, and the file is reverted.")
		l.cancel()
		l.ichor(rollback...)
		f = former
	} else {
		oneOf(l, func() {}, l.cancel, l.terminate)()
		l.say("The setting is corrected.")
		f.sysctl++
	}
	l.supersedes = true
	l.deliver(f)
	l.supersedes = false
	l.await("the cluster gets the file, without further help", l.arrived)
	l.wantNoExit()
	l.world.SetExits()
	l.putRight()
}

// upgradeUntil delivers a file, and returns when a component that exits has blocked its run.
func (l *life) upgradeUntil(f file, exit components.Exit) {
	l.t.Helper()
	l.say("A component exits with its new version: %+v.", exit)
	l.world.SetExits(exit)
	l.deliver(f)
	l.disturb()
	l.poisoned = true
	l.awaitWayOut()
}

func (l *life) awaitWayOut() {
	l.t.Helper()
	l.await("the run names the way out", func() bool { return strings.Contains(l.progress().Blocked, string(plan.CorrectTheSpec())) })
}

// advisedRollback returns the arguments of the rollback that a command names beside a corrected spec; nil if there is none.
func (l *life) advisedRollback(command ...string) []string {
	l.t.Helper()
	a := l.run(command...)
	shown := strings.Join(strings.Fields(a.out+a.errOut), " ")
	if !strings.Contains(shown, string(plan.CorrectTheSpec())) {
		l.t.Fatalf("ichor %s names no way out:\n%s%s", command[0], a.out, a.errOut)
	}
	if found := rollbackCommand.FindStringSubmatch(shown); found != nil {
		return strings.Fields(found[1])
	}
	return nil
}

var rollbackCommand = regexp.MustCompile(`ichor (rollback demo [a-z0-9-]+( --other-slot v[0-9.]+)?( --single-control-plane)?)`)

// wantNoExit requires that all components run, and that those with an election have a leader.
func (l *life) wantNoExit() {
	l.t.Helper()
	for _, m := range l.ownMachines() {
		if m.Exited != "" {
			l.t.Fatalf("on %s these have exited: %s", m.Name, m.Exited)
		}
	}
	for _, component := range []string{upgradeplan.ComponentControllerManager, upgradeplan.ComponentScheduler} {
		if !l.within(time.Minute, func() bool { return l.world.Leader(demo, component) != "" }) {
			l.t.Fatalf("%s has no leader", component)
		}
	}
}
