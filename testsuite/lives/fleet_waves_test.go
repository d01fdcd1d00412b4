package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func raiseTalos(m *member)  { m.talos++ }
func raiseSysctl(m *member) { m.sysctl++ }

// twoWaves soak for so long.
func twoWaves(soak string) string {
	return wavesFile("{name: test, labels: {env: test}, soak: "+soak+"}", "{name: rest, soak: "+soak+", maxParallel: 2}")
}

// A new version goes through three waves and two clouds, while people edit, approve, release and skip.
func TestFleetGoesInWaves(t *testing.T) {
	const soak = 3 * time.Minute
	waves := wavesFile("{name: test, labels: {env: test}, soak: 3m, maxParallel: 2}", "{name: staging, labels: {env: staging}, soak: 3m}",
		"{name: rest, approve: true, soak: 1m, maxParallel: 70%}")
	members := map[string]*member{
		"a1": {env: "test"}, "a2": {env: "test", aws: true}, "b": {env: "staging"},
		"c1": {env: "prod", aws: true}, "c2": {env: "prod"}, "c3": {env: "prod", aws: true},
	}
	inFleet(t, time.Time{}, waves, members, func(f *fleetLife) {
		f.push("One cluster is edited while none is held.", raiseSysctl, "c3")
		f.wantBegun("c3")
		f.awaitRest()

		f.push("All get a newer Talos.", raiseTalos)
		f.wantStatuses("pending")
		f.reaches("soaking canary order order order order")
		f.reaches("done done done approval approval approval")
		runs := f.wantBegun("a1", "a2", "b")
		for i := range 2 {
			if after := runs[i+1].Started.Sub(runs[i].Closed); after < soak {
				f.t.Fatalf("%s begins %s after the change of %s", runs[i+1].cluster, after, runs[i].cluster)
			}
		}
		f.wantTold(cluster.NoticeApproval, 1, string(remedy.FleetApprove(fleet, "rest")))

		f.waves = ""
		f.push("The file of waves is deleted.", nil)
		f.ichor("fleet", "approve", fleet, "rest", "--yes")
		f.stays(3*time.Minute, "done done done waves waves waves")
		advice.Look(f.t, f.person("source", "show", fleet), "the file of waves cannot be used", remedy.FleetShow(fleet), "waves.yaml")
		f.waves = waves
		f.push("It returns, with a change after the approval.", raiseSysctl, "c1", "c2", "c3")
		f.stays(3*time.Minute, "done done done approval approval approval")
		f.push("A held cluster is edited.", raiseSysctl, "c3")
		f.stays(2*time.Minute, "done done done approval approval approval")

		f.follow("waits for an approval", remedy.FleetApprove(fleet, "rest"))
		f.reaches("done done done done changing changing")
		f.awaitRest()
		f.wantBegun("c1", "c2", "c3")
		for _, m := range f.world.Machines() {
			if m.Talos != talosVersions[1] {
				f.t.Errorf("%s has %s", m.Name, m.Talos)
			}
		}
		if all := f.world.Resources(); !slices.Contains(all, "vpc c1") || !slices.Contains(all, "network c2") {
			f.t.Errorf("the clusters are not on two clouds: %v", all)
		}

		f.world.Kill(f.nodes("a1")[0].Name)
		f.members["b"].env = "prod"
		f.push("One cluster is unreachable, another moves to the last wave, and all get an addon.", func(m *member) { m.addon++ })
		f.reaches("gates done order order order order")
		f.wantBegun("a2")
		f.follow("to go on without it", remedy.FleetSkip(fleet, "a1"))
		f.reaches("skipped done approval approval approval approval")
		f.ichor("fleet", "approve", fleet, "rest", "--yes")
		f.reaches("skipped done changing changing room room")
		f.reaches("skipped applied applied applied applied applied")
		f.wantBegun("b", "c1", "c2", "c3")

		f.world.Crash(f.nodes("a1")[0].Name)
		f.await("it is back", func() bool { return f.nodes("a1")[0].Ready })
		f.follow("it is skipped", remedy.FleetExpedite(fleet, "a1"))
		f.awaitRest()
		f.wantStatuses("success")
	})
}

