package upgrade

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// A workflow goes by the openings in its history, here of a worker that has Zurich elsewhere, and records one for each.
func TestCalendarGoesByTheHistory(t *testing.T) {
	at := func(hour int) time.Time { return time.Date(2027, 1, 1, hour, 0, 0, 0, time.UTC) }
	utc := upgradeplan.Window{Start: "22:00", Length: cluster.Duration(2 * time.Hour)}
	zoned := upgradeplan.Window{Start: "22:00", Length: utc.Length, TimeZone: "Europe/Zurich"}
	for name, c := range map[string]struct {
		windows  []upgradeplan.Window
		recorded []int // the hours at which openings begin
		want     []time.Time
	}{
		"in a zone": {[]upgradeplan.Window{zoned}, []int{15, 39}, []time.Time{at(15), at(15), at(16), at(39)}},
		"in UTC":    {[]upgradeplan.Window{utc}, nil, []time.Time{at(22), at(22), at(22), at(22)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
			for _, hour := range c.recorded {
				env.OnSideEffect().Return(upgradeplan.OpenWindow{From: at(hour), Until: at(hour + 2)}).Once()
			}
			var got []time.Time
			env.ExecuteWorkflow(func(ctx workflow.Context) error {
				var known calendar
				for _, hour := range []int{12, 14, 16, 17} {
					opens, _ := known.nextWindow(ctx, c.windows, at(hour))
					got = append(got, opens)
				}
				return nil
			})
			if diff := cmp.Diff(c.want, got); diff != "" || env.GetWorkflowError() != nil || !env.AssertExpectations(t) {
				t.Errorf("%s: %v\n%s", name, env.GetWorkflowError(), diff)
			}
		})
	}
}
