package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const olderTalos = "v1.13.0"

// A corrective change gives no node a newer version while the pre-flight has a problem.
func TestOlderNodeWaitsForAHealthyCluster(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		f, in := brokenFleet(upgradeplan.Reverts, 4)
		f.nodes[5].Talos, f.nodes[5].ConfigSHA256 = olderTalos, "harmless"
		acts := cancelAt(100 * time.Hour)
		acts[10*time.Hour] = func(env *testsuite.TestWorkflowEnvironment) {
			blocked, got := upgradeStatus(t, env).Blocked, f.logged("apply", "install")
			if !strings.Contains(blocked, "gate shop") || !slices.Equal(got, []string{"apply demo-worker-01"}) {
				t.Errorf("blocked: %q, %v", blocked, got)
			}
			if recovers {
				f.problems = nil
			}
			env.SignalWorkflow(api.SignalResume, nil)
		}
		_, err := f.run(t, in, acts)
		if upgraded := f.nodes[5].Talos != olderTalos; upgraded != recovers || (err == nil) != recovers || err != nil && !temporal.IsCanceledError(err) {
			t.Errorf("it recovers: %t; %v, %v", recovers, err, f.log)
		}
	}
}

// Only its versions are left of an upgrade that was stopped, so that there is nothing to take back.
func TestStoppedUpgradeIsNoFix(t *testing.T) {
	f, in := brokenFleet(upgradeplan.Reverts)
	f.nodes[5].Talos = olderTalos
	if _, err := f.run(t, in, cancelAt(100*time.Hour)); runbook.ReasonOf(err) != fault.Unhealthy || len(f.log) > 0 {
		t.Errorf("%v, %v", err, f.log)
	}
}
