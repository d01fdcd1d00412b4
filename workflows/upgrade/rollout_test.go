package upgrade

import (
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/runbook"
)

// A new run reads all nodes again, so a rollout goes on for a while after Temporal has suggested one.
func TestHistoryFull(t *testing.T) {
	for _, tc := range []struct {
		events, bytes int
		want          bool
	}{{MaxRolloutEvents, MaxRolloutBytes, false}, {MaxRolloutEvents + 1, 0, true}, {0, MaxRolloutBytes + 1, true}} {
		env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
		env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
		env.SetContinueAsNewSuggested(true)
		env.SetCurrentHistoryLength(tc.events)
		env.SetCurrentHistorySize(tc.bytes)
		env.ExecuteWorkflow(func(ctx workflow.Context) (bool, error) {
			return (&rollout{Scope: &Scope{Book: &runbook.Runbook{}}}).historyFull(ctx), nil
		})
		var got bool
		if err := env.GetWorkflowResult(&got); err != nil || got != tc.want {
			t.Errorf("%+v: %t, %v", tc, got, err)
		}
	}
}
