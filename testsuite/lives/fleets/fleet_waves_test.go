package fleets

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func raiseTalos(m *lives.Member)  { m.Talos++ }
func raiseSysctl(m *lives.Member) { m.Sysctl++ }

// twoWaves soak for so long.
func twoWaves(soak string) string {
	return lives.WavesFile("{name: test, labels: {env: test}, soak: "+soak+"}", "{name: rest, soak: "+soak+", maxParallel: 2}")
}

// A new version goes through three waves and two clouds, while people edit, approve, release and skip.
func TestFleetGoesInWaves(t *testing.T) {
	const soak = 3 * time.Minute
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 3m, maxParallel: 2}", "{name: staging, labels: {env: staging}, soak: 3m}",
		"{name: rest, approve: true, soak: 1m, maxParallel: 70%}")
	members := map[string]*lives.Member{
		"a1": {Env: "test"}, "a2": {Env: "test", AWS: true}, "b": {Env: "staging"},
		"c1": {Env: "prod", AWS: true}, "c2": {Env: "prod"}, "c3": {Env: "prod", AWS: true},
	}
	lives.InFleet(t, time.Time{}, waves, members, func(f *lives.FleetLife) {
		f.Push("One cluster is edited while none is held.", raiseSysctl, "c3")
		wantBegun(f, "c3")
		f.AwaitRest()

		f.Push("All get a newer Talos.", raiseTalos)
		wantStatuses(f, "pending")
		f.Reaches("soaking canary order order order order")
		f.Reaches("done done done approval approval approval")
		runs := wantBegun(f, "a1", "a2", "b")
		for i := range 2 {
			if after := runs[i+1].Started.Sub(runs[i].Closed); after < soak {
				f.T.Fatalf("%s begins %s after the change of %s", runs[i+1].Cluster, after, runs[i].Cluster)
			}
		}
		wantTold(f, cluster.NoticeApproval, 1, string(remedy.FleetApprove(lives.Fleet, "rest")))

		f.Waves = ""
		f.Push("The file of waves is deleted.", nil)
		f.Ichor("fleet", "approve", lives.Fleet, "rest", "--yes")
		stays(f, 3*time.Minute, "done done done waves waves waves")
		advice.Look(f.T, f.Person("source", "show", lives.Fleet), "the file of waves cannot be used", remedy.FleetShow(lives.Fleet), "waves.yaml")
		f.Waves = waves
		f.Push("It returns, with a change after the approval.", raiseSysctl, "c1", "c2", "c3")
		stays(f, 3*time.Minute, "done done done approval approval approval")
		f.Push("A held cluster is edited.", raiseSysctl, "c3")
		stays(f, 2*time.Minute, "done done done approval approval approval")

		follow(f, "waits for an approval", remedy.FleetApprove(lives.Fleet, "rest"))
		f.Reaches("done done done done changing changing")
		f.AwaitRest()
		wantBegun(f, "c1", "c2", "c3")
		for _, m := range f.World.Machines() {
			if m.Talos != lives.TalosVersions[1] {
				f.T.Errorf("%s has %s", m.Name, m.Talos)
			}
		}
		if all := f.World.Resources(); !slices.Contains(all, "vpc c1") || !slices.Contains(all, "network c2") {
			f.T.Errorf("the clusters are not on two clouds: %v", all)
		}

		f.World.Kill(nodes(f, "a1")[0].Name)
		f.Members["b"].Env = "prod"
		f.Push("One cluster is unreachable, another moves to the last wave, and all get an addon.", func(m *lives.Member) { m.Addon++ })
		f.Reaches("gates done order order order order")
		wantBegun(f, "a2")
		follow(f, "to go on without it", remedy.FleetSkip(lives.Fleet, "a1"))
		f.Reaches("skipped done approval approval approval approval")
		f.Ichor("fleet", "approve", lives.Fleet, "rest", "--yes")
		f.Reaches("skipped done changing changing room room")
		f.Reaches("skipped applied applied applied applied applied")
		wantBegun(f, "b", "c1", "c2", "c3")

		f.World.Crash(nodes(f, "a1")[0].Name)
		f.Await("it is back", func() bool { return nodes(f, "a1")[0].Ready })
		follow(f, "it is skipped", remedy.FleetExpedite(lives.Fleet, "a1"))
		f.AwaitRest()
		wantStatuses(f, "success")
	})
}

