package worker

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// monitorRun is a Temporal with a run of the monitor, and without a list of groups.
type monitorRun struct {
	client.Client
	status  enumspb.WorkflowExecutionStatus
	state   wire.Monitor
	listErr error
	calls   []string
}

func (r *monitorRun) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	beat, err := converter.GetDefaultDataConverter().ToPayloads(r.state)
	return &workflowservice.DescribeWorkflowExecutionResponse{
		WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{Status: r.status, TaskQueue: api.TaskQueue},
		PendingActivities:     []*workflowpb.PendingActivityInfo{{HeartbeatDetails: beat}},
	}, err
}

func (r *monitorRun) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	return nil, r.listErr
}

func (r *monitorRun) TerminateWorkflow(context.Context, string, string, string, ...any) error {
	r.calls = append(r.calls, "terminate")
	return nil
}

func (r *monitorRun) ExecuteWorkflow(context.Context, client.StartWorkflowOptions, any, ...any) (run client.WorkflowRun, err error) {
	r.calls = append(r.calls, "start")
	return run, nil
}

func TestEnsureMonitor(t *testing.T) {
	follows, away := wire.Monitor{Read: map[string]int64{"g": 1}}, serviceerror.NewUnavailable("no visibility")
	for name, tc := range map[string]struct {
		run   monitorRun
		want  []string
		fails bool
	}{
		"it runs": {run: monitorRun{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, state: follows}},
		"it is paused": {
			run: monitorRun{status: enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED, state: follows, listErr: away}, want: []string{"terminate", "start"},
		},
		"the list fails": {run: monitorRun{status: enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED, state: follows, listErr: away}, want: []string{"start"}},
		"no group known": {run: monitorRun{status: enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED, listErr: away}, fails: true},
		"no group left":  {run: monitorRun{status: enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED, state: follows}},
	} {
		err := newMonitored(&tc.run, Systems{Payloads: converter.GetDefaultDataConverter()}, api.TaskQueue).ensureMonitor(t.Context(), 0)
		if diff := cmp.Diff(tc.want, tc.run.calls); diff != "" || (err != nil) != tc.fails {
			t.Errorf("%s: %v; calls (-want +got):\n%s", name, err, diff)
		}
	}
}

// The input of a wait is found behind several pages of newer events, and of two monitors only the first wakes the group.
func TestWaitInALongHistory(t *testing.T) {
	ctx, c := t.Context(), devserver.Test(t, "../bin/tools/temporal").Client
	want := watch.AwaitChangeInput{Every: time.Minute, Nodes: watch.WatchNodesInput{Nodes: []string{"a"}}}
	w := worker.New(c, api.TaskQueue, worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterActivity(new(watch.Watch).AwaitChange)
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) (out watch.Change, err error) {
		err = workflow.ExecuteActivity(workflow.WithStartToCloseTimeout(ctx, time.Hour), api.ActivityAwaitChange, want).Get(ctx, &out)
		return out, err
	}, workflow.RegisterOptions{Name: api.TypeScaleNodeGroup})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(w.Start())
	defer w.Stop()
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: "g", TaskQueue: api.TaskQueue}, api.TypeScaleNodeGroup)
	must(err)
	m := newMonitored(c, Systems{Payloads: converter.GetDefaultDataConverter()}, api.TaskQueue)
	var waits watch.GroupWaits
	for end := time.Now().Add(5 * time.Minute); waits.Current == (watch.Wait{}) && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		waits, err = m.Describe(ctx, "g")
		must(err)
	}
	for range 60 { // a page has 50 batches of events, and the query ends the batch of each signal
		must(c.SignalWorkflow(ctx, "g", "", "noise", nil))
		_, err := c.QueryWorkflow(ctx, "g", "", client.QueryTypeStackTrace)
		must(err)
	}
	got, err := m.Input(ctx, waits.Current)
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(want.Nodes)); diff != "" || err != nil {
		t.Errorf("%v; (-want +got):\n%s", err, diff)
	}
	must(m.Wake(ctx, waits.Current, watch.Change{Cloud: true}))
	must(m.Wake(ctx, waits.Current, watch.Change{}))
	var change watch.Change
	if must(run.Get(ctx, &change)); !change.Cloud {
		t.Error("the second monitor has replaced the change")
	}
}
