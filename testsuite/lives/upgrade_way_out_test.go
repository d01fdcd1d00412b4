package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// One edit raises versions, and takes out a setting that they refuse. The world ends components that get it.
func TestRefusedSettingLeavesBeforeTheVersion(t *testing.T) {
	api := func(args string) string { return "cluster: {apiServer: {extraArgs: {" + args + "}}}" }
	afterCreation(t, "Kubernetes", file{planes: 1, max: 3, talos: 2, kubernetes: 1, network: api("feature-gates: AnyVolumeDataSource=true")}, func(l *life) {
		l.answers(l.file, exitInvalid, "AnyVolumeDataSource", "upgrade", demo, "--kubernetes", "v1.37.4")
		f := l.file
		f.network = ""
		l.answers(f, 0, "since the next stage refuses AnyVolumeDataSource", "upgrade", demo, "--kubernetes", "v1.37.4", "--dry-run")
		l.answers(f, 0, "Kubernetes v1.37.4", "upgrade", demo, "--kubernetes", "v1.37.4")
		l.wantNoExit()
	})
	afterCreation(t, "Talos, with a new document", file{planes: 1, max: 3, talos: 1, network: api("tls-min-version: VersionTLS13")}, func(l *life) {
		f := l.file
		f.talos, f.network = 2, "{apiVersion: v1alpha1, kind: FilesystemTrimConfig, interval: 24h}"
		l.answers(f, 0, "removes only tls-min-version", "upgrade", demo, "--dry-run")
		l.applyNow(f)
		for _, m := range l.ownMachines() {
			if strings.Contains(m.BootConfig, "tls-min-version") && m.ControlPlane || !strings.Contains(m.Config, "FilesystemTrimConfig") {
				l.t.Errorf("%s has booted with the flag, or lacks the document", m.Name)
			}
		}
	})
}

// exitOf is a component that exits with the versions of a file, until its sysctl changes.
func exitOf(component string, had, f file) components.Exit {
	exit := components.Exit{Component: component, Setting: f.settings(planes)[0], Kubernetes: kubernetesVersions[f.kubernetes]}
	if f.talos > had.talos {
		exit.Talos, exit.Kubernetes = talosVersions[f.talos], ""
	}
	return exit
}

// wantCuredFirst requires that a node is the first to get a config after some events.
func (l *life) wantCuredFirst(node string, events int) {
	l.t.Helper()
	later := l.world.Events()[events:]
	if i := slices.IndexFunc(later, func(e world.Event) bool { return e.Kind == world.Applied }); i < 0 || later[i].Machine != node {
		l.t.Errorf("%s is not the first to get a config: %v", node, later)
	}
	l.wantNoExit()
}

func (l *life) exited() string {
	all := l.ownMachines()
	return all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Exited != "" })].Name
}

func TestCorrectedSpecCuresAnUpgrade(t *testing.T) {
	one, three := file{planes: 1, max: 3}, file{planes: 3, max: 3}
	afterCreation(t, "the only API server is down, and the run has ended", one, func(l *life) {
		f := one
		f.kubernetes = 1
		l.upgradeUntil(f, exitOf(upgradeplan.ComponentAPIServer, one, f))
		l.terminate()
		l.answers(f, exitConflict, string(plan.CorrectTheSpec()), "apply", "--yes")
		l.answers(one, exitConflict, string(plan.CorrectTheSpec()), "apply", "--yes")
		l.advisedRollback("status", demo)
		f.sysctl++
		l.applyNow(f)
		l.wantNoExit()
	})
	afterCreation(t, "a file supersedes an upgrade by flags, with Kubernetes still to come", three, func(l *life) {
		f := three
		f.talos, f.kubernetes = 2, 1
		l.world.SetExits(exitOf(upgradeplan.ComponentScheduler, three, f))
		l.disturb()
		l.ichor("upgrade", demo, "--talos", talosVersions[2], "--kubernetes", kubernetesVersions[1], "--detach")
		l.awaitWayOut()
		l.leavesAlone(func() { l.answers(three, exitConflict, "holds the lock", "upgrade", demo, "--yes") })
		broken, events := l.exited(), len(l.world.Events())
		f.sysctl++
		l.file = f
		l.ichor("upgrade", demo, "-f", "-", "--yes")
		if l.wantCuredFirst(broken, events); l.unhealthy() != "" {
			l.t.Fatal(l.unhealthy())
		}
	})
	afterCreation(t, "a newer patch release, while the only API server is down", one, func(l *life) {
		f := one
		f.kubernetes = 1
		l.upgradeUntil(f, components.Exit{Component: upgradeplan.ComponentAPIServer, Setting: "kube-apiserver:" + kubernetesVersions[1]})
		l.forecast = nil
		l.answers(f, 0, "Kubernetes v1.36.4", "upgrade", demo, "--kubernetes", "v1.36.4", "--yes")
		l.wantNoExit()
	})
}

func TestRollbackThatABlockedUpgradeNames(t *testing.T) {
	one := file{planes: 1, max: 3, talos: 1}
	byHand(t, one, func(l *life) {
		f := one
		f.talos = 2
		l.upgradeUntil(f, exitOf(components.Etcd, one, f))
		l.forecast = nil
		advice.Follow(l.t, l.person("status", demo), "Blocked", remedy.GiveUpTalos(demo, l.names(planes)[0], talosVersions[1], true, true))
		l.applyNow(one)
	})
}
