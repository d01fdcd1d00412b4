package temporal_test

import (
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

const abandon = enumspb.PARENT_CLOSE_POLICY_ABANDON

// offspring has the options of a child.
type offspring struct {
	ID      string
	Policy  enumspb.ParentClosePolicy
	Timeout time.Duration
}

func (o offspring) start(ctx workflow.Context) workflow.ChildWorkflowFuture {
	return workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
		WorkflowID: o.ID, ParentClosePolicy: o.Policy, WorkflowExecutionTimeout: o.Timeout, WaitForCancellation: true,
	}), obey)
}

// parent returns the result of its child, unless it gets an order first.
func parent(ctx workflow.Context, o offspring) (out string, err error) {
	child, orders := o.start(ctx), workflow.GetSignalChannel(ctx, "order")
	patient, _ := workflow.NewDisconnectedContext(ctx)
	if _ = workflow.Await(patient, func() bool { return child.IsReady() || orders.Len() > 0 }); !child.IsReady() {
		return obey(ctx)
	}
	err = child.Get(ctx, &out)
	return out, err
}

// hasty starts a child and signals a workflow, and waits for neither.
func hasty(ctx workflow.Context, o offspring, other string) error {
	o.start(ctx)
	workflow.SignalExternalWorkflow(ctx, other, "", "order", "end")
	return nil
}

// reach signals a workflow or cancels it.
func reach(ctx workflow.Context, id string, cancel bool) error {
	if cancel {
		return workflow.RequestCancelExternalWorkflow(ctx, id, "").Get(ctx, nil)
	}
	return workflow.SignalExternalWorkflow(ctx, id, "", "order", "reached").Get(ctx, nil)
}

// family starts the workflow name and its child name/child. It returns when the child has continued as new.
func (s *stage) family(name string, policy enumspb.ParentClosePolicy) client.WorkflowRun {
	s.Helper()
	child := name + "/child"
	run := s.start(name, parent, offspring{ID: s.id(child), Policy: policy})
	var first string
	s.until("the child has started", func() bool {
		for _, c := range s.describe(name).GetPendingChildren() {
			require.Equal(s, []string{s.id(child), "obey"}, []string{c.GetWorkflowId(), c.GetWorkflowTypeName()})
			first = c.GetRunId()
		}
		return first != ""
	})
	s.signal(child, "order", "continue")
	s.until("the child has continued", func() bool { return s.describe(child).GetWorkflowExecutionInfo().GetExecution().GetRunId() != first })
	info := s.describe(child).GetWorkflowExecutionInfo()
	require.Equal(s, []string{first, run.GetRunID()}, []string{info.GetFirstRunId(), info.GetParentExecution().GetRunId()})
	require.Equal(s, first, s.describe(name).GetPendingChildren()[0].GetRunId())
	return run
}

func childrenFollowTheirPolicy(s *stage) {
	s.family("abandon", abandon)
	s.terminate("abandon")
	require.Len(s, s.describe("abandon").GetPendingChildren(), 1, "a closed run keeps them")
	for order, c := range map[string]struct {
		policy enumspb.ParentClosePolicy
		want   enumspb.WorkflowExecutionStatus
	}{
		"end":      {enumspb.PARENT_CLOSE_POLICY_UNSPECIFIED, terminated},
		"fail":     {enumspb.PARENT_CLOSE_POLICY_TERMINATE, terminated},
		"continue": {enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL, canceled},
	} {
		s.family(order, c.policy)
		s.signal(order, "order", order)
		s.until("the child has ended", func() bool { return s.status(order+"/child") != running })
		require.Equal(s, c.want, s.status(order+"/child"), order)
	}
	require.Equal(s, running, s.status("abandon/child"))
	s.terminate("abandon/child")
	require.Len(s, s.describe("abandon").GetPendingChildren(), 1, "also after their end")
}

func parentsLearnHowChildrenEnd(s *stage) {
	done, failed, ended := s.family("done", abandon), s.family("failed", abandon), s.family("terminated", abandon)
	failure := func(run client.WorkflowRun) error {
		return as[*sdk.ChildWorkflowExecutionError](s, run.Get(s.ctx, nil)).Unwrap()
	}
	second := s.start("second", parent, offspring{ID: s.id("done/child")})
	require.Equal(s, "ChildWorkflowExecutionAlreadyStartedError", as[*sdk.ApplicationError](s, failure(second)).Type())
	require.Equal(s, running, s.status("done/child"))
	fails[*sdk.TimeoutError](s, failure(s.start("late", parent, offspring{ID: s.id("late/child"), Timeout: 3 * s.unit})))

	s.signal("done/child", "order", "result")
	s.signal("failed/child", "order", "fail")
	s.terminate("terminated/child")
	var out string
	require.NoError(s, done.Get(s.ctx, &out))
	require.Equal(s, "result", out)
	require.Empty(s, s.describe("done").GetPendingChildren())
	require.Equal(s, "Ordered", as[*sdk.ApplicationError](s, failure(failed)).Type())
	fails[*sdk.TerminatedError](s, failure(ended))
}

func aCancelReachesTheChild(s *stage) {
	run := s.family("a", abandon)
	require.NoError(s, s.CancelWorkflow(s.ctx, s.id("a"), ""))
	fails[*sdk.CanceledError](s, run.Get(s.ctx, nil))
	require.Equal(s, canceled, s.status("a/child"))
}

func workflowsReachOthers(s *stage) {
	try := func(name string, cancel bool) error { return s.start("a", reach, s.id(name), cancel).Get(s.ctx, nil) }
	signaled, stopped := s.start("signaled", obey), s.start("canceled", obey)
	require.NoError(s, try("signaled", false))
	var out string
	require.NoError(s, signaled.Get(s.ctx, &out))
	require.Equal(s, "reached", out)
	require.NoError(s, try("canceled", true))
	fails[*sdk.CanceledError](s, stopped.Get(s.ctx, nil))

	require.NoError(s, try("signaled", true), "a closed run can be cancelled")
	for _, err := range []error{try("absent", true), try("absent", false), try("signaled", false), try("a", false)} {
		require.Equal(s, "UnknownExternalWorkflowExecutionError", as[*sdk.ApplicationError](s, err).Type())
	}
}

func theLastTaskHasNoEffectOnOthers(s *stage) {
	s.start("other", obey)
	require.NoError(s, s.start("a", hasty, offspring{ID: s.id("child"), Policy: abandon}, s.id("other")).Get(s.ctx, nil))
	require.Equal(s, "WorkflowExecutionStarted StartChildWorkflowExecutionInitiated SignalExternalWorkflowExecutionInitiated WorkflowExecutionCompleted",
		s.story("a"))
	time.Sleep(5 * s.unit)
	_, err := s.DescribeWorkflow(s.ctx, s.id("child"), "")
	fails[*serviceerror.NotFound](s, err)
	require.Equal(s, "WorkflowExecutionStarted", s.story("other"))
}
