package temporal

import (
	"cmp"
	"context"
	"fmt"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/proto"
)

// checkReuse refuses the policies for the ids of closed workflows other than the default.
func (s *Server) checkReuse(p enumspb.WorkflowIdReusePolicy) error {
	if p > enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE {
		return s.unsupported("the reuse policy %s", p)
	}
	return nil
}

func checkSize(input *commonpb.Payloads) error {
	if proto.Size(input) > maxPayload {
		return serviceerror.NewInvalidArgument("Blob data size exceeds limit.")
	}
	return nil
}

func (c *connection) startWorkflow(_ context.Context, in *api.StartWorkflowExecutionRequest) (*api.StartWorkflowExecutionResponse, error) {
	return c.start(in, nil)
}

// start starts a run, or finds the open one. The signal, if any, is for that run.
func (c *connection) start(in *api.StartWorkflowExecutionRequest, signal *signaled) (*api.StartWorkflowExecutionResponse, error) {
	if err := cmp.Or(c.checkReuse(in.GetWorkflowIdReusePolicy()), checkSize(in.GetInput()), checkSize(signal.GetInput())); err != nil {
		return nil, err
	}
	switch r, conflict := c.current[in.GetWorkflowId()], in.GetWorkflowIdConflictPolicy(); {
	case conflict == enumspb.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING || in.GetWorkflowStartDelay().AsDuration() > 0:
		return nil, c.unsupported("a start that terminates or is delayed, as of %s", in.GetWorkflowId())
	case !r.open():
		r = c.begin(fill(&beginning{}, in), signal, nil)
		r.events[0].UserMetadata = in.GetUserMetadata()
		return &api.StartWorkflowExecutionResponse{RunId: r.runID, Started: true}, nil
	case conflict == enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING:
		if signal != nil {
			r.tell(signal)
		}
		return &api.StartWorkflowExecutionResponse{RunId: r.runID}, nil
	default:
		text := fmt.Sprintf("Workflow execution is already running. WorkflowId: %s, RunId: %s.", r.id, r.runID)
		return nil, serviceerror.NewWorkflowExecutionAlreadyStarted(text, "", r.runID)
	}
}

func (c *connection) signalWithStart(_ context.Context, in *api.SignalWithStartWorkflowExecutionRequest,
) (*api.SignalWithStartWorkflowExecutionResponse, error) {
	if in.GetWorkflowIdConflictPolicy() == enumspb.WORKFLOW_ID_CONFLICT_POLICY_UNSPECIFIED {
		in.WorkflowIdConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING
	}
	out, err := c.start(fill(&api.StartWorkflowExecutionRequest{}, in), &signaled{
		SignalName: in.GetSignalName(), Input: in.GetSignalInput(), Identity: in.GetIdentity(), Header: in.GetHeader(),
	})
	if err != nil {
		return nil, err
	}
	return fill(&api.SignalWithStartWorkflowExecutionResponse{}, out), nil
}

func (c *connection) signalWorkflow(_ context.Context, in *api.SignalWorkflowExecutionRequest) (*api.SignalWorkflowExecutionResponse, error) {
	r, err := c.findOpen(in.GetWorkflowExecution())
	if err := cmp.Or(checkSize(in.GetInput()), err); err != nil {
		return nil, err
	}
	r.signal(fill(&signaled{}, in))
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
