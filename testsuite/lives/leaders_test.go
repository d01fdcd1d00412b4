package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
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
	tellOfUpgrades(t, upgradeSpec(3, kubernetesVersions[0]),
		(*upgradeStory).otherChangesLeaveLeaders,
		(*upgradeStory).configBreaksTheLeader,
		(*upgradeStory).kubernetesBreaksTheLeader,
		(*upgradeStory).talosBreaksTheLeader,
		(*upgradeStory).replacementHasNoLeader,
	)
}

func (u *upgradeStory) otherChangesLeaveLeaders() {
	since := len(u.world.Events())
	u.command(withPlanePatch(u.spec, "machine: {nodeLabels: {rack: a}}"), 0, "apply -f - --yes")
	u.wantEvents(since, world.SteppedDown, 0)
}

// awaitBlocked waits until the operation is blocked for these reasons, and returns its text.
func (u *upgradeStory) awaitBlocked(texts ...string) string {
	u.t.Helper()
	u.await("it is blocked", func() bool { return u.idle() || u.progress().Blocked != "" })
	u.wantTexts(u.progress().Blocked, texts...)
	return u.progress().Blocked
}

// lastIsKept requires that the operation is blocked before the only control plane that is not changed, and that this one leads.
func (u *upgradeStory) lastIsKept(component string, changed func(world.Machine) bool) {
	u.t.Helper()
	blocked := u.awaitBlocked("leader election", component, "exit code 1")
	since := len(u.world.Events())
	u.pass(2 * time.Minute)
	u.wantEvents(since, world.SteppedDown, 0)
	kept := slices.DeleteFunc(u.machines(planes), changed)
	if leader := u.world.Leader(demo, component); len(kept) != 1 || kept[0].Name != leader {
		u.t.Fatalf("%d control planes are not changed, and %q leads", len(kept), leader)
	}
	u.wantTexts(blocked, u.names(planes)...)
	u.command("", 0, "status demo", component+" does not keep the Lease")
	u.wantFirstLine(cluster.LifecycleID(demo), component+" does not keep the Lease")
}

func (u *upgradeStory) configBreaksTheLeader() {
	u.world.SetExits(components.Exit{Component: manager, Setting: harmful, AsLeader: true})
	for _, value := range []string{"7", "8"} { // the correction is none
		u.command(withHarmfulFlag(u.spec, value), 0, "apply -f - --yes --detach")
		u.lastIsKept(manager, func(m world.Machine) bool { return strings.Contains(m.Config, harmful) })
		u.ichor("cancel", demo, "--detach")
		u.await("it is cancelled", u.idle)
	}
	u.onlyLeaderIsNotReplaced()
	u.command(u.spec, 0, "apply -f - --yes")
	u.wantLeaders()
}

func (u *upgradeStory) onlyLeaderIsNotReplaced() {
	leader, since := u.world.Leader(demo, manager), len(u.world.Events())
	said := u.command("", exitConflict, "replace demo "+leader)
	u.wantTexts(strings.Join(strings.Fields(said), " "), "It works only on "+leader, "correct the spec")
	u.wantEvents(since, world.Cordoned, 0)
	u.wantEvents(since, world.MemberRemoved, 0)
}

func (u *upgradeStory) kubernetesBreaksTheLeader() {
	u.world.SetExits(components.Exit{Component: scheduler, Kubernetes: "v1.36.0", AsLeader: true})
	var in api.UpgradeInput
	in.KubernetesVersion = kubernetesVersions[1]
	u.start(in)
	u.lastIsKept(scheduler, func(m world.Machine) bool { return strings.Contains(m.Config, scheduler+":"+kubernetesVersions[1]) })
	u.world.SetExits()
	u.losingResults([]string{"HandOverLeases"}, func() {
		u.ichor("resume", demo)
		u.done()
	})
	u.wantLeaders()
}

func (u *upgradeStory) talosBreaksTheLeader() {
	u.world.SetExits(components.Exit{Component: manager, Talos: "v1.14.0", AsLeader: true})
	var in api.UpgradeInput
	in.TalosVersion = talosVersions[2]
	since := len(u.world.Events())
	u.start(in)
	u.await("a leader steps down", func() bool {
		return slices.ContainsFunc(u.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.SteppedDown })
	})
	u.worker.Kill()
	u.startWorker()
	u.lastIsKept(manager, func(m world.Machine) bool { return m.Talos == talosVersions[2] })
	u.world.SetExits()
	u.ichor("resume", demo)
	u.done()
	u.wantVersions(talosVersions[2], kubernetesVersions[1])
	u.wantLeaders()
}

func (u *upgradeStory) wantLeaders() {
	u.t.Helper()
	if m, s := u.world.Leader(demo, manager), u.world.Leader(demo, scheduler); m == "" || s == "" {
		u.t.Fatalf("the leaders are %q and %q", m, s)
	}
}

