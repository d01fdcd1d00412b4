package addons

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// An object that a finalizer holds fails the run, but leaves nothing for the next one.
func TestTerminatingObjectsFailTheRun(t *testing.T) {
	s := fixture.WithAddons("held", "fine")
	check := func(done bool, problems []wire.AddonProblem, err error) {
		t.Helper()
		fixture.WantType(t, err, "")
		if !done || len(problems) != 1 || !problems[0].Failed || !strings.Contains(problems[0].Problem, "Service web") || len(s.Rec.AddonProblems) > 0 {
			t.Errorf("done: %t, problems %+v, the record has %q", done, problems, s.Rec.AddonProblems)
		}
	}
	installed, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref})
	check(slices.Contains(installed.Applied, "held"), installed.Problems, err)
	s.Rec.Former.Addons, s.Rec.Spec.Addons = cluster.FormerAddons(s.Rec, cluster.Spec{}), nil
	pruned, err := fixture.Act(t, activitiesOf(s).PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"held"}})
	check(len(pruned.Done) == 1, pruned.Problems, err)
}
