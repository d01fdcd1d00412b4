package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A cluster fails within its wave's budget, and goes on failing after the rollout. Meanwhile each activity loses its first result.
func TestAFailureWithinTheBudgetIsTold(t *testing.T) {
	waves := wavesFile("{name: test, labels: {env: test}, soak: 1m}", "{name: prod, soak: 3m, failureBudget: 1}")
	inFleet(t, time.Time{}, waves, map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		f.push("All get a bad patch.", raiseSysctl)
		f.reaches("done soaking")
		f.world.SetPrometheus("b", "", world.Samples(1))
		f.losingResults([]string{"ReadSource", "ReportSource"}, func() {
			f.reaches("applied failed")
			f.pass(2 * time.Minute)
		})
		if f.net.of(f.head, "b") != "failure" {
			f.t.Error("the commit lacks the status failure for b")
		}
		for hook, times := range map[string]int{sourceHook: 1, clusterHook: 2} { // the result of the receiver's own post is lost, too
			if got := f.net.told(hook, cluster.NoticeFleetFailed); len(got) != times ||
				!strings.Contains(got[0], "b has failed in wave prod") || !strings.Contains(got[0], "gate errors") {
				f.t.Fatalf("%s got %q, want %d", hook, got, times)
			}
		}
		advice.Look(f.t, f.person("status", "b"), "failed in wave prod", remedy.FleetShow(fleet), "gate errors")
		for _, command := range []string{"list", "source list", "source show fleet"} {
			if a := f.run(strings.Fields(command)...); !strings.Contains(a.out+a.errOut, "failed in wave prod") {
				f.t.Errorf("%s does not name the failure: %+v", command, a)
			}
		}

		f.world.SetPrometheus("b", "", world.Samples(0))
		f.awaitRest()
		f.wantStatuses("success")
		f.await("the alert has ended", func() bool {
			f.net.posting.Lock()
			defer f.net.posting.Unlock()
			return slices.ContainsFunc(f.net.posts, func(p fleetPost) bool { return p.Type == cluster.NoticeFleetFailed && !p.Ended.IsZero() })
		})
	})
}

// A cluster of prod fails. An unrelated commit holds it, and people revert before the halt.
func TestAQuickRevertReachesTheFailingCluster(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("8m"), map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		f.push("All get a bad patch.", raiseSysctl)
		f.reaches("done soaking")
		f.world.SetPrometheus("b", "", world.Samples(1))
		f.push("All get another setting.", func(m *member) { m.updates = ", stable: 1s" })
		if f.pass(time.Minute); !strings.Contains(f.run("fleet", "show", fleet).out, "unhealthy with its previous spec") {
			f.t.Error("the failure of the held cluster is not shown")
		}
		f.push("Both are reverted.", func(m *member) { m.sysctl, m.updates = 0, "" })
		if f.pass(4 * time.Minute); len(f.patched("b")) > 0 {
			f.t.Fatalf("b still has the bad patch: %s", f.followed("b").Message)
		}
	})
}

// A halt has paused b in its upgrade. People revert the version, pin it for the clusters that have it, skip the failed one and resume.
func TestABadVersionReachesNoFurtherNode(t *testing.T) {
	members := map[string]*member{"a": {env: "test"}, "b": {env: "prod", workers: 2, updates: ", stable: 5m"}, "c": {env: "prod"}}
	waves := wavesFile("{name: test, labels: {env: test}, soak: 1m}", "{name: prod, soak: 1m}")
	inFleet(t, time.Time{}, waves, members, func(f *fleetLife) {
		upgraded := func() int {
			return len(slices.DeleteFunc(f.nodes("b"), func(m world.Machine) bool { return m.Talos != talosVersions[1] }))
		}
		f.push("All get a bad Talos.", raiseTalos)
		f.reaches("done changing room")
		f.world.SetPrometheus("a", "", world.Samples(1))
		f.reaches("failed changing halted")
		f.pass(7 * time.Minute)
		before := upgraded()
		f.push("The version is reverted, and stays pinned for a and b.", func(m *member) { m.talos-- }, "c")
		f.ichor("fleet", "skip", fleet, "a")
		a := f.run("fleet", "resume", fleet)
		if !strings.Contains(a.out, "b stay paused") || !strings.Contains(a.out, string(remedy.FleetExpedite(fleet, "b"))) {
			f.t.Errorf("%+v", a)
		}
		f.pass(6 * time.Minute)
		f.push("An unrelated edit of b.", func(m *member) { m.addon++ }, "b")
		if f.pass(8 * time.Minute); upgraded() != before || before == 3 {
			f.t.Fatalf("b went from %d to %d nodes with the bad version", before, upgraded())
		}
		f.ichor("fleet", "expedite", fleet, "b", "--yes")
		f.await("its upgrade goes on", func() bool { return upgraded() > before })
	})
}

// A person pauses one cluster while its worker node is replaced for another flavor, and the worker is killed. A revert does not wait for that
// replacement.
func TestAPausedReplacementIsNoFailure(t *testing.T) {
	inFleetWithBase(t, twoWaves("1m"), member{workers: 1}, map[string]*member{"a": {env: "test", own: "#"}}, func(f *fleetLife) {
		hasNew := func() bool {
			return slices.ContainsFunc(f.nodes("a"), func(m world.Machine) bool { return m.Flavor == "flex-8-4" })
		}
		old := f.base
		f.base = strings.Replace(old, "worker, flavor: flex-4-2", "worker, flavor: flex-8-4", 1)
		f.push("The worker node gets another flavor.", nil)
		f.await("there is a new machine", hasNew)
		f.ichor("pause", "a")
		f.begun()
		f.pass(10 * time.Minute)
		f.worker.Kill()
		f.startWorker()
		f.stays(25*time.Minute, "changing")
		if told := f.net.told(clusterHook, cluster.NoticeBlocked); len(told) > 0 || len(f.nodes("a")) != 3 {
			f.t.Fatalf("%d machines, and the alerts %q", len(f.nodes("a")), told)
		}
		f.base = old
		f.push("The flavor is reverted.", nil)
		f.reaches("busy")
		f.ichor("resume", "a")
		if f.awaitRest(); hasNew() {
			f.t.Error("a machine has the reverted flavor")
		}
	})
}

// A change that lowers a group's max is paused for longer than it waits for the deletion of a machine.
func TestAPausedShrinkIsNotBlocked(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		lasting(world.BudgetBlocks)(l)
		l.hasty = true
		l.deliver(file{planes: 1, max: 2})
		l.pass(time.Minute)
		l.ichor("pause", demo)
		l.pass(31 * time.Minute)
		if page := l.page(cluster.LifecycleID(demo)); strings.Contains(page, "Blocked since") || len(l.machines(workers)) != 3 {
			l.t.Fatalf("%d machines:\n%s", len(l.machines(workers)), page)
		}
		l.heal()
		l.ichor("resume", demo)
		l.succeeds()
	})
}