func TestControlPlaneHasToDoItsWork(t *testing.T) {
	tellOfUpgrades(t, file{planes: 1, max: 3, repairsPlanes: true}.String(),
		(*upgradeStory).onlyLeaderExits,
		(*upgradeStory).noUpgradeWithoutLeader,
		(*upgradeStory).writesFail,
		(*upgradeStory).otherElections,
		(*upgradeStory).creationHasNoLeader,
	)
}

// onlyLeaderExits has a controller manager that is ready for longer than a node has to be healthy, after each start.
func (u *upgradeStory) onlyLeaderExits() {
	u.world.SetExits(components.Exit{Component: manager, Setting: harmful, AsLeader: true})
	since := len(u.world.Events())
	u.command(withHarmfulFlag(u.spec, "7"), 0, "apply -f - --yes --detach")
	u.awaitBlocked(u.plane, manager)
	u.ichor("cancel", demo, "--detach")
	u.await("it is cancelled", u.idle)
	u.command(u.spec, 0, "apply -f - --yes")
	u.wantLeaders()
	u.wantEvents(since, world.Created, 0)
	u.wantBoots()
}

func (u *upgradeStory) noUpgradeWithoutLeader() {
	u.world.Set(world.LeasesRefused, true)
	var in api.UpgradeInput
	in.TalosVersion, in.Strategy.SingleControlPlane = talosVersions[1], true
	u.refused(in, manager+" has no leader", scheduler+" has no leader", u.plane)
	u.world.Heal()
}

func (u *upgradeStory) writesFail() {
	u.command(withPlanePatch(u.spec, "machine: {nodeLabels: {rack: a}}"), 0, "apply -f - --yes --detach")
	u.await("it has the config", func() bool { return strings.Contains(u.machines(planes)[0].Config, "rack") })
	u.world.RefuseWrites(u.plane, true)
	u.awaitBlocked(u.plane, "kube-apiserver commits no write", "request timed out")
	u.world.RefuseWrites(u.plane, false)
	u.world.Set(world.OnlyEndpoint, true)
	u.ichor("resume", demo)
	u.await("it has ended", u.idle)
	if failure := u.failure(u.latest()); failure != "" {
		u.t.Fatal(failure)
	}
	u.world.Heal()
}

func (u *upgradeStory) otherElections() {
	u.command(withPlanePatch(u.spec, `cluster: {controllerManager: {extraArgs: {leader-elect: "false"}}, `+
		`scheduler: {extraArgs: {leader-elect-resource-name: other}}}`), 0, "apply -f - --yes")
	if m, s := u.world.Leader(demo, manager), u.world.Leader(demo, scheduler); m != "" || s != u.plane {
		u.t.Fatalf("the leaders are %q and %q", m, s)
	}
}

func (u *upgradeStory) replacementHasNoLeader() {
	u.world.SetExits(components.Exit{Component: scheduler, AsLeader: true})
	u.command("", 1, "replace demo "+u.plane, scheduler)
}

func (u *upgradeStory) creationHasNoLeader() {
	u.delete()
	u.world.SetExits(components.Exit{Component: scheduler, AsLeader: true})
	u.command(u.spec, 1, "provision -f -", scheduler)
}

func TestMissingLeaderIsNamed(t *testing.T) {
	afterCreation(t, "the scheduler exits", file{planes: 1, max: 3}, func(l *life) {
		const problem = scheduler + " has no leader"
		l.disturb()
		l.world.SetExits(components.Exit{Component: scheduler, Setting: l.file.settings(planes)[0], AsLeader: true})
		l.await("the status of the idle cluster says so", func() bool { return strings.Contains(l.run("status", demo).out, problem) })
		for range 24 { // it takes the Lease at each start
			l.pass(15 * time.Second)
			l.says(problem, "status", demo)
		}
		f := l.file
		f.sysctl++
		l.applyNow(f)
		l.pass(2 * time.Minute)
		if status := l.run("status", demo).out; strings.Contains(status, problem) {
			l.t.Fatalf("after the correction:\n%s", status)
		}

		l.world.SetExits(components.Exit{Component: scheduler, AsLeader: true})
		l.ichor("backup", demo)
		l.floor[planes] = 0
		l.world.Vanish(l.names(planes)[0])
		l.endsWithoutLeader("restore")
		l.loseControlPlanes()
		l.endsWithoutLeader("recover")
	})
}

func (l *life) endsWithoutLeader(command string) {
	a := l.tell(command, demo, "--yes")
	if a.code != 0 {
		l.t.Fatalf("ichor %s exits with %d:\n%s%s", command, a.code, a.out, a.errOut)
	}
	l.wantTexts("the result", strings.Join(strings.Fields(a.out), " "), "do not work yet", scheduler)
}
