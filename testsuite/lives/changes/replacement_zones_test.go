package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The control plane of the second of three zones is replaced by command, by repair, and while its zone is sold out.
func TestReplacedControlPlaneKeepsItsZone(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("controlPlane.replicas: 3\ncontrolPlane.repair: auto\ncontrolPlane.zones: [HOME, ZONE, eu-central-1c]")
		s.Exits(0, lives.ApplyInitial)
		replace := func(name string) { s.Exits(0, "replace demo "+name) }
		for _, step := range []struct {
			do   func(name string)
			want string
		}{
			{replace, "abc"},
			{func(name string) { s.World.Kill(name); s.Pass(time.Hour) }, "abc"},
			{func(name string) { s.World.SellOut(s.Cloud.Zone); replace(name) }, "aac"},
		} {
			all := s.Of(lives.Planes)
			old := all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Zone == s.Cloud.Zone })].Name
			step.do(old)
			if got := planeZones(s); got != step.want || slices.ContainsFunc(s.Of(lives.Planes), func(m world.Machine) bool { return m.Name == old }) {
				s.T.Fatalf("after the replacement of %s the control planes are in %s, want %s", old, got, step.want)
			}
			s.Pass(10 * time.Minute)
			for _, shown := range []string{s.Run("status", lives.Demo).Out, s.Run("list").Out} {
				if strings.Contains(shown, "not spread evenly") != (step.want != "abc") {
					s.T.Fatalf("the control planes are in %s:\n%s", step.want, shown)
				}
			}
		}
		s.World.SellOut("")
		if replace(s.Of(lives.Planes)[2].Name); planeZones(s) != "abc" {
			s.T.Fatalf("with capacity again, the control planes are in %s", planeZones(s))
		}
	})
}
