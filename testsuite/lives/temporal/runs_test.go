package temporal_test

import (
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// obey ends as a signal tells it.
func obey(ctx workflow.Context) (string, error) {
	orders := workflow.GetSignalChannel(ctx, "order")
	if err := workflow.Await(ctx, func() bool { return orders.Len() > 0 }); err != nil {
		return "", err
	}
	var order string
	switch orders.Receive(ctx, &order); order {
	case "fail":
		return "", sdk.NewApplicationError("as ordered", "Ordered")
	case "continue":
		return "", workflow.NewContinueAsNewError(ctx, obey)
	}
	return order, nil
}

// relay continues as new at once, and the last run waits.
func relay(ctx workflow.Context, runs int, wait time.Duration) error {
	if runs > 1 {
		return workflow.NewContinueAsNewError(ctx, relay, runs-1, wait)
	}
	return workflow.Sleep(ctx, wait)
}

// long records batches of markers, and returns for each whether the server then suggests a new run.
func long(ctx workflow.Context, batches []int) (suggested []bool, err error) {
	for _, markers := range batches {
		for range markers {
			workflow.SideEffect(ctx, func(workflow.Context) any { return nil })
		}
		if err := workflow.Sleep(ctx, time.Millisecond); err != nil {
			return nil, err
		}
		suggested = append(suggested, workflow.GetInfo(ctx).GetContinueAsNewSuggested())
	}
	return suggested, nil
}

// gate holds a workflow task until it is open.
type gate struct{ reached, open atomic.Bool }

// held returns how many signals it has got by its first task that completes.
func (g *gate) held(ctx workflow.Context) (int, error) {
	for g.reached.Store(true); !g.open.Load(); {
		time.Sleep(10 * time.Millisecond)
	}
	return workflow.GetSignalChannel(ctx, "one").Len(), nil
}

// hold starts a workflow, and returns during its first task.
func (s *stage) hold(name string) client.WorkflowRun {
	o := s.options(name)
	o.WorkflowTaskTimeout = 2 * time.Minute
	run := s.startWith(o, "held")
	s.Cleanup(func() { s.gate.open.Store(true) })
	s.until("the task has started", s.gate.reached.Load)
	return run
}

func oneRunOfAWorkflowIsOpen(s *stage) {
	first, o := s.start("a", obey).GetRunID(), s.options("a")
	for _, o.WorkflowIDConflictPolicy = range []enumspb.WorkflowIdConflictPolicy{
		enumspb.WORKFLOW_ID_CONFLICT_POLICY_UNSPECIFIED, enumspb.WORKFLOW_ID_CONFLICT_POLICY_FAIL,
	} {
		_, err := s.ExecuteWorkflow(s.ctx, o, obey)
		require.Equal(s, first, as[*serviceerror.WorkflowExecutionAlreadyStarted](s, err).RunId)
		require.EqualError(s, err, "Workflow execution is already running. WorkflowId: "+o.ID+", RunId: "+first+".")
	}
	o.WorkflowIDConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING
	run := s.startWith(o, obey)
	require.Equal(s, first, run.GetRunID())
	s.terminate("a")
	fails[*sdk.TerminatedError](s, run.Get(s.ctx, nil))

	o.WorkflowIDReusePolicy = enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE
	run = s.startWith(o, obey)
	require.NotEqual(s, first, run.GetRunID())
	s.signal("a", "order", "fail")
	require.Equal(s, "Ordered", as[*sdk.ApplicationError](s, run.Get(s.ctx, nil)).Type())
	third := s.start("a", obey).GetRunID()
	require.Equal(s, third, s.describe("a").GetWorkflowExecutionInfo().GetFirstRunId())
	fails[*sdk.TerminatedError](s, s.GetWorkflow(s.ctx, o.ID, first).Get(s.ctx, nil))
	fails[*serviceerror.NotFound](s, s.SignalWorkflow(s.ctx, o.ID, first, "order", "end"))
}

func historiesAreReadBackwards(s *stage) {
	require.NoError(s, s.start("closed", relay, 1, time.Duration(0)).Get(s.ctx, nil))
	read := func(name string) (*api.GetWorkflowExecutionHistoryReverseResponse, error) {
		return s.WorkflowService().GetWorkflowExecutionHistoryReverse(s.ctx, &api.GetWorkflowExecutionHistoryReverseRequest{
			Namespace: client.DefaultNamespace, Execution: &commonpb.WorkflowExecution{WorkflowId: s.id(name)}, MaximumPageSize: 100,
		})
	}
	page, err := read("closed")
	require.NoError(s, err)
	forwards, backwards := s.history("closed", ""), page.GetHistory().GetEvents()
	require.Len(s, backwards, len(forwards))
	for i, e := range forwards {
		require.Equal(s, e.GetEventId(), backwards[len(backwards)-1-i].GetEventId())
	}
	_, err = read("absent")
	require.ErrorAs(s, err, new(*serviceerror.NotFound))
}

func absentAndClosedRuns(s *stage) {
	require.NoError(s, s.start("closed", relay, 1, time.Duration(0)).Get(s.ctx, nil))
	for name, c := range map[string]struct {
		call      func(id string) error
		needsOpen bool
	}{
		"signal":    {func(id string) error { return s.SignalWorkflow(s.ctx, id, "", "one", nil) }, true},
		"terminate": {func(id string) error { return s.TerminateWorkflow(s.ctx, id, "", "") }, true},
		"update":    {func(id string) error { _, err := s.send(id, "", 1, 0); return err }, true},
		"cancel":    {func(id string) error { return s.CancelWorkflow(s.ctx, id, "") }, false},
		"describe":  {func(id string) error { _, err := s.DescribeWorkflow(s.ctx, id, ""); return err }, false},
		"result":    {func(id string) error { return s.GetWorkflow(s.ctx, id, "").Get(s.ctx, nil) }, false},
	} {
		require.EqualError(s, as[*serviceerror.NotFound](s, c.call(s.id("absent"))), "workflow not found for ID: "+s.id("absent"), name)
		if err := c.call(s.id("closed")); c.needsOpen {
			require.EqualError(s, as[*serviceerror.NotFound](s, err), "workflow execution already completed", name)
		} else {
			require.NoError(s, err, name)
		}
	}
	require.Equal(s, completed, s.status("closed"))
}

func runsAreDescribed(s *stage) {
	o := s.unserved("a")
	o.StaticSummary, o.StaticDetails, o.Memo = "summary", "details", map[string]any{"by": "me"}
	run := s.startWith(o, obey)
	for range 2 {
		require.NoError(s, s.CancelWorkflow(s.ctx, o.ID, ""))
	}
	require.Equal(s, "WorkflowExecutionStarted WorkflowExecutionCancelRequested", s.story("a"))
	d := s.describe("a")
	info := d.GetWorkflowExecutionInfo()
	require.Equal(s, []any{run.GetRunID(), "obey", o.TaskQueue, running, `"me"`}, []any{
		info.GetExecution().GetRunId(), info.GetType().GetName(), info.GetTaskQueue(), info.GetStatus(), string(info.GetMemo().GetFields()["by"].GetData()),
	})
	require.Nil(s, info.GetCloseTime())
	require.True(s, d.GetWorkflowExtendedInfo().GetCancelRequested())
	require.Equal(s, `"summary"`, string(d.GetExecutionConfig().GetUserMetadata().GetSummary().GetData()))
	require.Equal(s, `"details"`, string(d.GetExecutionConfig().GetUserMetadata().GetDetails().GetData()))
	require.Equal(s, 10*time.Second, d.GetExecutionConfig().GetDefaultWorkflowTaskTimeout().AsDuration())
	require.Equal(s, enumspb.PENDING_WORKFLOW_TASK_STATE_SCHEDULED, d.GetPendingWorkflowTask().GetState())
	require.EqualValues(s, 1, d.GetPendingWorkflowTask().GetAttempt())

	page, err := s.WorkflowService().GetWorkflowExecutionHistory(s.ctx, &api.GetWorkflowExecutionHistoryRequest{
		Namespace: client.DefaultNamespace, Execution: &commonpb.WorkflowExecution{WorkflowId: o.ID}, MaximumPageSize: 1,
	})
	require.NoError(s, err)
	require.Equal(s, run.GetRunID(), page.GetHistory().GetEvents()[0].GetWorkflowExecutionStartedEventAttributes().GetOriginalExecutionRunId())

	s.terminate("a")
	require.NotNil(s, s.describe("a").GetWorkflowExecutionInfo().GetCloseTime())
	require.Equal(s, "enough", s.event("a", enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_TERMINATED).GetWorkflowExecutionTerminatedEventAttributes().GetReason())
}

func aStartedTaskIsDescribed(s *stage) {
	s.hold("a")
	require.Equal(s, enumspb.PENDING_WORKFLOW_TASK_STATE_STARTED, s.describe("a").GetPendingWorkflowTask().GetState())
	s.signal("a", "one", nil)
	s.terminate("a")
	require.Equal(s, enumspb.WORKFLOW_TASK_FAILED_CAUSE_FORCE_CLOSE_COMMAND,
		s.event("a", enumspb.EVENT_TYPE_WORKFLOW_TASK_FAILED).GetWorkflowTaskFailedEventAttributes().GetCause())
	require.Equal(s, "WorkflowExecutionStarted WorkflowExecutionSignaled WorkflowExecutionTerminated", s.story("a"))
}

func runsTimeOut(s *stage) {
	each, all := s.options("each"), s.options("all")
	each.WorkflowRunTimeout, all.WorkflowExecutionTimeout = 3*s.unit, 15*s.unit
	began := time.Now()
	one, two := s.startWith(each, obey), s.startWith(all, relay, 2, time.Hour)
	fails[*sdk.TimeoutError](s, one.Get(s.ctx, nil))
	s.took(each.WorkflowRunTimeout, time.Since(began))
	fails[*sdk.TimeoutError](s, two.Get(s.ctx, nil))
	s.took(all.WorkflowExecutionTimeout, time.Since(began))
	require.Equal(s, enumspb.WORKFLOW_EXECUTION_STATUS_TIMED_OUT, s.status("all"))
	why := s.event("each", enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_TIMED_OUT).GetWorkflowExecutionTimedOutEventAttributes().GetRetryState()
	require.Equal(s, enumspb.RETRY_STATE_RETRY_POLICY_NOT_SET, why)
}

func aNewRunContinuesTheLast(s *stage) {
	began := time.Now()
	run := s.start("a", obey)
	first := run.GetRunID()
	s.signal("a", "order", "continue")
	fails[*workflow.ContinueAsNewError](s, run.GetWithOptions(s.ctx, nil, client.WorkflowRunGetOptions{DisableFollowingRuns: true}))
	s.signal("a", "order", "end")
	require.NoError(s, run.Get(s.ctx, nil))
	s.took(time.Second, time.Since(began)) // runs begin at least a second apart, despite a signal
	info := s.describe("a").GetWorkflowExecutionInfo()
	require.Equal(s, first, info.GetFirstRunId())
	start := s.history("a", "")[0].GetWorkflowExecutionStartedEventAttributes()
	require.Equal(s, first, start.GetContinuedExecutionRunId())
	require.Equal(s, info.GetExecution().GetRunId(), start.GetOriginalExecutionRunId())

	old, err := s.DescribeWorkflow(s.ctx, s.id("a"), first)
	require.NoError(s, err)
	require.Equal(s, continued, old.Status)
}

func aLongHistorySuggestsANewRun(s *stage) {
	o := s.options("a")
	o.WorkflowTaskTimeout = 2 * time.Minute
	var suggested []bool
	require.NoError(s, s.startWith(o, long, []int{4060, 30}).Get(s.ctx, &suggested))
	require.Equal(s, []bool{false, true}, suggested)
}

func payloadsHaveALimit(s *stage) {
	d, err := s.WorkflowService().DescribeNamespace(s.ctx, &api.DescribeNamespaceRequest{Namespace: client.DefaultNamespace})
	require.NoError(s, err)
	if limits := d.GetNamespaceInfo().GetLimits(); !s.olderServer() { // which has the limits, but does not publish them
		require.Equal(s, []int64{2 << 20, 2 << 20}, []int64{limits.GetBlobSizeLimitError(), limits.GetMemoSizeLimitError()})
	}

	large := make([]byte, 2<<20)
	_, err = s.ExecuteWorkflow(s.ctx, s.unserved("a"), "any", large)
	fails[*serviceerror.InvalidArgument](s, err)
	s.startWith(s.unserved("a"), "any")
	fails[*serviceerror.InvalidArgument](s, s.SignalWorkflow(s.ctx, s.id("a"), "", "one", large))
}
