package ops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
)

func TestStatusTellsOfWaves(t *testing.T) {
	for _, tc := range []struct {
		v             SourceView
		name          string
		problem, note string
	}{
		{largeFleet(), "test-000", "", ""},
		{largeFleet(), "staging-002", "", "it soaks in wave staging, 22h30m left; see: ichor fleet show fleet"},
		{largeFleet(), "staging-004", "it does not soak in wave staging: gate errors: 0.2; see: ichor fleet show fleet", ""},
		{largeFleet(), "staging-006", "its change is held: gate errors: 0.2", ""},
		{largeFleet(), "staging-008", "", "its change is held: it is skipped"},
		{largeFleet(), "prod-100", "", "its change is held: an earlier wave has not soaked; see: ichor fleet show fleet"},
		{halted(largeFleet(), "", "staging-004"), "staging-004", "continue with: ichor fleet resume fleet", ""},
	} {
		s := ClusterStatus{Cluster: cluster.Ref{Name: tc.name}, Owner: &Owner{Turn: turnOf(tc.v.Source, tc.v.Status, tc.name, t0)}}
		var out strings.Builder
		summarize(&out, &s)
		problems := s.problems(t0)
		if (len(problems) > 0) != (tc.problem != "") || !strings.Contains(fmt.Sprint(problems), tc.problem) ||
			strings.Contains(out.String(), "Note:") != (tc.note != "") || !strings.Contains(out.String(), tc.note) {
			t.Errorf("%s: want the problem %q and the note %q:\n%s", tc.name, tc.problem, tc.note, out.String())
		}
	}
	pause := Holds{Pause: &cluster.Pause{Since: t0, By: cluster.GitSourceID("fleet")}}
	wantText(t, fmt.Sprint(pause.PauseProblem("shop")), string(remedy.FleetResume("fleet")), string(remedy.EndPause("shop")))
}
