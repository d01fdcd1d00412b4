package workflows

import (
	"strings"
	"testing"

	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
)

// applyForSource starts ApplyCluster as a source does.
func applyForSource(ctx workflow.Context, source string) error {
	ctx = workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{WorkflowID: cluster.LifecycleID("demo")})
	in := api.ApplyInput{Cluster: demoSpec(), Origin: &api.SpecOrigin{Source: source}}
	return workflow.ExecuteChildWorkflow(ctx, api.TypeApplyCluster, in).Get(ctx, nil)
}

func TestApplyKnowsTheOwner(t *testing.T) {
	w := newFakeWorld()
	err := run(t, w, cluster.GitSourceID("fleet"), applyForSource, "fleet", nil).GetWorkflowError()
	if err != nil || w.record.Owner.Source != "fleet" {
		t.Fatalf("the owner is %#v, %v", w.record.Owner, err)
	}
	err = run(t, w, cluster.GitSourceID("other"), applyForSource, "other", nil).GetWorkflowError()
	if err == nil || !strings.Contains(err.Error(), `cluster "demo" does not belong to source other`) {
		t.Errorf("the run of another source ends with %v", err)
	}

	// What people write into the input is only shown.
	w = newFakeWorld()
	in := api.ApplyInput{Cluster: demoSpec(), Origin: &api.SpecOrigin{Source: "fleet"}}
	byHand := func(env *testsuite.TestWorkflowEnvironment) { env.SetContextPropagators(nil) }
	if err := run(t, w, cluster.LifecycleID("demo"), apply.ApplyCluster, in, byHand).GetWorkflowError(); err != nil || w.record.Owner.Source != "" {
		t.Errorf("the owner is %#v, %v", w.record.Owner, err)
	}
}