// The canary's gate fails, is silent and refuses, and people revert.
func TestFleetStopsAtTheCanary(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("8m"), map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		answers := func(a world.Answer) { f.World.SetPrometheus("a", "", a) }
		answers(world.Samples())
		f.Push("A patch, while the query has no sample.", raiseSysctl)
		stays(f, 7*time.Minute, "gates order")
		answers(world.Samples(0))
		f.Reaches("soaking order")
		wantBegun(f, "a")

		answers(world.Samples(0.5))
		f.Pass(time.Minute)
		answers(world.Samples(0))
		stays(f, 2*time.Minute, "soaking order")
		answers(world.PrometheusStopped())
		soaked := f.Followed("a").Rollout.Soaked
		stays(f, 28*time.Minute, "soaking order")
		wantTold(f, cluster.NoticeFleetSilent, 0)
		stays(f, 4*time.Minute, "soaking order")
		wantTold(f, cluster.NoticeFleetSilent, 1, "no answer about a", string(remedy.FleetShow(lives.Fleet)))
		if now := f.Followed("a").Rollout.Soaked; now != soaked || now == 0 {
			f.T.Fatalf("the soak went from %v to %v without Prometheus", soaked, now)
		}

		answers(world.Samples(0.5))
		f.Pass(6 * time.Minute)
		answers(world.Samples(0))
		stays(f, 12*time.Minute, "done halted")
		wantTold(f, cluster.NoticeFleetHalted, 1, "the canary a has failed", "errors", string(remedy.FleetResume(lives.Fleet)))

		answers(world.Samples(0.5))
		f.Push("The patch is reverted, while the gate fails.", func(m *lives.Member) { m.Sysctl-- })
		f.Reaches("soaking applied")
		answers(world.Samples(0))
		f.AwaitRest()
		wantBegun(f, "a")
		if h := f.Status().Fleet.Halt; h.Active() || !strings.Contains(nodes(f, "a")[0].Config, "262144") {
			f.T.Fatalf("halt %+v, config:\n%s", h, nodes(f, "a")[0].Config)
		}

		f.Push("A newer Talos.", raiseTalos)
		f.Reaches("soaking order")
		answers(world.QueryRefused())
		f.Reaches("soaking halted")
		wantTold(f, cluster.NoticeFleetHalted, 2, "cannot be evaluated")
		answers(world.Samples(0))
		f.Push("The version is reverted.", func(m *lives.Member) { m.Talos-- })
		f.Reaches("stuck applied")
		if c := f.Followed("a"); c.State != gitops.FollowRefused || !strings.Contains(c.Message, "set spec.talos.version to "+lives.TalosVersions[1]) {
			f.T.Fatalf("%s: %s", c.State, c.Message)
		}
		f.Push("The canary's file gets the version that it has.", raiseTalos, "a")
		f.AwaitRest()
		wantBegun(f, "a")
		if h := f.Status().Fleet.Halt; h.Active() {
			f.T.Fatalf("%+v", h)
		}
	})
}

// The first wave fails while the second one is upgraded.
func TestFleetHaltPausesUpgrades(t *testing.T) {
	slow := ", stable: 4m"
	members := map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod", Workers: 2, Updates: slow}, "c": {Env: "prod", Workers: 2, Updates: slow}}
	lives.InFleet(t, time.Time{}, twoWaves("1m"), members, func(f *lives.FleetLife) {
		upgraded := func(name string) int {
			return len(slices.DeleteFunc(nodes(f, name), func(m world.Machine) bool { return m.Talos != lives.TalosVersions[1] }))
		}
		f.Push("All get a newer Talos.", raiseTalos)
		f.Reaches("done changing changing")
		f.World.SetPrometheus("a", "", world.Samples(1))
		wantBegun(f, "a", "b", "c")
		f.Await("both are paused", func() bool {
			return f.Followed("b").Message == "the change is paused" && f.Followed("c").Message == "the change is paused"
		})
		f.Ichor("pause", "c", "--reason", "a fair")
		f.Pass(8 * time.Minute)
		b, c := upgraded("b"), upgraded("c")
		stays(f, 8*time.Minute, "failed changing changing")
		if b == 0 || b == 3 || upgraded("b") != b || slices.ContainsFunc(nodes(f, "b"), func(m world.Machine) bool { return m.Cordoned || !m.Ready }) {
			f.T.Fatalf("%d nodes were upgraded, and then %d", b, upgraded("b"))
		}

		f.World.SetPrometheus("a", "", world.Samples(0))
		wantTold(f, cluster.NoticeFleetHalted, 1)
		follow(f, "is halted", remedy.FleetResume(lives.Fleet))
		f.Ichor("fleet", "pause", lives.Fleet)
		if f.Pass(3 * time.Minute); f.Followed("b").Message != "the change is paused" {
			f.T.Fatalf("after a halt that follows a resume at once: %+v", f.Followed("b"))
		}
		f.Ichor("fleet", "resume", lives.Fleet)
		f.Reaches("done done changing")
		if upgraded("c") != c || c == 3 {
			f.T.Fatalf("the cluster that a person has paused went from %d upgraded nodes to %d", c, upgraded("c"))
		}
		f.Ichor("resume", "c")
		f.AwaitRest()
		wantBegun(f)
	})
}

