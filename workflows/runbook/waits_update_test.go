package runbook

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

func pagesEnv() *testsuite.TestWorkflowEnvironment {
	env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
	return env.SetTestTimeout(time.Minute).SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
}

func withWaits(ctx workflow.Context) workflow.Context {
	return workflow.WithValue(learnRelease(ctx, thisRelease), waitsKey{}, &Waits{})
}

func TestPageOfAnUpdateOutlastsTheNextCall(t *testing.T) {
	env := pagesEnv()
	env.RegisterDelayedCallback(func() { env.UpdateWorkflowNoRejection("pause", "1", t, struct{}{}) }, time.Second)
	env.ExecuteWorkflow(func(ctx workflow.Context) (string, error) {
		ctx = withWaits(ctx)
		pause := func(ctx workflow.Context, _ struct{}) (bool, error) {
			ShowPage(ctx, Page{Holds: []Line{PausedLine(nil, "no node is started")}})
			return true, nil
		}
		if err := OnUpdate(ctx, "pause", pause, func(workflow.Context, struct{}) error { return nil }); err != nil {
			return "", err
		}
		err := Waiting(ctx, "a", "drain a", func() error { return workflow.Sleep(ctx, time.Minute) })
		return workflow.GetCurrentDetails(ctx), err
	})
	var page string
	if err := env.GetWorkflowResult(&page); err != nil || !strings.HasPrefix(page, "**Paused since ") {
		t.Errorf("the page is %q, error %v", page, err)
	}
}
