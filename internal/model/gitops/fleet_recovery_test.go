package gitops

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// failsInWaveB lets v1 reach all clusters, and the gates of some fail for some minutes.
func (m *modelFleet) failsInWaveB(minutes int, names ...string) {
	m.push("v1")
	m.run(11)
	for _, name := range names {
		m.clusters[m.index(name)].sick = true
	}
	m.run(minutes)
}

// The canary has soaked, and the others wait for their windows.
func TestAProofEndsWithItsCluster(t *testing.T) {
	story := func(loses func(*modelFleet)) func(*testing.T, *modelFleet) {
		return func(t *testing.T, m *modelFleet) {
			b0, b1 := m.clusters[1], m.clusters[2]
			b0.closed, b1.closed = true, true
			m.push("v1")
			m.run(12)
			loses(m)
			m.run(15)
			b0.closed, b1.closed = false, false
			if m.run(25); b1.has != "v1" || b1.began.Sub(b0.began).Abs() < modelSoak {
				t.Fatalf("%+v, %+v", *b0, *b1)
			}
		}
	}
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"it is reverted":             story(func(m *modelFleet) { m.push("v0", "a0") }),
		"it fails within its budget": story(func(m *modelFleet) { m.stored.Fleet.Waves.Waves[0].FailureBudget, m.clusters[0].sick = 1, true }),
	})
}

func TestCommitsAfterAFailure(t *testing.T) {
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"a short failure makes no canary for a new value": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(2, "b1")
			m.push("v2")
			m.run(2)
			m.wants(t, "changing order order")
		},
		"an unrelated edit leaves it visible": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(20, "b1")
			m.push("v1,w1", "b1")
			m.run(30)
			m.wants(t, "applied applied failed")
		},
		"it halts no later rollout within the budget": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(20, "b1")
			m.push("v1,w1")
			m.run(30)
			m.wants(t, "applied applied failed")
		},
		"an unrelated edit ends no halt of the last wave": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(8, "b0", "b1")
			m.clusters[2].sick = false
			m.push("v1,w1", "b1")
			if m.run(30); !m.stored.Fleet.Halt.Active() {
				t.Fatal("the halt has ended")
			}
		},
		"a gate that clears slowly keeps the revert from no harmed cluster": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(8, "b0", "b1")
			m.stored.Fleet.Waves.Waves[1].MaxParallel = "1"
			m.push("v0")
			if m.run(20); m.clusters[2].has != "v0" {
				t.Fatalf("%+v", m.followed("b1"))
			}
		},
		"invalid files may still have the cause": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.clusters[1].invalid, m.clusters[2].invalid = true, true
			m.run(3)
			m.clusters[0].sick = true
			m.run(8)
			m.clusters[0].sick = false
			m.push("v0", "a0")
			m.run(12)
			m.push("v1", "b0", "b1")
			m.run(6)
			m.wants(t, "done halted halted")
		},
		"an expedited canary that recovers makes way": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(3)
			m.ask(FleetExpedite, "a0")
			m.clusters[0].sick = true
			m.run(9)
			m.clusters[0].sick = false
			m.run(30)
			m.wants(t, "applied applied applied")
		},
	})
}

func TestUnrelatedEditsKeepTheCause(t *testing.T) {
	patched := func(text string) cluster.Spec {
		return cluster.Spec{Talos: cluster.Talos{Patches: []cluster.Source{{Inline: text}}}}
	}
	withGroup := func(most int) cluster.Spec {
		return cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "gpu", Flavor: "bad", Max: most}}}
	}
	for name, c := range map[string]struct{ was, bad, next cluster.Spec }{
		"a patch is removed, and another added": {was: patched("a: 1"), next: patched("b: 1")},
		"a group is added, and its max raised":  {bad: withGroup(3), next: withGroup(4)},
	} {
		to := func(s cluster.Spec) string {
			return ChangeOf(cluster.Cluster{Spec: c.was}, cluster.Cluster{Spec: s}, setsNothing)
		}
		if !hasCause(Halt{Cause: to(c.bad)}, RolloutStatus{Change: to(c.next)}) {
			t.Errorf("%s: that counts as a fix", name)
		}
	}
}
