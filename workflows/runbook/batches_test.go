package runbook

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// checkBatch has problems with the groups, the node "w150" and etcd, and a budget that holds the node "x".
func checkBatch(_ context.Context, in preflight.CheckUpgradeInput) (out preflight.CheckUpgradeResult, _ error) {
	out.Problems = in.Groups
	for _, t := range in.Nodes {
		if t.Node.Name == "w150" || t.Role == cluster.RoleControlPlane && !in.OnlyNodes {
			out.Problems = append(out.Problems, plan.Refusal{Field: t.Node.Name})
		}
	}
	if in.Drained == nil || slices.Contains(in.Drained, "x") {
		out.Problems = append(out.Problems, plan.Refusal{Field: "budget"})
	} else {
		out.Warnings = append(out.Warnings, plan.Refusal{Field: "budget"})
	}
	return out, nil
}

// The batches of a pre-flight find what one call would, each thing once.
func TestCheckUpgradeInBatches(t *testing.T) {
	in := preflight.CheckUpgradeInput{Groups: []plan.Refusal{{Field: "group"}}}
	var names []string
	for i := range 2 * NodesPerCall {
		names = append(names, fmt.Sprint("w", i))
		in.Nodes = append(in.Nodes, wire.UpgradeTarget{Node: cluster.NodeAddress{Name: names[i]}, Role: cluster.RoleWorker})
	}
	in.Nodes = append(in.Nodes, wire.UpgradeTarget{Node: cluster.NodeAddress{Name: "cp"}, Role: cluster.RoleControlPlane})
	found := []plan.Refusal{{Field: "group"}, {Field: "cp"}, {Field: "w150"}, {Field: "budget"}}
	for name, c := range map[string]struct {
		drained []string
		want    preflight.CheckUpgradeResult
	}{
		"no drain":         {[]string{}, preflight.CheckUpgradeResult{Problems: found[:3], Warnings: found[3:]}},
		"the last is held": {append(names, "x"), preflight.CheckUpgradeResult{Problems: found}},
	} {
		synctest.Test(t, func(t *testing.T) {
			env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
			env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
			env.RegisterActivityWithOptions(checkBatch, activity.RegisterOptions{Name: "CheckUpgrade"})
			in.Drained = c.drained
			env.ExecuteWorkflow(func(ctx workflow.Context) (preflight.CheckUpgradeResult, error) {
				d := &Caller{}
				return d.CheckUpgrade(ctx, d.Short("check"), in)
			})
			var got preflight.CheckUpgradeResult
			if err := env.GetWorkflowResult(&got); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("%s: %s", name, diff)
			}
		})
	}
}

func TestObserveNodesInBatches(t *testing.T) {
	var sizes []int
	env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
	env.RegisterActivityWithOptions(func(_ context.Context, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
		sizes = append(sizes, len(in.Nodes))
		return talosact.ObserveNodesResult{Nodes: make([]upgradeplan.UpgradeNode, len(in.Nodes)), Missing: []string{"w"}}, nil
	}, activity.RegisterOptions{Name: "ObserveNodes"})
	env.ExecuteWorkflow(func(ctx workflow.Context) (talosact.ObserveNodesResult, error) {
		d := &Caller{}
		return d.ObserveNodes(ctx, d.Short("read"), talosact.ObserveNodesInput{Nodes: make([]wire.UpgradeTarget, 2*NodesPerCall+1)})
	})
	var got talosact.ObserveNodesResult
	err := env.GetWorkflowResult(&got)
	if err != nil || !slices.Equal(sizes, []int{NodesPerCall, NodesPerCall, 1}) || len(got.Nodes) != 2*NodesPerCall+1 || len(got.Missing) != 3 {
		t.Errorf("calls with %v nodes have read %d, and miss %v: %v", sizes, len(got.Nodes), got.Missing, err)
	}
}
