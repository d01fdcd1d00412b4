package temporal

import (
	"context"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
)

// checkReuse refuses the policies for the ids of closed workflows other than the default.
func (s *Server) checkReuse(p enumspb.WorkflowIdReusePolicy) error {
	if p > enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE {
		return s.unsupported("the reuse policy %s", p)
	}
	return nil
}

func (c *connection) startWorkflow(_ context.Context, in *api.StartWorkflowExecutionRequest) (*api.StartWorkflowExecutionResponse, error) {
	if err := c.checkReuse(in.GetWorkflowIdReusePolicy()); err != nil {
		return nil, err
	}
	switch r, conflict := c.current[in.GetWorkflowId()], in.GetWorkflowIdConflictPolicy(); {
	case conflict == enumspb.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING || in.GetWorkflowStartDelay().AsDuration() > 0:
		return nil, c.unsupported("a start that terminates or is delayed, as of %s", in.GetWorkflowId())
	case !r.open():
		r = c.begin(fill(&beginning{}, in), nil)
		r.events[0].UserMetadata = in.GetUserMetadata()
		return &api.StartWorkflowExecutionResponse{RunId: r.runID, Started: true}, nil
	case conflict == enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING:
		return &api.StartWorkflowExecutionResponse{RunId: r.runID}, nil
	default:
		return nil, serviceerror.NewWorkflowExecutionAlreadyStarted("Workflow execution is already running. WorkflowId: "+r.id, "", r.runID)
	}
}

func (c *connection) signalWithStart(ctx context.Context, in *api.SignalWithStartWorkflowExecutionRequest,
) (*api.SignalWithStartWorkflowExecutionResponse, error) {
	if in.GetWorkflowIdConflictPolicy() == enumspb.WORKFLOW_ID_CONFLICT_POLICY_UNSPECIFIED {
		in.WorkflowIdConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING
	}
	out, err := c.startWorkflow(ctx, fill(&api.StartWorkflowExecutionRequest{}, in))
	if err != nil {
		return nil, err
	}
	c.retained[out.GetRunId()].tell(&historypb.WorkflowExecutionSignaledEventAttributes{
		SignalName: in.GetSignalName(), Input: in.GetSignalInput(), Identity: in.GetIdentity(), Header: in.GetHeader(),
	})
	return fill(&api.SignalWithStartWorkflowExecutionResponse{}, out), nil
}

func (c *connection) signalWorkflow(_ context.Context, in *api.SignalWorkflowExecutionRequest) (*api.SignalWorkflowExecutionResponse, error) {
	r, err := c.findOpen(in.GetWorkflowExecution())
	if err != nil {
		return nil, err
	}
	r.tell(&historypb.WorkflowExecutionSignaledEventAttributes{}, in)
	return &api.SignalWorkflowExecutionResponse{}, nil
}

// cancelWorkflow succeeds for a run that has ended, too.
func (c *connection) cancelWorkflow(_ context.Context, in *api.RequestCancelWorkflowExecutionRequest,
) (*api.RequestCancelWorkflowExecutionResponse, error) {
	r, err := c.find(in.GetWorkflowExecution())
	if err != nil {
		return nil, err
	}
	r.requestCancel(in)
	return &api.RequestCancelWorkflowExecutionResponse{}, nil
}

func (c *connection) terminateWorkflow(_ context.Context, in *api.TerminateWorkflowExecutionRequest,
) (*api.TerminateWorkflowExecutionResponse, error) {
	r, err := c.findOpen(in.GetWorkflowExecution())
	if err != nil {
		return nil, err
	}
	r.terminate(in.GetReason())
	return &api.TerminateWorkflowExecutionResponse{}, nil
}