// The canary's gate fails, is silent and refuses, and people revert.
func TestFleetStopsAtTheCanary(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("8m"), map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		answers := func(a world.Answer) { f.world.SetPrometheus("a", "", a) }
		answers(world.Samples())
		f.push("A patch, while the query has no sample.", raiseSysctl)
		f.stays(7*time.Minute, "gates order")
		answers(world.Samples(0))
		f.reaches("soaking order")
		f.wantBegun("a")

		answers(world.Samples(0.5))
		f.pass(time.Minute)
		answers(world.Samples(0))
		f.stays(2*time.Minute, "soaking order")
		answers(world.PrometheusStopped())
		soaked := f.followed("a").Turn.Soaked
		f.stays(28*time.Minute, "soaking order")
		f.wantTold(cluster.NoticeFleetSilent, 0)
		f.stays(4*time.Minute, "soaking order")
		f.wantTold(cluster.NoticeFleetSilent, 1, "no answer about a", string(remedy.FleetShow(fleet)))
		if now := f.followed("a").Turn.Soaked; now != soaked || now == 0 {
			f.t.Fatalf("the soak went from %v to %v without Prometheus", soaked, now)
		}

		answers(world.Samples(0.5))
		f.pass(6 * time.Minute)
		answers(world.Samples(0))
		f.stays(12*time.Minute, "done halted")
		f.wantTold(cluster.NoticeFleetHalted, 1, "the canary a has failed", "errors", string(remedy.FleetResume(fleet)))

		answers(world.Samples(0.5))
		f.push("The patch is reverted, while the gate fails.", func(m *member) { m.sysctl-- })
		f.reaches("soaking applied")
		answers(world.Samples(0))
		f.awaitRest()
		f.wantBegun("a")
		if h := f.status().Fleet.Halt; h.Active() || !strings.Contains(f.nodes("a")[0].Config, "262144") {
			f.t.Fatalf("halt %+v, config:\n%s", h, f.nodes("a")[0].Config)
		}

		f.push("A newer Talos.", raiseTalos)
		f.reaches("soaking order")
		answers(world.QueryRefused())
		f.reaches("soaking halted")
		f.wantTold(cluster.NoticeFleetHalted, 2, "cannot be evaluated")
		answers(world.Samples(0))
		f.push("The version is reverted.", func(m *member) { m.talos-- })
		f.reaches("stuck applied")
		if c := f.followed("a"); c.State != gitops.FollowRefused || !strings.Contains(c.Message, "set spec.talos.version to "+talosVersions[1]) {
			f.t.Fatalf("%s: %s", c.State, c.Message)
		}
		f.push("The canary's file gets the version that it has.", raiseTalos, "a")
		f.awaitRest()
		f.wantBegun("a")
		if h := f.status().Fleet.Halt; h.Active() {
			f.t.Fatalf("%+v", h)
		}
	})
}

// The first wave fails while the second one is upgraded.
func TestFleetHaltPausesUpgrades(t *testing.T) {
	slow := ", stable: 4m"
	members := map[string]*member{"a": {env: "test"}, "b": {env: "prod", workers: 2, updates: slow}, "c": {env: "prod", workers: 2, updates: slow}}
	inFleet(t, time.Time{}, twoWaves("1m"), members, func(f *fleetLife) {
		upgraded := func(name string) int {
			return len(slices.DeleteFunc(f.nodes(name), func(m world.Machine) bool { return m.Talos != talosVersions[1] }))
		}
		f.push("All get a newer Talos.", raiseTalos)
		f.reaches("done changing changing")
		f.world.SetPrometheus("a", "", world.Samples(1))
		f.wantBegun("a", "b", "c")
		f.await("both are paused", func() bool {
			return f.followed("b").Message == "the change is paused" && f.followed("c").Message == "the change is paused"
		})
		f.ichor("pause", "c", "--reason", "a fair")
		f.pass(8 * time.Minute)
		b, c := upgraded("b"), upgraded("c")
		f.stays(8*time.Minute, "failed changing changing")
		if b == 0 || b == 3 || upgraded("b") != b || slices.ContainsFunc(f.nodes("b"), func(m world.Machine) bool { return m.Cordoned || !m.Ready }) {
			f.t.Fatalf("%d nodes were upgraded, and then %d", b, upgraded("b"))
		}

		f.world.SetPrometheus("a", "", world.Samples(0))
		f.wantTold(cluster.NoticeFleetHalted, 1)
		f.follow("is halted", remedy.FleetResume(fleet))
		f.ichor("fleet", "pause", fleet)
		if f.pass(3 * time.Minute); f.followed("b").Message != "the change is paused" {
			f.t.Fatalf("after a halt that follows a resume at once: %+v", f.followed("b"))
		}
		f.ichor("fleet", "resume", fleet)
		f.reaches("done done changing")
		if upgraded("c") != c || c == 3 {
			f.t.Fatalf("the cluster that a person has paused went from %d upgraded nodes to %d", c, upgraded("c"))
		}
		f.ichor("resume", "c")
		f.awaitRest()
		f.wantBegun()
	})
}

