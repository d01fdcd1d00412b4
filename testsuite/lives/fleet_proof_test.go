package lives

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// patched returns those of some clusters whose first node has the patch of raiseSysctl.
func (f *fleetLife) patched(names ...string) (got []string) {
	for _, name := range names {
		if strings.Contains(f.nodes(name)[0].Config, "262145") {
			got = append(got, name)
		}
	}
	return got
}

// inFleetWithBase is inFleet for members that name a base, which has the spec of another.
func inFleetWithBase(t *testing.T, waves string, base member, members map[string]*member, story func(*fleetLife)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleetLife(newLife(t, nil), waves, members)
		defer func() {
			if t.Failed() {
				t.Log(f.story(), f.run("fleet", "show", fleet).out)
			}
		}()
		_, spec, _ := strings.Cut(base.text("any"), "spec:")
		f.base = baseHead + "spec:" + spec
		f.create()
		story(f)
	})
}

// A patch of the canary's own takes back that of the base. Then a base changes one cluster only.
func TestChangesOfABase(t *testing.T) {
	waves := wavesFile("{name: test, labels: {env: test}, soak: 3m}", "{name: prod, soak: 3m, maxParallel: 100%, approve: true}")
	members := map[string]*member{"a": {env: "test", own: "#"}, "b": {env: "prod", own: "#"}, "c": {env: "prod", own: "#"}}
	inFleetWithBase(t, waves, member{}, members, func(f *fleetLife) {
		f.base = strings.Replace(f.base, "262144", "262145", 1)
		f.push("The base gets a patch.", nil)
		f.reaches("soaking order order")
		f.ichor("fleet", "approve", fleet, "prod", "--yes")
		f.push("The canary's file overrides it.", func(m *member) {
			m.own = `spec: {controlPlane: {patches: [{inline: 'machine: {sysctls: {vm.max_map_count: "1000000"}}'}]}}`
		}, "a")
		if f.reaches("done soaking canary"); len(f.patched("a", "b", "c")) != 1 {
			f.t.Fatalf("%v have a change with which no cluster has soaked", f.patched("a", "b", "c"))
		}
		f.awaitRest()
		f.begun()

		f.base = strings.Replace(f.base, talosVersions[0], talosVersions[1], 1)
		f.members["a"].own = strings.Replace(f.members["a"].own, "spec: {", "spec: {talos: {version: "+talosVersions[0]+"}, ", 1)
		f.push("The base gets a version, which two clusters pin.", func(m *member) { m.own = "spec: {talos: {version: " + talosVersions[0] + "}}" }, "b")
		f.stays(2*time.Minute, "applied applied approval")
		f.push("An edit of a cluster's own file still starts at once.", func(m *member) { m.own = strings.Replace(m.own, "1000000", "2000000", 1) }, "a")
		f.wantBegun("a")
	})
}

// One push changes the test cluster in one way, and the clusters of prod in another.
func TestEachChangeOfAPushHasACanary(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("2m"), map[string]*member{"a": {env: "test"}, "b": {env: "prod"}, "c": {env: "prod"}}, func(f *fleetLife) {
		f.members["a"].addon++
		f.push("The test cluster gets an addon, and the others a patch.", raiseSysctl, "b", "c")
		if f.reaches("done soaking canary"); len(f.patched("c")) > 0 {
			f.t.Fatal("c has a patch with which no cluster has soaked")
		}
	})
}

// The canary loses its worker node in its soak, and gets no new one.
func TestACanaryWithoutWorkersDoesNotPass(t *testing.T) {
	inFleet(t, time.Time{}, twoWaves("15m"), map[string]*member{"a": {env: "test", workers: 1}, "b": {env: "prod"}}, func(f *fleetLife) {
		f.push("All get a patch.", raiseSysctl)
		f.reaches("soaking order")
		f.world.Set(world.NoCapacity, true)
		for _, m := range f.nodes("a") {
			if strings.Contains(m.Name, "worker") {
				f.world.Vanish(m.Name)
			}
		}
		f.reaches("failed halted")
	})
}
