package lives

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// TestApplyFlavors replaces the machines of a node group, and three control planes.
func TestApplyFlavors(t *testing.T) {
	tellApplyStory(t, file{planes: 3, max: 6, talos: 2}, "apply -f - --yes", func(s *applyStory) {
		s.replacesControlPlanes()
		s.replacesFiveWorkers()
		s.replacesAndReducesWorkers()
	})
}

// replacesControlPlanes replaces them one by one. The world watches the quorum.
func (s *applyStory) replacesControlPlanes() {
	old, away := s.machines(planes), 0
	s.spec.Spec.ControlPlane.Flavor = flavors[1]
	s.watched(func() {
		away = max(away, len(slices.DeleteFunc(s.machines(planes), func(m world.Machine) bool { return m.Alive || m.Boots == 0 })))
		if !s.world.Quorum(demo) {
			s.t.Fatal("etcd has lost its quorum")
		}
	}, "apply -f - --yes", "spec.controlPlane.flavor: ", " -> "+flavors[1])
	if away != 1 {
		s.t.Errorf("%d control planes were away at a time, want 1", away)
	}
	s.wantGroups(map[string]int{planes: 3, workers: 1})
	s.wantReplaced(old, flavors[1])
	var ids []string
	for _, m := range s.machines(planes) {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	if got := s.world.EndpointMembers(s.record().Ref); !slices.Equal(got, ids) {
		s.t.Errorf("the endpoint forwards to %v, want %v", got, ids)
	}
	if s.world.Objects(demo)["ConfigMap default/settings"] == nil {
		s.t.Error("an object from before is gone")
	}
	s.wantNothingToDo()
}

// replacesFiveWorkers changes the flavor of a group that has grown from one machine to five. Five nodes are usable all the time.
func (s *applyStory) replacesFiveWorkers() {
	s.scaleTo(workers, 5)
	old, least := s.machines(workers), 5
	s.spec.Spec.NodeGroups[0].Flavor = flavors[1]
	s.watched(func() {
		least = min(least, len(slices.DeleteFunc(s.machines(workers), func(m world.Machine) bool { return !m.Ready || m.Cordoned })))
	}, "apply -f - --yes --max-unavailable 3", "spec.nodeGroups[worker].flavor: ", "replaces 5 machines; the data on", "5 nodes were replaced")
	if least < 5 {
		s.t.Errorf("only %d of 5 nodes were usable all the time", least)
	}
	s.wantGroups(map[string]int{planes: 3, workers: 5})
	s.wantReplaced(old, flavors[1])
	s.wantNothingToDo()
}

// replacesAndReducesWorkers gives the five another flavor and a max of three in one edit. All are replaced first, and then two go.
func (s *applyStory) replacesAndReducesWorkers() {
	old, g := s.machines(workers), &s.spec.Spec.NodeGroups[0]
	g.Flavor, g.Max = flavors[0], 3
	s.wantEffects(effects{Created: 5, Deleted: 7}, func() {
		s.command(0, "apply -f - --yes --max-unavailable 3", "replaces 5 machines", "drains and deletes 2 machines")
	})
	s.wantGroups(map[string]int{planes: 3, workers: 3})
	s.wantReplaced(old, flavors[0])
	s.wantNothingToDo()
}
