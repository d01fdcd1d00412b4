package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	manager   = upgradeplan.ComponentControllerManager
	scheduler = upgradeplan.ComponentScheduler
	// harmful is a valid flag of the controller manager, on which these tests let it exit.
	harmful = "concurrent-gc-syncs"
)

// withPlanePatch returns a spec whose control planes have one more patch.
func withPlanePatch(spec, patch string) string {
	const patches = ", flavor: flex-4-2, patches: ["
	return strings.Replace(spec, patches, patches+"{inline: '"+patch+"'}, ", 1)
}

func withHarmfulFlag(spec, value string) string {
	return withPlanePatch(spec, `cluster: {controllerManager: {extraArgs: {`+harmful+`: "`+value+`"}}}`)
}

func TestLastControlPlaneWaitsForALeader(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(3, lives.KubernetesVersions[0]),
		(*upgradeStory).otherChangesLeaveLeaders,
		(*upgradeStory).configBreaksTheLeader,
		(*upgradeStory).kubernetesBreaksTheLeader,
		(*upgradeStory).talosBreaksTheLeader,
		(*upgradeStory).replacementHasNoLeader,
	)
}

func (u *upgradeStory) otherChangesLeaveLeaders() {
	since := len(u.World.Events())
	u.command(withPlanePatch(u.spec, "machine: {nodeLabels: {rack: a}}"), 0, "apply -f - --yes")
	u.WantEvents(since, world.SteppedDown, 0)
}

// awaitBlocked waits until the operation is blocked for these reasons, and returns its text.
func (u *upgradeStory) awaitBlocked(texts ...string) string {
	u.T.Helper()
	u.Await("it is blocked", func() bool { return u.Idle() || u.Progress().Blocked != "" })
	u.wantTexts(u.Progress().Blocked, texts...)
	return u.Progress().Blocked
}

// lastIsKept requires that the operation is blocked before the only control plane that is not changed, and that this one leads.
func (u *upgradeStory) lastIsKept(component string, changed func(world.Machine) bool) {
	u.T.Helper()
	blocked := u.awaitBlocked("leader election", component, "exit code 1")
	since := len(u.World.Events())
	u.Pass(2 * time.Minute)
	u.WantEvents(since, world.SteppedDown, 0)
	kept := slices.DeleteFunc(u.Machines(lives.Planes), changed)
	if leader := u.World.Leader(lives.Demo, component); len(kept) != 1 || kept[0].Name != leader {
		u.T.Fatalf("%d control planes are not changed, and %q leads", len(kept), leader)
	}
	u.wantTexts(blocked, u.Names(lives.Planes)...)
	u.command("", 0, "status demo", component+" does not keep the Lease")
	u.WantFirstLine(cluster.LifecycleID(lives.Demo), component+" does not keep the Lease")
}

func (u *upgradeStory) configBreaksTheLeader() {
	u.World.SetExits(components.Exit{Component: manager, Setting: harmful, AsLeader: true})
	for _, value := range []string{"7", "8"} { // the correction is none
		u.command(withHarmfulFlag(u.spec, value), 0, "apply -f - --yes --detach")
		u.lastIsKept(manager, func(m world.Machine) bool { return strings.Contains(m.Config, harmful) })
		u.Ichor("cancel", lives.Demo, "--detach")
		u.Await("it is cancelled", u.Idle)
	}
	u.onlyLeaderIsNotReplaced()
	u.command(u.spec, 0, "apply -f - --yes")
	u.wantLeaders()
}

func (u *upgradeStory) onlyLeaderIsNotReplaced() {
	leader, since := u.World.Leader(lives.Demo, manager), len(u.World.Events())
	said := u.command("", lives.ExitConflict, "replace demo "+leader)
	u.wantTexts(strings.Join(strings.Fields(said), " "), "It works only on "+leader, "correct the spec")
	u.WantEvents(since, world.Cordoned, 0)
	u.WantEvents(since, world.MemberRemoved, 0)
}

func (u *upgradeStory) kubernetesBreaksTheLeader() {
	u.World.SetExits(components.Exit{Component: scheduler, Kubernetes: "v1.36.0", AsLeader: true})
	var in api.UpgradeInput
	in.KubernetesVersion = lives.KubernetesVersions[1]
	u.start(in)
	u.lastIsKept(scheduler, func(m world.Machine) bool {
		return strings.Contains(m.Config, scheduler+":"+lives.KubernetesVersions[1])
	})
	u.World.SetExits()
	u.LosingResults([]string{"HandOverLeases"}, func() {
		u.Ichor("resume", lives.Demo)
		u.done()
	})
	u.wantLeaders()
}

func (u *upgradeStory) talosBreaksTheLeader() {
	u.World.SetExits(components.Exit{Component: manager, Talos: "v1.14.0", AsLeader: true})
	var in api.UpgradeInput
	in.TalosVersion = lives.TalosVersions[2]
	since := len(u.World.Events())
	u.start(in)
	u.Await("a leader steps down", func() bool {
		return slices.ContainsFunc(u.World.Events()[since:], func(e world.Event) bool { return e.Kind == world.SteppedDown })
	})
	u.Worker.Kill()
	u.StartWorker()
	u.lastIsKept(manager, func(m world.Machine) bool { return m.Talos == lives.TalosVersions[2] })
	u.World.SetExits()
	u.Ichor("resume", lives.Demo)
	u.done()
	u.wantVersions(lives.TalosVersions[2], lives.KubernetesVersions[1])
	u.wantLeaders()
}