// Each activity loses its first result, the worker is killed again and again, and Temporal is lost in a soak and in a run.
func TestFleetKeepsItsOrderThroughLosses(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("6m"), map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		f.losingResults([]string{"ReadSource", "FollowCluster", "ReportSource"}, func() {
			f.push("All get a patch.", raiseSysctl)
			f.reaches("soaking order")
		})
		f.wantBegun("a")
		for range 3 {
			f.pass(47 * time.Second)
			f.worker.Kill()
			f.startWorker()
		}

		f.worker.Kill()
		soaked := f.followed("a").Turn.Soaked
		time.Sleep(2 * time.Hour)
		f.loseTemporal()
		f.ichor("source", "resume", fleet)
		f.stays(30*time.Second, "soaking order")
		if more := time.Duration(f.followed("a").Turn.Soaked - soaked); more > 3*time.Minute {
			f.t.Fatalf("%s of the gap count as soak", more)
		}

		f.say("The repository cannot be read, so a revert would not be seen.")
		f.world.Set(world.GitAway, true)
		f.stays(10*time.Minute, "done busy")
		f.world.Set(world.GitAway, false)

		f.soon("the second wave has its permit", func() bool { return f.followed("b").Turn.Permit })
		f.loseTemporal()
		f.ichor("source", "resume", fleet)
		f.awaitRest()
		if config := f.nodes("b")[0].Config; !strings.Contains(config, "262145") {
			f.t.Fatal(config)
		}
	})
}

// A window in local time holds an addon, on the day on which the clocks go forward. Drift is still found meanwhile.
func TestFleetWaitsForWindows(t *testing.T) {
	night := `, windows: [{start: "22:00", length: 1h, timeZone: Europe/Zurich}]`
	start, opens := time.Date(2000, 3, 25, 22, 0, 0, 0, time.UTC), time.Date(2000, 3, 26, 20, 0, 0, 0, time.UTC)
	inFleet(t, start, twoWaves("1m"), map[string]*member{"a": {env: "test", updates: night}, "b": {env: "test"}}, func(f *fleetLife) {
		f.push("All get an addon.", func(m *member) { m.addon++ })
		f.reaches("window done")
		f.wantBegun("b")

		f.worker.Kill() // a day of polls would take seconds
		time.Sleep(time.Until(opens) - 10*time.Minute)
		f.startWorker()
		f.stays(9*time.Minute, "window done")
		if d := f.followed("a").Drift; d.Read.Before(opens.Add(-time.Hour)) || len(d.Found) > 0 {
			f.t.Fatalf("drift: %+v", d)
		}
		f.awaitRest()
		if at := f.wantBegun("a")[0].Started; at.Before(opens) || at.Sub(opens) > 5*time.Minute {
			f.t.Fatalf("it begins at %s", at)
		}
	})
}

// Waves refuse a long time between polls, and the removal of their source ends the alert of a halt.
func TestFleetSettings(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("1m"), map[string]*member{"a": {env: "test"}, "b": {env: "prod"}}, func(f *fleetLife) {
		if a := f.run("source", "add", fleet, "--every", "1h"); a.code == 0 || !strings.Contains(a.errOut, "--every must be at most 1m") {
			f.t.Fatalf("%+v", a)
		}
		f.world.SetPrometheus("", "", world.QueryRefused())
		f.push("All get a patch.", raiseSysctl)
		f.stays(3*time.Minute, "halted halted")
		f.wantTold(cluster.NoticeFleetHalted, 1)

		f.ichor("source", "remove", fleet)
		f.await("the alert has ended", func() bool {
			f.net.posting.Lock()
			defer f.net.posting.Unlock()
			return slices.ContainsFunc(f.net.posts, func(p fleetPost) bool { return p.Type == cluster.NoticeFleetHalted && !p.Ended.IsZero() })
		})
	})
}
