package runbook

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group whose workflow was terminated fails the workflow that waits for it. That is no NotFound, which
// means that a cluster or group of a request does not exist.
func TestWaitForATerminatedGroup(t *testing.T) { synctest.Test(t, testWaitForATerminatedGroup) }

func testWaitForATerminatedGroup(t *testing.T) {
	var suite testsuite.WorkflowTestSuite
	env := suite.NewTestWorkflowEnvironment().SetTestTimeout(time.Minute).SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, mock.Anything, mock.Anything).
		Return(&temporal.UnknownExternalWorkflowExecutionError{})
	wait := func(ctx workflow.Context) error {
		l := &Runbook{Groups: map[string]*GroupView{}, Spec: cluster.Spec{ControlPlane: cluster.ControlPlane{Replicas: 1}}}
		l.Group(cluster.ControlPlaneGroup).Waits = []api.Wait{{What: "create a machine"}}
		err := l.WaitGroups(ctx, "nodes ready", []string{cluster.ControlPlaneGroup}, Ready)
		if causes := l.GroupCauses(); len(causes) > 0 {
			t.Errorf("its causes are still shown: %v", causes)
		}
		return err
	}
	env.RegisterWorkflow(wait)
	env.ExecuteWorkflow(wait)
	if err := env.GetWorkflowError(); KindOf(err) != fault.Internal || !strings.Contains(err.Error(), "was terminated") {
		t.Errorf("error: %v", err)
	}
}
