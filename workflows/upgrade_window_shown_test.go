package workflows

import (
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestPausedUpgradeNamesNoWindowThatHasPassed(t *testing.T) {
	f := newFleet(1, 0, v13, v13)
	f.nodes[0].ConfigSHA256 = "former"
	acts := cancelAt(100 * time.Hour)
	acts[time.Hour] = func(env *testsuite.TestWorkflowEnvironment) {
		if s := upgradeStatus(t, env); s.Until.IsZero() {
			t.Errorf("it names no window: %+v", s)
		}
		env.SignalWorkflow(api.SignalPause, api.UpgradeRequest{})
	}
	acts[50*time.Hour] = func(env *testsuite.TestWorkflowEnvironment) {
		if s := upgradeStatus(t, env); !s.Paused || s.Waits != "" || !s.Until.IsZero() {
			t.Errorf("paused: %t; %q until %v", s.Paused, s.Waits, s.Until)
		}
	}
	strategy := upgradeplan.UpgradeStrategy{Windows: []upgradeplan.Window{{Start: "22:00", Length: cluster.Duration(time.Hour)}}}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: strategy}, acts); !temporal.IsCanceledError(err) || len(f.log) > 0 {
		t.Errorf("%v, %v", err, f.log)
	}
}
