package versionact_test

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestStageWithoutAFirstDocument(t *testing.T) {
	s := fixture.New()
	s.Bodies["v@1"], s.Bodies["w@2"] = "VolumeConfig", "other"
	u := s.Activities()
	pin := func(spec cluster.Spec) error {
		_, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.35.1"))
		return err
	}
	spec := s.Rec.Spec
	spec.NodeGroups = []cluster.NodeGroup{spec.NodeGroups[0]}
	spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("v", "1")}
	fixture.WantType(t, pin(spec), "")

	u.Versions.Clouds = fixture.OneDocument{Group: &fixture.Group{}}
	fixture.WantType(t, pin(spec), fault.Invalid, "spec.nodeGroups[0].patches[0]")

	// A group that has the patch takes other changes.
	s.Rec.Spec = spec
	spec.Talos.Patches = []cluster.Source{fixture.Source("w", "2")}
	fixture.WantType(t, pin(spec), "")
}
