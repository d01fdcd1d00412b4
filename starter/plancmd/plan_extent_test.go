package plancmd

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
)

func TestPlanExceedsTheConfirmedOne(t *testing.T) {
	changes := func(effect plan.Effect, machines int) Plan {
		flavor := plan.SettingChange{Field: "flavor", To: "large"}
		return Plan{Preview: preview.Preview{Changes: []plan.FieldChange{{SettingChange: flavor, Effect: effect, Machines: &machines}}}}
	}
	for name, tc := range map[string]struct {
		now  Plan
		want bool
	}{
		"the same":       {now: changes(plan.EffectReplace, 2)},
		"fewer machines": {now: changes(plan.EffectReplace, 1)},
		"nothing":        {},
		"more machines":  {changes(plan.EffectReplace, 3), true},
		"another effect": {changes(plan.EffectDelete, 1), true},
		"a reboot":       {Plan{Preview: preview.Preview{Configs: []live.GroupConfig{{Group: "db", Reboots: true}}}}, true},
		"drift":          {Plan{Drift: []driftplan.Difference{{Where: "node a", Remedy: driftplan.RemedyApply}}}, true},
		"an object":      {Plan{Removed: []string{"Namespace shop"}}, true},
	} {
		if got := tc.now.Exceeds(changes(plan.EffectReplace, 2)); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
