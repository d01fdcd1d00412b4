package preflight

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A call for further nodes checks them and the budgets of their drains, and nothing of the whole cluster.
func TestCheckUpgradeOfOnlyNodes(t *testing.T) {
	s := fixture.New()
	s.Scaler, s.Stuck = "v1.34.2", stuckOn("demo-worker-1")
	s.Silent(fixture.Workers[1])
	in := checkInput(s)
	in.Nodes, in.Drained, in.OnlyNodes = fixture.Workers, []string{"demo-worker-1"}, true
	out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
	fixture.WantType(t, err, "")
	var fields []string
	for _, p := range out.Problems {
		fields = append(fields, p.Field)
	}
	if diff := cmp.Diff([]string{"demo-worker-2", "apps/web"}, fields); diff != "" {
		t.Error(diff)
	}
	if len(out.Warnings) > 0 || s.Count("removed v1.35.1 v1.36.2") > 0 {
		t.Errorf("warnings %+v, calls %v", out.Warnings, s.Calls)
	}
}
