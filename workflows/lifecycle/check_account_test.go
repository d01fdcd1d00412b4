package lifecycle

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/workflows/api"
)

// A command line or server of 0.8.0 takes a worker that lacks one of these names for an older one.
func TestCheckAccountNamesWorkflows(t *testing.T) {
	env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
	env.SetTestTimeout(time.Minute).SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
	env.RegisterActivityWithOptions(func(context.Context, api.CheckAccountInput) (out api.CheckAccountResult, _ error) { return out, nil },
		activity.RegisterOptions{Name: "CheckAccount"})
	env.ExecuteWorkflow(CheckAccount, api.CheckAccountInput{})
	var out api.CheckAccountResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	want := strings.Fields("ApplyCluster PlanCluster CheckDrift FollowSource SendNotices BackupCluster RecoverCluster RotateSecrets " +
		"ReleaseCluster ImportCluster FollowSource/waves")
	if diff := cmp.Diff(want, out.Workflows); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
