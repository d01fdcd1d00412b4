package workflows

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// runFull runs an upgrade whose history is full from the start. It returns the input of the next run; nil if there is none.
func (f *fakeFleet) runFull(t *testing.T, in api.UpgradeInput, acts map[time.Duration]act) (*api.UpgradeInput, error) {
	t.Helper()
	f.more = func(env *testsuite.TestWorkflowEnvironment) {
		env.SetContinueAsNewSuggested(true)
		env.SetCurrentHistorySize(upgrade.MaxRolloutBytes + 1)
	}
	_, err := f.run(t, in, acts)
	continued, ok := errors.AsType[*workflow.ContinueAsNewError](err)
	if !ok {
		return nil, err
	}
	var next api.UpgradeInput
	return &next, converter.GetDefaultDataConverter().FromPayloads(continued.Input, &next)
}

// Each run changes a node, however long its history is. The snapshot and the pulls are not repeated, and a node that has the
// version pulls nothing.
func TestUpgradeWithFullHistoriesMakesProgress(t *testing.T) {
	to := plan.Versions{Talos: v13.Talos, Schematic: v13.Schematic, Kubernetes: v14.Kubernetes}
	f := newFleet(1, 3, v13, to)
	next := &api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}
	changes := func() (n int) {
		for _, node := range f.nodes {
			n += f.counts["apply "+node.Name]
		}
		return n
	}
	for next != nil {
		before := changes()
		var err error
		if next, err = f.runFull(t, *next, nil); err != nil || changes() != before+1 {
			t.Fatalf("a run has made %d changes, and ends with %v: %v", changes()-before, err, f.log)
		}
		if changes() == 5 { // the record has the version
			f.add("worker", cluster.RoleWorker, 3, to)
		}
	}
	want := map[string]int{
		"snapshot demo-cp-00": 1, "pull demo-cp-00": 1, "pull demo-worker-00": 1, "pull demo-worker-02": 1, "pull demo-worker-03": 0,
		"apply demo-worker-02": 1,
	}
	got := map[string]int{}
	for action := range want {
		got[action] = f.counts[action]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// A node that is outdated again after each attempt is no progress, so the upgrade waits for an operator.
func TestUpgradeOfTheSameNodeIsNoProgress(t *testing.T) {
	f := newFleet(1, 1, v13, plan.Versions{Talos: v14.Talos, Schematic: v13.Schematic, Kubernetes: v13.Kubernetes})
	f.nodes[0].Talos, f.relapse = v14.Talos, "demo-worker-00"
	next, err := f.runFull(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if next == nil || err != nil {
		t.Fatalf("the first run ends with %v", err)
	}
	blocked := ""
	next, _ = f.runFull(t, *next, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
		blocked = upgradeStatus(t, env).Blocked
		env.CancelWorkflow()
	}})
	if next != nil || !strings.Contains(blocked, "still outdated") {
		t.Errorf("the second run is blocked by %q, and continues with %+v", blocked, next)
	}
}
