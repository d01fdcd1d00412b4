package workflows_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group knows the zones of its machines from the cloud, also after a restart and after a run of the last release, which kept only slots.
func TestGroupKnowsItsZones(t *testing.T) {
	withGroupOf(t, onAWS(rig.Spec(1, "min: 0, max: 9, count: 3, "+threeZones)), func(g *group) {
		replaceEach := func(when string) {
			for _, old := range g.machines() {
				g.Must(g.replace(old.ID))
				g.after(2*soon, "3 ready")
				if now := g.machines()[2]; now.Zone != old.Zone {
					t.Fatalf("%s, a machine of %s is replaced in %s", when, old.Zone, now.Zone)
				}
			}
		}
		replaceEach("at first")
		g.restart(func(*api.GroupInput) {})
		state := &api.GroupState{Seed: "older", Settled: true}
		for slot, m := range g.after(soon, "3 ready").Members {
			if m.Zone == "" {
				t.Errorf("%s was adopted without its zone", m.Name)
			}
			m.Zone = ""
			state.Members = append(state.Members, &api.Member{GroupMember: m, Slot: 3 * slot, Node: true}) // as if all were in the first zone
		}
		g.restart(func(in *api.GroupInput) { in.State = state })
		if s := g.after(20*time.Minute, "3 ready"); !slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Zone == "eu-central-1c" }) {
			t.Errorf("the zones are still guessed: %+v", s.Members)
		}
		replaceEach("after an update")
	})
}

// The replacement after a spot notice stays in its zone. Its drain is urgent, unlike that of other replacements.
func TestSpotNoticeKeepsTheZone(t *testing.T) {
	withGroupOf(t, onAWS(rig.Spec(1, "min: 0, max: 9, count: 2, spot: true, "+threeZones)), func(g *group) {
		ending, noticed := g.machines()[1], false
		g.On("WatchNodes", func(c rig.Call) (any, error) {
			if name := strings.TrimPrefix(ending.Name, "demo-worker-"); !noticed && slices.Contains(c.In.(watch.WatchNodesInput).Nodes, name) {
				noticed = true
				return watch.NodesSeen{Ending: []string{name}}, nil
			}
			return c.Run()
		})
		g.Must(g.replace(g.machines()[0].ID)) // a new watch begins
		g.after(3*soon, "2 ready")
		drains := rig.Inputs[kubeact.DrainNodeInput](g.Rig, "DrainNode")
		if len(drains) != 2 || slices.ContainsFunc(drains, func(in kubeact.DrainNodeInput) bool { return in.Urgent != (in.Name == ending.Name) }) {
			t.Errorf("the notice was for %s, and the drains are %+v", ending.Name, drains)
		}
		if now := g.machines()[1]; now.Zone != ending.Zone {
			t.Errorf("a machine of %s is replaced in %s", ending.Zone, now.Zone)
		}
	})
}
