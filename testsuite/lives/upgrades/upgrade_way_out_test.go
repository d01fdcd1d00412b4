package upgrades

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// One edit raises versions, and takes out a setting that they refuse. The world ends components that get it.
func TestRefusedSettingLeavesBeforeTheVersion(t *testing.T) {
	api := func(args string) string { return "cluster: {apiServer: {extraArgs: {" + args + "}}}" }
	lives.AfterCreation(t, "Kubernetes", lives.File{Planes: 1, Max: 3, Talos: 2, Kubernetes: 1, Network: api("feature-gates: AnyVolumeDataSource=true")},
		func(l *lives.Life) {
			l.Answers(l.File, lives.ExitInvalid, "AnyVolumeDataSource", "upgrade", lives.Demo, "--kubernetes", "v1.37.4")
			f := l.File
			f.Network = ""
			l.Answers(f, 0, "since the next stage refuses AnyVolumeDataSource", "upgrade", lives.Demo, "--kubernetes", "v1.37.4", "--dry-run")
			l.Answers(f, 0, "Kubernetes v1.37.4", "upgrade", lives.Demo, "--kubernetes", "v1.37.4")
			l.WantNoExit()
		})
	lives.AfterCreation(t, "Talos, with a new document", lives.File{Planes: 1, Max: 3, Talos: 1, Network: api("tls-min-version: VersionTLS13")},
		func(l *lives.Life) {
			f := l.File
			f.Talos, f.Network = 2, "{apiVersion: v1alpha1, kind: FilesystemTrimConfig, interval: 24h}"
			l.Answers(f, 0, "removes only tls-min-version", "upgrade", lives.Demo, "--dry-run")
			l.ApplyNow(f)
			for _, m := range l.OwnMachines() {
				if strings.Contains(m.BootConfig, "tls-min-version") && m.ControlPlane || !strings.Contains(m.Config, "FilesystemTrimConfig") {
					l.T.Errorf("%s has booted with the flag, or lacks the document", m.Name)
				}
			}
		})
}

// exitOf is a component that exits with the versions of a file, until its sysctl changes.
func exitOf(component string, had, f lives.File) components.Exit {
	exit := components.Exit{Component: component, Setting: f.Settings(lives.Planes)[0], Kubernetes: lives.KubernetesVersions[f.Kubernetes]}
	if f.Talos > had.Talos {
		exit.Talos, exit.Kubernetes = lives.TalosVersions[f.Talos], ""
	}
	return exit
}

// wantCuredFirst requires that a node is the first to get a config after some events.
func wantCuredFirst(l *lives.Life, node string, events int) {
	l.T.Helper()
	later := l.World.Events()[events:]
	if i := slices.IndexFunc(later, func(e world.Event) bool { return e.Kind == world.Applied }); i < 0 || later[i].Machine != node {
		l.T.Errorf("%s is not the first to get a config: %v", node, later)
	}
	l.WantNoExit()
}

func exited(l *lives.Life) string {
	all := l.OwnMachines()
	return all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Exited != "" })].Name
}

func TestCorrectedSpecFixesAnUpgrade(t *testing.T) {
	one, three := lives.File{Planes: 1, Max: 3}, lives.File{Planes: 3, Max: 3}
	lives.AfterCreation(t, "the only API server is down, and the run has ended", one, func(l *lives.Life) {
		f := one
		f.Kubernetes = 1
		l.UpgradeUntil(f, exitOf(upgradeplan.ComponentAPIServer, one, f))
		l.Terminate()
		l.Answers(f, lives.ExitConflict, string(plan.CorrectTheSpec()), "apply", "--yes")
		l.Answers(one, lives.ExitConflict, string(plan.CorrectTheSpec()), "apply", "--yes")
		l.AdvisedRollback("status", lives.Demo)
		f.Sysctl++
		l.ApplyNow(f)
		l.WantNoExit()
	})
	lives.AfterCreation(t, "a file supersedes an upgrade by flags, with Kubernetes still to come", three, func(l *lives.Life) {
		f := three
		f.Talos, f.Kubernetes = 2, 1
		l.World.SetExits(exitOf(upgradeplan.ComponentScheduler, three, f))
		l.Disturb()
		l.Ichor("upgrade", lives.Demo, "--talos", lives.TalosVersions[2], "--kubernetes", lives.KubernetesVersions[1], "--detach")
		l.AwaitWayOut()
		l.LeavesAlone(func() { l.Answers(three, lives.ExitConflict, "holds the lock", "upgrade", lives.Demo, "--yes") })
		broken, events := exited(l), len(l.World.Events())
		f.Sysctl++
		l.File = f
		l.Ichor("upgrade", lives.Demo, "-f", "-", "--yes")
		if wantCuredFirst(l, broken, events); l.Unhealthy() != "" {
			l.T.Fatal(l.Unhealthy())
		}
	})
	lives.AfterCreation(t, "a newer patch release, while the only API server is down", one, func(l *lives.Life) {
		f := one
		f.Kubernetes = 1
		l.UpgradeUntil(f, components.Exit{Component: upgradeplan.ComponentAPIServer, Setting: "kube-apiserver:" + lives.KubernetesVersions[1]})
		l.Forecast = nil
		l.Answers(f, 0, "Kubernetes v1.36.4", "upgrade", lives.Demo, "--kubernetes", "v1.36.4", "--yes")
		l.WantNoExit()
	})
}

func TestRollbackThatABlockedUpgradeNames(t *testing.T) {
	one := lives.File{Planes: 1, Max: 3, Talos: 1}
	lives.ByHand(t, one, func(l *lives.Life) {
		f := one
		f.Talos = 2
		l.UpgradeUntil(f, exitOf(components.Etcd, one, f))
		l.Forecast = nil
		advice.Follow(l.T, l.Person("status", lives.Demo), "Blocked", remedy.GiveUpTalos(lives.Demo, l.Names(lives.Planes)[0], lives.TalosVersions[1], true,
			true))
		l.ApplyNow(one)
	})
}
