package gitops

import (
	"strings"
	"testing"
)

// haltsAtTheCanary lets a0 fail with a spec, and recover.
func (m *modelFleet) haltsAtTheCanary(t *testing.T, spec string) {
	t.Helper()
	m.push(spec)
	m.run(3)
	m.clusters[0].sick = true
	m.run(8)
	m.wants(t, "failed halted halted")
	m.clusters[0].sick = false
}

func runFleetStories(t *testing.T, stories map[string]func(*testing.T, *modelFleet)) {
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			story(t, newModelFleet(t.Fatalf, []Wave{{Name: "a", MaxParallel: "1"}, {Name: "b", MaxParallel: "2", FailureBudget: 1}}, "a0", "b0", "b1"))
		})
	}
}

func TestWhatEndsAHalt(t *testing.T) {
	stories := map[string]func(*testing.T, *modelFleet){}
	for name, c := range map[string]struct {
		bad, next, only string
		ends            bool
	}{
		"a revert":                         {"v1", "v0", "", true},
		"another value":                    {"v1", "v2", "", true},
		"a revert with an unrelated edit":  {"v1", "v0,w1", "", true},
		"a revert of the canary":           {"v1", "v0", "a0", false},
		"a revert that misses a cluster":   {"v1", "v0", "a0 b0", false},
		"a revert that misses the canary":  {"v1", "v0", "b0 b1", false},
		"a revert of one of two fields":    {"v1,w1", "v1", "", false},
		"an unrelated edit of the canary":  {"v1", "v1,w1", "a0", false},
		"an unrelated edit of all of them": {"v1", "v1,w1", "", false},
	} {
		stories[name] = func(t *testing.T, m *modelFleet) {
			m.haltsAtTheCanary(t, c.bad)
			m.push(c.next, strings.Fields(c.only)...)
			if m.run(30); m.stored.Fleet.Halt.Active() == c.ends || m.clusters[0].has != m.clusters[0].file || !c.ends && m.clusters[2].has != "v0" {
				t.Fatalf("%+v", m.stored)
			}
			m.push("v0")
			m.run(30)
			m.wants(t, "applied applied applied")
		}
	}
	for name, pinned := range map[string]string{"a new value that the reverted canary lacks": "v0", "a new value beside a pinned canary": "v1,w1"} {
		stories[name] = func(t *testing.T, m *modelFleet) {
			m.haltsAtTheCanary(t, "v1")
			m.push("v2", "b0", "b1")
			m.push(pinned, "a0")
			m.run(30)
			m.wants(t, "done halted halted")
			m.push("v2")
			m.run(30)
			m.wants(t, "applied applied applied")
		}
	}
	stories["a fix of which a cluster gets only a part"] = func(t *testing.T, m *modelFleet) {
		m.haltsAtTheCanary(t, "v1,g1")
		m.push("v2,g2")
		m.push("v2", "b1") // it has no such group
		m.run(40)
		m.wants(t, "applied applied applied")
	}
	stories["the revert of the commit that has not soaked"] = func(t *testing.T, m *modelFleet) {
		m.stored.Fleet.Waves.Waves[1].Approve = true
		m.push("v1")
		m.run(10)
		m.haltsAtTheCanary(t, "v1,w1")
		m.push("v1")
		m.run(10)
		m.wants(t, "done approval approval")
	}
	stories["only a full revert, if an older release has stored it"] = func(t *testing.T, m *modelFleet) {
		m.haltsAtTheCanary(t, "v1")
		m.stored.Fleet.Halt.Cause = ""
		for i := range m.stored.Clusters {
			turn := &m.stored.Clusters[i].Rollout
			turn.Change, turn.BegunChange, turn.Failure = "66ccea9", "", ""
		}
		m.push("v1,w1")
		m.run(20)
		m.wants(t, "done halted halted")
		m.push("v0")
		m.run(20)
		m.wants(t, "applied applied applied")
	}
	runFleetStories(t, stories)
}

func TestWhatProvesAChange(t *testing.T) {
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"not a canary that is reverted": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(5)
			m.push("v0", "a0")
			m.run(9)
			m.wants(t, "done changing canary")
		},
		"not a canary with another change of the same push": func(t *testing.T, m *modelFleet) {
			m.push("v1", "b0", "b1")
			m.push("v0,w1", "a0")
			m.run(10)
			m.wants(t, "done changing canary")
		},
		"a cluster that gets it by a later commit waits for it": func(t *testing.T, m *modelFleet) {
			m.push("v1", "a0", "b0")
			m.run(3)
			m.push("v1", "b1")
			m.run(2)
			m.wants(t, "soaking order order")
		},
		"the canary of a rollout that an older release has begun": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(5)
			for i := range m.stored.Clusters {
				m.stored.Clusters[i].Rollout.Change, m.stored.Clusters[i].Rollout.BegunChange = "66ccea9", ""
			}
			m.run(5)
			m.wants(t, "done changing changing")
		},
		"not a canary that fails one check in three": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(3)
			for i := range 18 {
				m.clusters[0].sick = i%3 == 0
				m.run(1)
			}
			m.wants(t, "failed halted halted")
		},
	})
}

func TestAnEmptyGroupProvesNothing(t *testing.T) {
	// story lets the group of a0 be empty from one minute to another, and that of the others always or never.
	story := func(spec string, from, until int, others bool, want string) func(*testing.T, *modelFleet) {
		return func(t *testing.T, m *modelFleet) {
			m.clusters[1].empty, m.clusters[2].empty = others, others
			m.push(spec)
			for i := range 9 {
				m.clusters[0].empty = from <= i && i < until
				m.run(1)
			}
			m.wants(t, want)
			m.run(20)
			m.wants(t, "applied applied applied")
		}
	}
	const alone, together = "done changing canary", "done changing changing"
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"for clusters with nodes in it": story("g1", 0, 9, false, alone),
		"nor one that fills too late":   story("g1", 0, 4, false, alone),
		"nor one that is empty once":    story("g1", 5, 6, false, alone),
		"except for empty ones":         story("g1", 0, 9, true, together),
		"unless it empties after soak":  story("g1", 7, 9, false, together),
		"unless it is not changed":      story("v1", 0, 9, false, together),
	})
}

func TestFailuresOfChangedClusters(t *testing.T) {
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"one that has recovered still counts": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(0, "b0")
			m.clusters[2].silent = true
			m.run(7)
			m.clusters[1].sick = false
			m.run(6)
			m.wants(t, "done done soaking")
			m.clusters[2].sick, m.clusters[2].silent = true, false
			if m.run(7); strings.Join(m.stored.Fleet.Halt.Clusters, " ") != "b0 b1" {
				t.Fatalf("%+v", m.stored.Fleet.Halt)
			}
		},
		"an unrelated commit hides none": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(2, "b0", "b1")
			m.push("v1,w1")
			if m.run(6); strings.Join(m.stored.Fleet.Halt.Clusters, " ") != "b0 b1" {
				t.Fatalf("%+v", m.stored.Fleet.Halt)
			}
		},
		"a fix goes to the failed one first": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(7, "b1")
			m.push("v2")
			m.run(2)
			m.wants(t, "canary order changing")
		},
		"a revert after the rollout reaches the failed one": func(t *testing.T, m *modelFleet) {
			m.failsInWaveB(20, "b1")
			m.wants(t, "applied applied failed")
			m.push("v0")
			m.run(2)
			m.wants(t, "changing order changing")
		},
	})
}
