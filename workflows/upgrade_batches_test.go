package workflows

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/runbook"
)

var newerTalos = plan.Versions{Talos: v14.Talos, Schematic: v13.Schematic, Kubernetes: v13.Kubernetes}

// fleetWithOutdated has a control plane with the new Talos, and worker nodes of which only the last ones lack it.
func fleetWithOutdated(workers, outdated int) *fakeFleet {
	f := newFleet(1, workers, v13, newerTalos)
	for _, n := range f.nodes[:len(f.nodes)-outdated] {
		n.Talos = newerTalos.Talos
	}
	return f
}

// largestInputs plans an upgrade of all nodes, and upgrades the last one. It returns the bytes of the largest input of each activity.
func largestInputs(t *testing.T, workers int) map[string]int {
	t.Helper()
	largest := map[string]int{}
	weigh := func(env *testsuite.TestWorkflowEnvironment) {
		env.SetOnActivityStartedListener(func(info *activity.Info, _ context.Context, args converter.EncodedValues) {
			var input json.RawMessage
			if err := args.Get(&input); err != nil {
				t.Error(err)
			}
			largest[info.ActivityType.Name] = max(largest[info.ActivityType.Name], len(input))
		})
	}
	all, one, in := fleetWithOutdated(workers, workers), fleetWithOutdated(workers, 1), api.UpgradeInput{Cluster: "demo"}
	all.more, one.more = weigh, weigh
	out, err := runFleet[api.UpgradeResult](t, all, "cluster/demo/plan-1", apply.PlanCluster, in, nil)
	if err != nil || len(out.Nodes) != workers+1 || len(out.Plan.DrainedNodes()) != workers {
		t.Fatalf("the plan has %d nodes, and drains %d: %v", len(out.Nodes), len(out.Plan.DrainedNodes()), err)
	}
	if out, err = one.run(t, in, nil); err != nil || out.Upgraded != 1 {
		t.Fatalf("%d nodes were upgraded: %v", out.Upgraded, err)
	}
	return largest
}

func TestInputsDoNotGrowWithTheCluster(t *testing.T) {
	small, large := largestInputs(t, 2*runbook.NodesPerCall), largestInputs(t, 5*runbook.NodesPerCall)
	if large["ObserveNodes"] == 0 || large["CheckUpgrade"] == 0 {
		t.Fatalf("the inputs are %v", large)
	}
	for name, got := range large {
		if got > small[name]*21/20 {
			t.Errorf("an input of %s has %d bytes, and at most %d in a smaller cluster", name, got, small[name])
		}
	}
}

// A run that continues an earlier one upgrades as many nodes at a time as that did.
func TestPercentagesAreOfTheWholeGroup(t *testing.T) {
	f, most := fleetWithOutdated(10, 4), 0
	count := func(env *testsuite.TestWorkflowEnvironment) {
		running := 0
		for _, n := range upgradeStatus(t, env).Nodes {
			if n.State == upgradeplan.RolloutRunning {
				running++
			}
		}
		most = max(most, running)
	}
	f.more = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("WaitGates", mock.Anything, mock.Anything).After(2 * time.Minute).Return(f.WaitGates)
	}
	in := api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: "30%"}}
	if _, err := f.run(t, in, map[time.Duration]act{time.Minute: count}); err != nil || most != 3 {
		t.Errorf("%d of ten nodes were upgraded at once: %v", most, err)
	}
}
