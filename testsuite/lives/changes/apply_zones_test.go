package changes

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// TestApplyZones moves and adds the control planes of a cluster that was created in one zone of AWS.
func TestApplyZones(t *testing.T) {
	const a, b, c = "eu-central-1a", "eu-central-1b", "eu-central-1c"
	tellApplyStory(t, lives.File{Planes: 1, Max: 3}, "validate -f -", func(s *applyStory) {
		spec := &s.spec.Spec
		spec.Cloud.Provider, spec.Cloud.Zone, spec.Network.CIDR = "aws", a, "10.200.0.0/16"
		spec.ControlPlane.Flavor, spec.NodeGroups[0].Flavor = "t3.medium", "t3.medium"
		s.command(0, "apply -f - --yes")
		s.movesMisplacedControlPlane(a, c)
		for _, step := range []struct {
			zones []string
			says  string
		}{
			{[]string{b}, "1 node was replaced"}, {[]string{a, b, c}, "added 2 control planes"}, {[]string{b, b, c}, "1 node was replaced"},
		} {
			spec.ControlPlane.Replicas, spec.ControlPlane.Zones = len(step.zones), slices.Compact(slices.Clone(step.zones))
			s.command(0, "apply -f - --yes", step.says)
			var got []string
			for _, m := range s.Machines(lives.Planes) {
				got = append(got, m.Zone)
			}
			if slices.Sort(got); !slices.Equal(got, step.zones) {
				s.T.Fatalf("the control planes are in %v, want %v", got, step.zones)
			}
			s.wantNothingToDo()
		}
	})
}

// movesMisplacedControlPlane begins with the record of 0.7.0 after a move that has left the machine where it was.
func (s *applyStory) movesMisplacedControlPlane(is, recorded string) {
	rec, revision, err := s.World.Observed().Record(s.T.Context(), lives.Demo)
	s.Must(err)
	rec.Spec.ControlPlane.Zone = recorded
	_, err = s.World.Observed().PutRecord(s.T.Context(), rec, revision)
	s.Must(err)
	s.spec.Spec.ControlPlane.Zone = recorded
	s.wantEffects(lives.Effects{}, func() { s.command(1, "apply -f - --yes", "its machine is in the zone "+is, "and then again") })
	s.spec.Spec.ControlPlane.Zone = ""
	p := s.Person("status", lives.Demo, "--drift")
	p.Types = func([]string) string {
		for _, zones := range [][]string{{recorded, is}, {recorded}} {
			s.spec.Spec.ControlPlane.Zones = zones
			s.command(0, "apply -f - --yes")
		}
		return ""
	}
	advice.Follow(s.T, p, "its machine is in the zone "+is, remedy.RenewControlPlanes("zones: ["+recorded+", "+is+"]"))
}
