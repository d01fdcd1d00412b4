package changes

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// TestApplyFlavors replaces the machines of a node group, and three control planes.
func TestApplyFlavors(t *testing.T) {
	tellApplyStory(t, lives.File{Planes: 3, Max: 6, Talos: 2}, "apply -f - --yes", func(s *applyStory) {
		s.replacesControlPlanes()
		s.replacesFiveWorkers()
		s.replacesAndReducesWorkers()
	})
}

// replacesControlPlanes replaces them one by one. The world watches the quorum.
func (s *applyStory) replacesControlPlanes() {
	old, away := s.Machines(lives.Planes), 0
	s.spec.Spec.ControlPlane.Flavor = lives.Flavors[1]
	s.watched(func() {
		away = max(away, len(slices.DeleteFunc(s.Machines(lives.Planes), func(m world.Machine) bool { return m.Alive || m.Boots == 0 })))
		if !s.World.Quorum(lives.Demo) {
			s.T.Fatal("etcd has lost its quorum")
		}
	}, "apply -f - --yes", "spec.controlPlane.flavor: ", " -> "+lives.Flavors[1])
	if away != 1 {
		s.T.Errorf("%d control planes were away at a time, want 1", away)
	}
	s.wantGroups(map[string]int{lives.Planes: 3, lives.Workers: 1})
	s.wantReplaced(old, lives.Flavors[1])
	var ids []string
	for _, m := range s.Machines(lives.Planes) {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	if got := s.World.EndpointMembers(s.Record().Ref); !slices.Equal(got, ids) {
		s.T.Errorf("the endpoint forwards to %v, want %v", got, ids)
	}
	if s.World.Objects(lives.Demo)["ConfigMap default/settings"] == nil {
		s.T.Error("an object from before is gone")
	}
	s.wantNothingToDo()
}

// replacesFiveWorkers changes the flavor of a group that has grown from one machine to five. Five nodes are usable all the time.
func (s *applyStory) replacesFiveWorkers() {
	s.scaleTo(lives.Workers, 5)
	old, least := s.Machines(lives.Workers), 5
	s.spec.Spec.NodeGroups[0].Flavor = lives.Flavors[1]
	s.watched(func() {
		least = min(least, len(slices.DeleteFunc(s.Machines(lives.Workers), func(m world.Machine) bool { return !m.Ready || m.Cordoned })))
	}, "apply -f - --yes --max-unavailable 3", "spec.nodeGroups[worker].flavor: ", "replaces 5 machines; the data on", "5 nodes were replaced")
	if least < 5 {
		s.T.Errorf("only %d of 5 nodes were usable all the time", least)
	}
	s.wantGroups(map[string]int{lives.Planes: 3, lives.Workers: 5})
	s.wantReplaced(old, lives.Flavors[1])
	s.wantNothingToDo()
}

// replacesAndReducesWorkers gives the five another flavor and a max of three in one edit. All are replaced first, and then two go.
func (s *applyStory) replacesAndReducesWorkers() {
	old, g := s.Machines(lives.Workers), &s.spec.Spec.NodeGroups[0]
	g.Flavor, g.Max = lives.Flavors[0], 3
	s.wantEffects(lives.Effects{Created: 5, Deleted: 7}, func() {
		s.command(0, "apply -f - --yes --max-unavailable 3", "replaces 5 machines", "drains and deletes 2 machines")
	})
	s.wantGroups(map[string]int{lives.Planes: 3, lives.Workers: 3})
	s.wantReplaced(old, lives.Flavors[0])
	s.wantNothingToDo()
}
