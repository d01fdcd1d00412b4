package changes

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// sellOut leaves no machines of a flavor; empty for none.
func sellOut(s *lives.Initial, flavor string) {
	s.World.SellOut(flavor)
	for _, m := range s.Pool.Spec.Machines {
		if !slices.ContainsFunc(s.Of(""), func(used world.Machine) bool { return used.Name == m.Name }) {
			s.World.PowerBox(m.Name, m.Flavor != flavor)
		}
	}
	time.Sleep(5 * time.Minute) // until they have booted
}

// correctsDrift wants a difference with a text, carries out its remedy, and wants none left. It returns the check that has found it.
func correctsDrift(s *lives.Initial, text string) plan.Check {
	s.T.Helper()
	found := s.Drift().Differences
	i := slices.IndexFunc(found, func(d driftplan.Difference) bool { return strings.Contains(d.String(), text) })
	if i < 0 {
		s.T.Fatalf("the drift is %v, want %q", found, text)
	}
	advice := string(found[i].Remedy)
	if _, command, ok := strings.Cut(advice, "ichor "); ok {
		if strings.Contains(text, "data disks") { // their loss needs a consent
			s.Exits(lives.ExitConflict, command, command+" --lose u-longhorn")
			s.World.GiveUp(strings.Fields(command)[2])
			command += " --lose u-longhorn"
		}
		s.Exits(0, strings.Replace(command, "apply -f "+remedy.File, lives.ApplyInitial, 1))
	} else {
		var now any
		s.Read("demo.yaml", &now)
		setting, _, _ := strings.Cut(strings.TrimPrefix(advice, "apply the spec with "), ", and then")
		s.Set(setting)
		s.Exits(0, lives.ApplyInitial)
		s.Write("demo.yaml", now)
		s.Exits(0, lives.ApplyInitial)
	}
	s.WantNoDrift()
	return found[i].Check
}
