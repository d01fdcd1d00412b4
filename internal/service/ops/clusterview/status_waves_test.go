package clusterview

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestStatusTellsOfWaves(t *testing.T) {
	for _, tc := range []struct {
		v             sourceview.SourceView
		name          string
		problem, note string
	}{
		{opstest.LargeFleet(), "test-000", "", ""},
		{opstest.LargeFleet(), "staging-002", "", "it soaks in wave staging, 22h30m left; see: ichor fleet show fleet"},
		{opstest.LargeFleet(), "staging-004", "it does not soak in wave staging: gate errors: 0.2; see: ichor fleet show fleet", ""},
		{opstest.LargeFleet(), "staging-006", "its change is held: gate errors: 0.2", ""},
		{opstest.LargeFleet(), "staging-008", "", "its change is held: it is skipped"},
		{opstest.LargeFleet(), "prod-100", "", "its change is held: an earlier wave has not soaked; see: ichor fleet show fleet"},
		{opstest.Halted(opstest.LargeFleet(), "", "staging-004"), "staging-004", "continue with: ichor fleet resume fleet", ""},
	} {
		s := ClusterStatus{
			Cluster: cluster.Ref{Name: tc.name}, Owner: &sourceview.Owner{Rollout: tc.v.Fleet(opstest.T0).RolloutOf(tc.name)},
		}
		var out strings.Builder
		summarize(&out, &s)
		problems := s.problems(opstest.T0)
		if (len(problems) > 0) != (tc.problem != "") || !strings.Contains(fmt.Sprint(problems), tc.problem) ||
			strings.Contains(out.String(), "Note:") != (tc.note != "") || !strings.Contains(out.String(), tc.note) {
			t.Errorf("%s: want the problem %q and the note %q:\n%s", tc.name, tc.problem, tc.note, out.String())
		}
	}
	pause := sourceview.Holds{Pause: &cluster.Pause{Since: opstest.T0, By: cluster.GitSourceID("fleet")}}
	opstest.WantText(t, fmt.Sprint(pause.PauseProblem("shop")), string(remedy.FleetResume("fleet")), string(remedy.EndPause("shop")))
}