// Each activity loses its first result, the worker is killed again and again, and Temporal is lost in a soak and in a run.
func TestFleetKeepsItsOrderThroughLosses(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("6m"), map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		f.LosingResults([]string{"ReadSource", "FollowCluster", "ReportSource"}, func() {
			f.Push("All get a patch.", raiseSysctl)
			f.Reaches("soaking order")
		})
		wantBegun(f, "a")
		for range 3 {
			f.Pass(47 * time.Second)
			f.Worker.Kill()
			f.StartWorker()
		}

		f.Worker.Kill()
		soaked := f.Followed("a").Rollout.Soaked
		time.Sleep(2 * time.Hour)
		f.LoseTemporal()
		f.Ichor("source", "resume", lives.Fleet)
		stays(f, 30*time.Second, "soaking order")
		if more := time.Duration(f.Followed("a").Rollout.Soaked - soaked); more > 3*time.Minute {
			f.T.Fatalf("%s of the gap count as soak", more)
		}

		f.Say("The repository cannot be read, so a revert would not be seen.")
		f.World.Set(world.GitAway, true)
		stays(f, 10*time.Minute, "done busy")
		f.World.Set(world.GitAway, false)

		f.Soon("the second wave has its permit", func() bool { return f.Followed("b").Rollout.Permit })
		f.LoseTemporal()
		f.Ichor("source", "resume", lives.Fleet)
		f.AwaitRest()
		if config := nodes(f, "b")[0].Config; !strings.Contains(config, "262145") {
			f.T.Fatal(config)
		}
	})
}

// A window in local time holds an addon, on the day on which the clocks go forward. Drift is still found meanwhile.
func TestFleetWaitsForWindows(t *testing.T) {
	night := `, windows: [{start: "22:00", length: 1h, timeZone: Europe/Zurich}]`
	start, opens := time.Date(2000, 3, 25, 22, 0, 0, 0, time.UTC), time.Date(2000, 3, 26, 20, 0, 0, 0, time.UTC)
	lives.InFleet(t, start, twoWaves("1m"), map[string]*lives.Member{"a": {Env: "test", Updates: night}, "b": {Env: "test"}}, func(f *lives.FleetLife) {
		f.Push("All get an addon.", func(m *lives.Member) { m.Addon++ })
		f.Reaches("window done")
		wantBegun(f, "b")

		f.Worker.Kill() // a day of polls would take seconds
		time.Sleep(time.Until(opens) - 10*time.Minute)
		f.StartWorker()
		stays(f, 9*time.Minute, "window done")
		if d := f.Followed("a").Drift; d.Read.Before(opens.Add(-time.Hour)) || len(d.Found) > 0 {
			f.T.Fatalf("drift: %+v", d)
		}
		f.AwaitRest()
		if at := wantBegun(f, "a")[0].Started; at.Before(opens) || at.Sub(opens) > 5*time.Minute {
			f.T.Fatalf("it begins at %s", at)
		}
	})
}

// Waves refuse a long time between polls, and the removal of their source ends the alert of a halt.
func TestFleetSettings(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("1m"), map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		if a := f.Run("source", "add", lives.Fleet, "--every", "1h"); a.Code == 0 || !strings.Contains(a.ErrOut, "--every must be at most 1m") {
			f.T.Fatalf("%+v", a)
		}
		f.World.SetPrometheus("", "", world.QueryRefused())
		f.Push("All get a patch.", raiseSysctl)
		stays(f, 3*time.Minute, "halted halted")
		wantTold(f, cluster.NoticeFleetHalted, 1)

		f.Ichor("source", "remove", lives.Fleet)
		f.Await("the alert has ended", func() bool {
			f.Net.Posting.Lock()
			defer f.Net.Posting.Unlock()
			return slices.ContainsFunc(f.Net.Posts, func(p lives.FleetPost) bool { return p.Type == cluster.NoticeFleetHalted && !p.Ended.IsZero() })
		})
	})
}
