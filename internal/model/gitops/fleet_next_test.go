package gitops

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// wants compares the clusters with a word for each: why it is held, or else its stage, or else its state.
func (m *modelFleet) wants(t *testing.T, want string) {
	t.Helper()
	words := make([]string, len(m.clusters))
	for i, c := range m.stored.Clusters {
		words[i] = string(c.State)
	}
	for _, w := range SummariseWaves(m.stored, m.now) {
		for _, c := range w.Clusters {
			words[m.index(c.Name)] = string(c.Stage)
		}
	}
	for i, c := range m.stored.Clusters {
		if c.State == FollowHeld {
			words[i] = string(c.Rollout.Reason)
		}
	}
	if got := strings.Join(words, " "); got != want {
		t.Fatalf("the clusters are %q, want %q; halt: %+v", got, want, m.stored.Fleet.Halt)
	}
}

func (m *modelFleet) wantsWaves(t *testing.T, want string) {
	t.Helper()
	var words []string
	for _, w := range SummariseWaves(m.stored, m.now) {
		words = append(words, fmt.Sprint(w.State, " ", time.Duration(w.SoakLeft)))
	}
	if got := strings.Join(words, ", "); got != want {
		t.Fatalf("the waves are %q, want %q", got, want)
	}
}

// reachesLastWave lets a good change go on until b0 and b1 have begun.
func (m *modelFleet) reachesLastWave() {
	m.push("v1")
	m.run(15)
	m.approveAll()
	m.run(2)
}

