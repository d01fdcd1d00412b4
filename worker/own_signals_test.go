package worker

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
)

func TestSignalsOfWorkflowsAreMarked(t *testing.T) {
	var suite testsuite.WorkflowTestSuite
	env := suite.NewTestWorkflowEnvironment()
	env.SetTestTimeout(time.Minute)
	env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&ownSignals{}}})
	var sent []string
	env.OnSignalExternalWorkflow(mock.Anything, mock.Anything, mock.Anything, mock.Anything, mock.Anything).Return(func(_, _, _, _ string, message any) error {
		b, err := json.Marshal(message)
		sent = append(sent, string(b))
		return err
	})
	env.ExecuteWorkflow(func(ctx workflow.Context) error {
		for _, message := range []any{api.NodeReport{Machine: "a"}, api.UpgradeRequest{}, nil} {
			if err := workflow.SignalExternalWorkflow(ctx, "other", "", "any", message).Get(ctx, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if diff := cmp.Diff([]string{`{"fromIchor":"c28e8d6d","machine":"a"}`, `{"fromIchor":"00000000"}`, "null"}, sent); diff != "" {
		t.Errorf("%v (-want +got):\n%s", env.GetWorkflowError(), diff)
	}
}
