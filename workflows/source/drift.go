package source

import (
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

// driftTimeout limits one comparison of a cluster with its record.
const driftTimeout = 30 * time.Minute

// checkDrift starts CheckDrift, which outlives this workflow, and returns its run. If one runs already, the result is
// empty, and the next one is due as usual.
func checkDrift(ctx workflow.Context, name string) (string, error) {
	detached, _ := workflow.NewDisconnectedContext(ctx) // cancelling the context of a child cancels the child
	child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(detached, workflow.ChildWorkflowOptions{
		WorkflowID:               cluster.DriftID(name),
		WorkflowExecutionTimeout: driftTimeout,
		ParentClosePolicy:        enumspb.PARENT_CLOSE_POLICY_ABANDON,
		WorkflowIDReusePolicy:    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		StaticSummary:            name + ": compare the cluster with its record",
		TypedSearchAttributes:    temporal.NewSearchAttributes(api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("drift")),
	}), api.TypeCheckDrift, api.CheckDriftInput{Cluster: name})
	var run workflow.Execution
	err := child.GetChildWorkflowExecution().Get(detached, &run)
	if temporal.IsWorkflowExecutionAlreadyStartedError(err) {
		return "", nil
	}
	return run.RunID, err
}

// correcting notes the run that puts drift right. If another operation was faster, the next comparison decides again.
func correcting(c gitops.FollowedCluster, runID string, err error) (gitops.FollowedCluster, error) {
	if temporal.IsWorkflowExecutionAlreadyStartedError(err) {
		c.Drift.Tried = ""
		return c, nil
	}
	c.Drift.Correcting = runID
	return c, err
}