func TestFleetStories(t *testing.T) {
	for name, story := range map[string]func(*testing.T, *modelFleet){
		"a good change": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(2)
			m.wants(t, "changing canary order order order")
			m.wantsWaves(t, "changing 3m0s, waiting 3m0s")
			m.run(7)
			m.wants(t, "done changing order order order")
			m.run(6)
			m.wants(t, "done done approval approval approval")
			m.wantsWaves(t, "done 0s, approval 3m0s")
			m.approveAll()
			m.run(2)
			m.wants(t, "done done changing changing room")
			m.run(10)
			m.wants(t, "applied applied applied applied applied")
			m.wantsWaves(t, "idle 0s, idle 0s")
		},
		"a change for the last wave has its own canary": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(15)
			m.push("v2", "b0", "b1")
			m.run(1)
			m.approveAll()
			m.run(2)
			m.wants(t, "done done changing canary changing")
		},
		"a sick or invalid cluster holds later waves, and not its neighbours": func(t *testing.T, m *modelFleet) {
			m.clusters[0].sick = true
			m.push("v1")
			m.run(30)
			m.wants(t, "gates done order order order")
			m.clusters[0].invalid = true
			m.run(2)
			m.wants(t, "stuck done order order order")
			m.ask(FleetSkip, "a0")
			m.run(1)
			m.wants(t, "skipped done approval approval approval")
		},
		"the repair of a file that a base broke waits for its wave": func(t *testing.T, m *modelFleet) {
			m.push("v1", "a0")
			m.clusters[4].invalid = true
			m.run(3)
			m.push("v1", "b2")
			m.run(1)
			m.wants(t, "soaking applied applied applied order")
		},
		"a failure within the budget": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(15)
			m.approveAll()
			m.run(2)
			m.clusters[2].sick = true
			m.run(7)
			m.wants(t, "done done failed done soaking")
			m.clusters[4].sick = true
			m.run(7)
			if h := m.stored.Fleet.Halt; strings.Join(h.Clusters, " ") != "b0 b2" {
				t.Fatalf("%+v", h)
			}
			m.wantsWaves(t, "done 0s, halted 0s")
		},
		"a revert goes first to the cause, without an approval": func(t *testing.T, m *modelFleet) {
			m.push("v1 blocks", "b0", "b1", "b2")
			m.run(1)
			m.approveAll()
			m.run(9)
			m.wants(t, "applied applied failed halted halted")
			m.push("v0")
			m.run(12)
			m.wants(t, "applied applied applied applied applied")
			if m.stored.Fleet.Halt.Active() || m.clusters[2].has != "v0" {
				t.Fatalf("%+v, %+v", m.stored.Fleet.Halt, *m.clusters[2])
			}
		},
		"no commit ends a pause by hand, which also holds a single edit": func(t *testing.T, m *modelFleet) {
			m.ask(FleetPause)
			m.push("v1", "b0")
			m.run(20)
			m.wants(t, "applied applied halted applied applied")
			m.ask(FleetExpedite, "b0")
			m.run(1)
			m.wants(t, "applied applied applying applied applied")
		},
		"a label takes no approval along": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(1)
			m.approveAll()
			m.run(1)
			m.clusters[1].wave = "b"
			m.run(7)
			m.wants(t, "done approval changing changing room")
		},
		"every failed cluster gets the revert before earlier waves have soaked": func(t *testing.T, m *modelFleet) {
			m.reachesLastWave()
			m.clusters[2].sick, m.clusters[3].sick = true, true
			m.run(10)
			m.wants(t, "done done failed failed halted")
			m.clusters[2].sick, m.clusters[3].sick = false, false
			m.push("v0")
			m.run(4)
			m.wants(t, "soaking room soaking soaking applied")
		},
		"a change that silences the gates goes no further": func(t *testing.T, m *modelFleet) {
			m.reachesLastWave()
			m.clusters[2].silent, m.clusters[3].silent = true, true
			m.run(20)
			m.wants(t, "done done soaking soaking room")
		},
		"a later commit does not prove an earlier one": func(t *testing.T, m *modelFleet) {
			m.push("v1", "b0", "b1", "b2")
			m.run(1)
			m.push("v0,w1", "a0", "a1")
			m.push("v1,w1", "b0", "b1", "b2")
			m.run(15)
			m.approveAll()
			m.run(2)
			m.wants(t, "done done changing canary canary")
		},
		"a file that is away during a change returns into its wave": func(t *testing.T, m *modelFleet) {
			m.clusters[4].missing = true
			m.push("v1")
			m.run(2)
			m.clusters[4].missing = false
			m.run(1)
			m.wants(t, "changing canary order order order")
		},
		"a file that returns after the fleet rollout still needs its approval": func(t *testing.T, m *modelFleet) {
			m.clusters[4].missing = true
			m.reachesLastWave()
			m.run(10)
			m.wants(t, "applied applied applied applied missing")
			m.clusters[4].missing = false
			m.run(1)
			m.wants(t, "applied applied applied applied approval")
			m.approveAll()
			m.run(10)
			m.wants(t, "applied applied applied applied applied")
		},
		"a file that goes away after its turn does not return with the next change at once": func(t *testing.T, m *modelFleet) {
			m.reachesLastWave()
			m.clusters[2].missing = true
			m.run(1)
			m.push("v2")
			m.run(15)
			m.approveAll()
			m.run(20)
			m.wants(t, "applied applied missing applied applied")
			m.clusters[2].missing = false
			m.run(3)
			m.wants(t, "applied applied approval applied applied")
		},
		"an edit of a skipped cluster brings no change past its approval": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(15)
			m.ask(FleetSkip, "b2")
			m.approveAll()
			m.run(20)
			m.wants(t, "applied applied applied applied skipped")
			m.push("v1,w1", "b2")
			m.run(10)
			m.wants(t, "applied applied applied applied approval")
			m.approveAll()
			m.run(10)
			m.wants(t, "applied applied applied applied applied")
		},
		"old news lets nothing begin": func(t *testing.T, m *modelFleet) {
			m.push("v1")
			m.run(15)
			m.approveAll()
			m.pass(time.Hour)
			m.clusters[0].silent = true
			m.run(29)
			m.wants(t, "soaking done order order order")
			if notices := FleetNotices("fleet", m.stored, m.now); len(notices) != 0 {
				t.Fatalf("%+v", notices)
			}
			m.run(2)
			if notices := FleetNotices("fleet", m.stored, m.now); len(notices) != 1 || notices[0].Type != cluster.NoticeFleetSilent {
				t.Fatalf("%+v", notices)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			waves := []Wave{{Name: "a", MaxParallel: "1"}, {Name: "b", MaxParallel: "70%", Approve: true, FailureBudget: 1}}
			story(t, newModelFleet(t.Fatalf, waves, "a0", "a1", "b0", "b1", "b2"))
		})
	}
}