func (u *upgradeStory) wantLeaders() {
	u.T.Helper()
	if m, s := u.World.Leader(lives.Demo, manager), u.World.Leader(lives.Demo, scheduler); m == "" || s == "" {
		u.T.Fatalf("the leaders are %q and %q", m, s)
	}
}

func TestControlPlaneHasToDoItsWork(t *testing.T) {
	tellOfUpgrades(t, lives.File{Planes: 1, Max: 3, RepairsPlanes: true}.String(),
		(*upgradeStory).onlyLeaderExits,
		(*upgradeStory).noUpgradeWithoutLeader,
		(*upgradeStory).writesFail,
		(*upgradeStory).otherElections,
		(*upgradeStory).creationHasNoLeader,
	)
}

// onlyLeaderExits has a controller manager that is ready for longer than a node has to be healthy, after each start.
func (u *upgradeStory) onlyLeaderExits() {
	u.World.SetExits(components.Exit{Component: manager, Setting: harmful, AsLeader: true})
	since := len(u.World.Events())
	u.command(withHarmfulFlag(u.spec, "7"), 0, "apply -f - --yes --detach")
	u.awaitBlocked(u.plane, manager)
	u.Ichor("cancel", lives.Demo, "--detach")
	u.Await("it is cancelled", u.Idle)
	u.command(u.spec, 0, "apply -f - --yes")
	u.wantLeaders()
	u.WantEvents(since, world.Created, 0)
	u.wantBoots()
}

func (u *upgradeStory) noUpgradeWithoutLeader() {
	u.World.Set(world.LeasesRefused, true)
	var in api.UpgradeInput
	in.TalosVersion, in.Strategy.SingleControlPlane = lives.TalosVersions[1], true
	u.refused(in, manager+" has no leader", scheduler+" has no leader", u.plane)
	u.World.Heal()
}

func (u *upgradeStory) writesFail() {
	u.command(withPlanePatch(u.spec, "machine: {nodeLabels: {rack: a}}"), 0, "apply -f - --yes --detach")
	u.Await("it has the config", func() bool { return strings.Contains(u.Machines(lives.Planes)[0].Config, "rack") })
	u.World.RefuseWrites(u.plane, true)
	u.awaitBlocked(u.plane, "kube-apiserver commits no write", "request timed out")
	u.World.RefuseWrites(u.plane, false)
	u.World.Set(world.OnlyEndpoint, true)
	u.Ichor("resume", lives.Demo)
	u.Await("it has ended", u.Idle)
	if failure := u.Failure(u.Latest()); failure != "" {
		u.T.Fatal(failure)
	}
	u.World.Heal()
}

func (u *upgradeStory) otherElections() {
	u.command(withPlanePatch(u.spec, `cluster: {controllerManager: {extraArgs: {leader-elect: "false"}}, `+
		`scheduler: {extraArgs: {leader-elect-resource-name: other}}}`), 0, "apply -f - --yes")
	if m, s := u.World.Leader(lives.Demo, manager), u.World.Leader(lives.Demo, scheduler); m != "" || s != u.plane {
		u.T.Fatalf("the leaders are %q and %q", m, s)
	}
}

func (u *upgradeStory) replacementHasNoLeader() {
	u.World.SetExits(components.Exit{Component: scheduler, AsLeader: true})
	u.command("", 1, "replace demo "+u.plane, scheduler)
}

func (u *upgradeStory) creationHasNoLeader() {
	u.Delete()
	u.World.SetExits(components.Exit{Component: scheduler, AsLeader: true})
	u.command(u.spec, 1, "provision -f -", scheduler)
}

func TestMissingLeaderIsNamed(t *testing.T) {
	lives.AfterCreation(t, "the scheduler exits", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		const problem = scheduler + " has no leader"
		l.Disturb()
		l.World.SetExits(components.Exit{Component: scheduler, Setting: l.File.Settings(lives.Planes)[0], AsLeader: true})
		l.Await("the status of the idle cluster says so", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, problem) })
		for range 24 { // it takes the Lease at each start
			l.Pass(15 * time.Second)
			l.Says(problem, "status", lives.Demo)
		}
		f := l.File
		f.Sysctl++
		l.ApplyNow(f)
		l.Pass(2 * time.Minute)
		if status := l.Run("status", lives.Demo).Out; strings.Contains(status, problem) {
			l.T.Fatalf("after the correction:\n%s", status)
		}

		l.World.SetExits(components.Exit{Component: scheduler, AsLeader: true})
		l.Ichor("backup", lives.Demo)
		l.Floor[lives.Planes] = 0
		l.World.Vanish(l.Names(lives.Planes)[0])
		endsWithoutLeader(l, "restore")
		l.LoseControlPlanes()
		endsWithoutLeader(l, "recover")
	})
}

func endsWithoutLeader(l *lives.Life, command string) {
	a := l.Tell(command, lives.Demo, "--yes")
	if a.Code != 0 {
		l.T.Fatalf("ichor %s exits with %d:\n%s%s", command, a.Code, a.Out, a.ErrOut)
	}
	l.WantTexts("the result", strings.Join(strings.Fields(a.Out), " "), "do not work yet", scheduler)
}
