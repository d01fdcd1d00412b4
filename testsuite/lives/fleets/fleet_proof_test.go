package fleets

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// patched returns those of some clusters whose first node has the patch of raiseSysctl.
func patched(f *lives.FleetLife, names ...string) (got []string) {
	for _, name := range names {
		if strings.Contains(nodes(f, name)[0].Config, "262145") {
			got = append(got, name)
		}
	}
	return got
}

// inFleetWithBase is inFleet for members that name a base, which has the spec of another.
func inFleetWithBase(t *testing.T, waves string, base lives.Member, members map[string]*lives.Member, story func(*lives.FleetLife)) {
	synctest.Test(t, func(t *testing.T) {
		f := lives.NewFleetLife(lives.NewLife(t, nil), waves, members)
		defer f.LogStory("fleet", "show", lives.Fleet)
		_, spec, _ := strings.Cut(base.Text("any"), "spec:")
		f.Base = lives.BaseHead + "spec:" + spec
		f.Create()
		story(f)
	})
}

// A patch of the canary's own takes back that of the base. Then a base changes one cluster only.
func TestChangesOfABase(t *testing.T) {
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 3m}", "{name: prod, soak: 3m, maxParallel: 100%, approve: true}")
	members := map[string]*lives.Member{"a": {Env: "test", Own: "#"}, "b": {Env: "prod", Own: "#"}, "c": {Env: "prod", Own: "#"}}
	inFleetWithBase(t, waves, lives.Member{}, members, func(f *lives.FleetLife) {
		f.Base = strings.Replace(f.Base, "262144", "262145", 1)
		f.Push("The base gets a patch.", nil)
		f.Reaches("soaking order order")
		f.Ichor("fleet", "approve", lives.Fleet, "prod", "--yes")
		f.Push("The canary's file overrides it.", func(m *lives.Member) {
			m.Own = `spec: {controlPlane: {patches: [{inline: 'machine: {sysctls: {vm.max_map_count: "1000000"}}'}]}}`
		}, "a")
		if f.Reaches("done soaking canary"); len(patched(f, "a", "b", "c")) != 1 {
			f.T.Fatalf("%v have a change with which no cluster has soaked", patched(f, "a", "b", "c"))
		}
		f.AwaitRest()
		f.Begun()

		f.Base = strings.Replace(f.Base, lives.TalosVersions[0], lives.TalosVersions[1], 1)
		f.Members["a"].Own = strings.Replace(f.Members["a"].Own, "spec: {", "spec: {talos: {version: "+lives.TalosVersions[0]+"}, ", 1)
		f.Push("The base gets a version, which two clusters pin.",
			func(m *lives.Member) { m.Own = "spec: {talos: {version: " + lives.TalosVersions[0] + "}}" }, "b")
		stays(f, 2*time.Minute, "applied applied approval")
		f.Push("An edit of a cluster's own file still starts at once.", func(m *lives.Member) { m.Own = strings.Replace(m.Own, "1000000", "2000000", 1) }, "a")
		wantBegun(f, "a")
	})
}

// One push changes the test cluster in one way, and the clusters of prod in another.
func TestEachChangeOfAPushHasACanary(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("2m"), map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod"}, "c": {Env: "prod"}},
		func(f *lives.FleetLife) {
			f.Members["a"].Addon++
			f.Push("The test cluster gets an addon, and the others a patch.", raiseSysctl, "b", "c")
			if f.Reaches("done soaking canary"); len(patched(f, "c")) > 0 {
				f.T.Fatal("c has a patch with which no cluster has soaked")
			}
		})
}

// The canary loses its worker node in its soak, and gets no new one.
func TestACanaryWithoutWorkersDoesNotPass(t *testing.T) {
	lives.InFleet(t, time.Time{}, twoWaves("15m"), map[string]*lives.Member{"a": {Env: "test", Workers: 1}, "b": {Env: "prod"}}, func(f *lives.FleetLife) {
		f.Push("All get a patch.", raiseSysctl)
		f.Reaches("soaking order")
		f.World.Set(world.NoCapacity, true)
		for _, m := range nodes(f, "a") {
			if strings.Contains(m.Name, "worker") {
				f.World.Vanish(m.Name)
			}
		}
		f.Reaches("failed halted")
	})
}

// The canary's machine has a schematic of its own, so the base's extension reaches none of its nodes.
func TestACanaryWithItsOwnImagesProvesNoExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := lives.NewFleetLife(lives.NewLife(t, nil), twoWaves("2m"), map[string]*lives.Member{})
		defer f.LogStory("fleet", "show", lives.Fleet)
		own, err := f.World.Factory().EnsureSchematic(t.Context(), []string{"siderolabs/amd-ucode"})
		f.Must(err)
		for i, b := range lives.Boxes(3) {
			f.World.AddBox(b)
			m, image := &lives.Member{Env: "prod"}, ""
			if i == 0 {
				m.Env, image = "test", ", schematic: "+own
			}
			m.Own = fmt.Sprintf(`spec:
  endpoint: {vip: 10.0.0.20%d}
  cloud:
    pool:
      inline: |
        apiVersion: ichor.dev/v1alpha1
        kind: MachinePool
        spec: {machines: [{name: %s, address: %s, mac: %q, flavor: small%s}]}
`, i, b.Name, b.Address, b.MAC, image)
			f.Members["abc"[i:i+1]] = m
		}
		f.Base = lives.BaseHead + `spec:
  cloud: {provider: machines}
  talos: {version: v1.13.5, contract: v1.13}
  kubernetes: {version: v1.35.2}
  network: {cidr: 10.0.0.0/24, adminCIDRs: [127.0.0.0/8]}
  updates: {singleControlPlane: true}
  controlPlane: {replicas: 1, flavor: small}
`
		f.Push("The first commit.", nil)
		f.Ichor("source", "add", lives.Fleet, "--repository", f.World.Repository(lives.GitProject).URL, "--waves", "waves.yaml", "--allow", "pool:10.0.0.0/24")
		f.AwaitRest()
		f.Base = strings.Replace(f.Base, "contract: v1.13", "contract: v1.13, extensions: [siderolabs/zfs]", 1)
		f.Push("The base gets an extension.", nil)
		f.Await("b changes", func() bool { return strings.Fields(f.Stages())[1] == "changing" })
		if f.Stages() != "done changing canary" {
			t.Fatalf("the clusters are %q, although a has not rebooted", f.Stages())
		}
	})
}
