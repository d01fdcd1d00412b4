package activities

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

func TestStageWithoutAFirstDocument(t *testing.T) {
	s := newFixture()
	s.bodies["v@1"], s.bodies["w@2"] = "VolumeConfig", "other"
	u := s.upgrades()
	pin := func(spec cluster.Spec) error {
		_, err := act(t, u.FreezeLeg, pinTo(s, spec, "v1.13.5", schematicA, "v1.35.1"))
		return err
	}
	spec := s.rec.Spec
	spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
	spec.NodeGroups[0].Patches = []cluster.Source{source("v", "1")}
	wantType(t, pin(spec), "")

	u.Versions.Clouds = oneDocument{&groupFixture{}}
	wantType(t, pin(spec), fault.Invalid, "spec.nodeGroups[0].patches[0]")

	// A group that has the patch takes other changes.
	s.rec.Spec = spec
	spec.Talos.Patches = []cluster.Source{source("w", "2")}
	wantType(t, pin(spec), "")
}
