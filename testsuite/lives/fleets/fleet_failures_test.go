package fleets

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A cluster fails within its wave's budget, and goes on failing after the rollout. Meanwhile each activity loses its first result.
func TestAFailureWithinTheBudgetIsTold(t *testing.T) {
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 1m}", "{name: prod, soak: 3m, failureBudget: 1}")
	lives.InFleet(t, time.Time{}, waves, map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		f.Push("All get a bad patch.", raiseSysctl)
		f.Reaches("done soaking")
		f.World.SetPrometheus("b", "", world.Samples(1))
		f.LosingResults([]string{"ReadSource", "ReportSource"}, func() {
			f.Reaches("applied failed")
			f.Pass(2 * time.Minute)
		})
		if of(f.Net.GitStatuses, f.Head, "b") != "failure" {
			f.T.Error("the commit lacks the status failure for b")
		}
		for hook, times := range map[string]int{lives.SourceHook: 1, lives.ClusterHook: 2} { // the result of the receiver's own post is lost, too
			if got := told(f.Net, hook, cluster.NoticeFleetFailed); len(got) != times ||
				!strings.Contains(got[0], "b has failed in wave prod") || !strings.Contains(got[0], "gate errors") {
				f.T.Fatalf("%s got %q, want %d", hook, got, times)
			}
		}
		advice.Look(f.T, f.Person("status", "b"), "failed in wave prod", remedy.FleetShow(lives.Fleet), "gate errors")
		for _, command := range []string{"list", "source list", "source show fleet"} {
			if a := f.Run(strings.Fields(command)...); !strings.Contains(a.Out+a.ErrOut, "failed in wave prod") {
				f.T.Errorf("%s does not name the failure: %+v", command, a)
			}
		}

		f.World.SetPrometheus("b", "", world.Samples(0))
		f.AwaitRest()
		wantStatuses(f, "success")
		f.Await("the alert has ended", func() bool {
			f.Net.Posting.Lock()
			defer f.Net.Posting.Unlock()
			return slices.ContainsFunc(f.Net.Posts, func(p lives.FleetPost) bool { return p.Type == cluster.NoticeFleetFailed && !p.Ended.IsZero() })
		})
	})
}

// A cluster of prod fails. An unrelated commit holds it, and people revert before the halt.
func TestAQuickRevertReachesTheFailingCluster(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("8m"), map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		f.Push("All get a bad patch.", raiseSysctl)
		f.Reaches("done soaking")
		f.World.SetPrometheus("b", "", world.Samples(1))
		f.Push("All get another setting.", func(m *lives.Member) { m.Updates = ", stable: 1s" })
		if f.Pass(time.Minute); !strings.Contains(f.Run("fleet", "show", lives.Fleet).Out, "unhealthy with its previous spec") {
			f.T.Error("the failure of the held cluster is not shown")
		}
		f.Push("Both are reverted.", func(m *lives.Member) { m.Sysctl, m.Updates = 0, "" })
		if f.Pass(4 * time.Minute); len(patched(f, "b")) > 0 {
			f.T.Fatalf("b still has the bad patch: %s", f.Followed("b").Message)
		}
	})
}

// A halt has paused b in its upgrade. People revert the version, pin it for the clusters that have it, skip the failed one and resume.
func TestABadVersionReachesNoFurtherNode(t *testing.T) {
	members := map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod", Workers: 2, Updates: ", stable: 5m"}, "c": {Env: "prod"}}
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 1m}", "{name: prod, soak: 1m}")
	lives.InFleet(t, time.Time{}, waves, members, func(f *lives.FleetLife) {
		upgraded := func() int {
			return len(slices.DeleteFunc(nodes(f, "b"), func(m world.Machine) bool { return m.Talos != lives.TalosVersions[1] }))
		}
		f.Push("All get a bad Talos.", raiseTalos)
		f.Reaches("done changing room")
		f.World.SetPrometheus("a", "", world.Samples(1))
		f.Reaches("failed changing halted")
		f.Pass(7 * time.Minute)
		before := upgraded()
		f.Push("The version is reverted, and stays pinned for a and b.", func(m *lives.Member) { m.Talos-- }, "c")
		f.Ichor("fleet", "skip", lives.Fleet, "a")
		a := f.Run("fleet", "resume", lives.Fleet)
		if !strings.Contains(a.Out, "b stay paused") || !strings.Contains(a.Out, string(remedy.FleetExpedite(lives.Fleet, "b"))) {
			f.T.Errorf("%+v", a)
		}
		f.Pass(6 * time.Minute)
		f.Push("An unrelated edit of b.", func(m *lives.Member) { m.Addon++ }, "b")
		if f.Pass(8 * time.Minute); upgraded() != before || before == 3 {
			f.T.Fatalf("b went from %d to %d nodes with the bad version", before, upgraded())
		}
		f.Ichor("fleet", "expedite", lives.Fleet, "b", "--yes")
		f.Await("its upgrade goes on", func() bool { return upgraded() > before })
	})
}

// A person pauses one cluster while its worker node is replaced for another flavor, and the worker is killed. A revert does not wait for that
// replacement.
func TestAPausedReplacementIsNoFailure(t *testing.T) {
	inFleetWithBase(t, twoWaves("1m"), lives.Member{Workers: 1}, map[string]*lives.Member{"a": {Env: "test", Own: "#"}}, func(f *lives.FleetLife) {
		hasNew := func() bool {
			return slices.ContainsFunc(nodes(f, "a"), func(m world.Machine) bool { return m.Flavor == "flex-8-4" })
		}
		old := f.Base
		f.Base = strings.Replace(old, "worker, flavor: flex-4-2", "worker, flavor: flex-8-4", 1)
		f.Push("The worker node gets another flavor.", nil)
		f.Await("there is a new machine", hasNew)
		f.Ichor("pause", "a")
		f.Begun()
		f.Pass(10 * time.Minute)
		f.Worker.Kill()
		f.StartWorker()
		stays(f, 25*time.Minute, "changing")
		if told := told(f.Net, lives.ClusterHook, cluster.NoticeBlocked); len(told) > 0 || len(nodes(f, "a")) != 3 {
			f.T.Fatalf("%d machines, and the alerts %q", len(nodes(f, "a")), told)
		}
		f.Base = old
		f.Push("The flavor is reverted.", nil)
		f.Reaches("busy")
		f.Ichor("resume", "a")
		if f.AwaitRest(); hasNew() {
			f.T.Error("a machine has the reverted flavor")
		}
	})
}

// A change that lowers a group's max is paused for longer than it waits for the deletion of a machine.
func TestAPausedShrinkIsNotBlocked(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		lives.Lasting(world.BudgetBlocks)(l)
		l.Hasty = true
		l.Deliver(lives.File{Planes: 1, Max: 2})
		l.Pass(time.Minute)
		l.Ichor("pause", lives.Demo)
		l.Pass(31 * time.Minute)
		if page := l.Page(cluster.LifecycleID(lives.Demo)); strings.Contains(page, "Blocked since") || len(l.Machines(lives.Workers)) != 3 {
			l.T.Fatalf("%d machines:\n%s", len(l.Machines(lives.Workers)), page)
		}
		l.Heal()
		l.Ichor("resume", lives.Demo)
		l.Succeeds()
	})
}
