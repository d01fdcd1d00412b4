package localcmd

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// listOfRuns lists workflows, each given by id and type.
type listOfRuns struct {
	client.Client
	runs [][2]string
}

func (l listOfRuns) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	out := &workflowservice.ListWorkflowExecutionsResponse{}
	for _, r := range l.runs {
		out.Executions = append(out.Executions,
			&workflowpb.WorkflowExecutionInfo{Execution: &commonpb.WorkflowExecution{WorkflowId: r[0]}, Type: &commonpb.WorkflowType{Name: r[1]}})
	}
	return out, nil
}

func TestDownNamesWhatItInterrupts(t *testing.T) {
	all, err := runningOperations(t.Context(), listOfRuns{runs: [][2]string{
		{cluster.NodeWorkID("shop", "shop-a"), api.TypeUpgradeNode},
		{cluster.LifecycleID("shop"), api.TypeRollingUpgrade},
		{cluster.NodeWorkID("reset", "reset-a"), api.TypeUpgradeNode},
		{cluster.LifecycleID("new"), api.TypeApplyCluster},
	}})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	printInterrupted(&out, all)
	want := `Interrupted: ApplyCluster of cluster new, running since TIME.
Interrupted: UpgradeNode of cluster reset, running since TIME; reset-a may stay cordoned.
Interrupted: RollingUpgrade of cluster shop, running since TIME; shop-a may stay cordoned.
`
	if diff := cmp.Diff(want, strings.ReplaceAll(out.String(), time.Unix(0, 0).Format(time.DateTime), "TIME")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
