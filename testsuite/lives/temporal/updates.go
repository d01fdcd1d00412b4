package temporal

import (
	"context"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	failurepb "go.temporal.io/api/failure/v1"
	historypb "go.temporal.io/api/history/v1"
	protocolpb "go.temporal.io/api/protocol/v1"
	"go.temporal.io/api/serviceerror"
	updatepb "go.temporal.io/api/update/v1"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/types/known/anypb"
)

// update is an update of a run. One that was rejected is forgotten, so that its id can be used again.
type update struct {
	request  *updatepb.Request
	sent     bool  // with a workflow task
	accepted int64 // the event
	outcome  *updatepb.Outcome
}

func (u *update) id() string { return u.request.GetMeta().GetUpdateId() }

func (r *run) update(id string) *update {
	if i := slices.IndexFunc(r.updates, func(u *update) bool { return u.id() == id }); i >= 0 {
		return r.updates[i]
	}
	return nil
}

func (c *connection) updateWorkflow(ctx context.Context, in *api.UpdateWorkflowExecutionRequest) (*api.UpdateWorkflowExecutionResponse, error) {
	r, err := c.find(in.GetWorkflowExecution())
	if err != nil {
		return nil, err
	}
	u := r.update(in.GetRequest().GetMeta().GetUpdateId())
	if !r.open() && (u == nil || u.accepted == 0) {
		return nil, errCompleted
	}
	if u == nil {
		u = &update{request: in.GetRequest()}
		r.updates = append(r.updates, u)
		r.scheduleTask()
	}
	out, err := c.awaitUpdate(ctx, r, u, in.GetWaitPolicy())
	switch {
	case err != nil || r.open() || out.GetOutcome() != nil:
		return out, err
	case r.status == enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW:
		return c.updateWorkflow(ctx, in)
	}
	return nil, serviceerror.NewNotFound("workflow update was aborted by closing workflow")
}

func (c *connection) pollUpdate(ctx context.Context, in *api.PollWorkflowExecutionUpdateRequest) (*api.PollWorkflowExecutionUpdateResponse, error) {
	r, err := c.find(in.GetUpdateRef().GetWorkflowExecution())
	if err != nil {
		return nil, err
	}
	u := r.update(in.GetUpdateRef().GetUpdateId())
	if u == nil {
		return nil, serviceerror.NewNotFound("update not found")
	}
	out, err := c.awaitUpdate(ctx, r, u, in.GetWaitPolicy())
	return fill(&api.PollWorkflowExecutionUpdateResponse{}, out), err
}

// awaitUpdate returns how far an update has come when it has reached a stage, its run has ended, or the long poll is over.
func (c *connection) awaitUpdate(ctx context.Context, r *run, u *update, until *updatepb.WaitPolicy) (*api.UpdateWorkflowExecutionResponse, error) {
	stage := func() enumspb.UpdateWorkflowExecutionLifecycleStage {
		switch {
		case u.outcome != nil:
			return enumspb.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_COMPLETED
		case u.accepted != 0:
			return enumspb.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED
		}
		return enumspb.UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ADMITTED
	}
	if err := c.awaitBriefly(ctx, func() bool { return !r.open() || stage() >= until.GetLifecycleStage() }); err != nil {
		return nil, err
	}
	if !r.open() && u.accepted != 0 && u.outcome == nil {
		u.fail(serverFailure("AcceptedUpdateCompletedWorkflow", "Workflow Update failed because the Workflow completed before the Update completed."))
	}
	return &api.UpdateWorkflowExecutionResponse{
		UpdateRef: &updatepb.UpdateRef{WorkflowExecution: r.execution(), UpdateId: u.id()}, Stage: stage(), Outcome: u.outcome,
	}, nil
}

func (u *update) fail(f *failurepb.Failure) {
	u.outcome = &updatepb.Outcome{Value: &updatepb.Outcome_Failure{Failure: f}}
}

func serverFailure(kind, message string) *failurepb.Failure {
	return &failurepb.Failure{Message: message, Source: "Server", FailureInfo: &failurepb.Failure_ApplicationFailureInfo{
		ApplicationFailureInfo: &failurepb.ApplicationFailureInfo{Type: kind, NonRetryable: true},
	}}
}

// sendUpdates returns the updates that are not accepted yet, for the workflow task that has just started.
func (r *run) sendUpdates() []*protocolpb.Message {
	var out []*protocolpb.Message
	for _, u := range r.updates {
		if u.accepted == 0 {
			body, _ := anypb.New(u.request) // it came as a message
			u.sent = true
			out = append(out, &protocolpb.Message{
				Id: u.id() + "/request", ProtocolInstanceId: u.id(), Body: body, SequencingId: &protocolpb.Message_EventId{EventId: r.task.started - 1},
			})
		}
	}
	return out
}

// rejectUpdates handles the messages that have no command and no event.
func (c *completion) rejectUpdates() {
	for _, m := range c.answer.GetMessages() {
		var rejection updatepb.Rejection
		if m.GetBody().UnmarshalTo(&rejection) == nil {
			takeFirst(&c.updates, func(u *update) bool { return u.id() == m.GetProtocolInstanceId() }).fail(rejection.GetFailure())
		}
	}
}

// advanceUpdate records the message by which a workflow accepts or completes an update.
func (c *completion) advanceUpdate(message string) {
	m := c.answer.GetMessages()[slices.IndexFunc(c.answer.GetMessages(), func(m *protocolpb.Message) bool { return m.GetId() == message })]
	u := c.update(m.GetProtocolInstanceId())
	switch body, _ := m.GetBody().UnmarshalNew(); body := body.(type) {
	case *updatepb.Acceptance:
		u.accepted = c.record(&historypb.WorkflowExecutionUpdateAcceptedEventAttributes{ProtocolInstanceId: u.id(), AcceptedRequest: u.request}, body)
	case *updatepb.Response:
		c.record(&historypb.WorkflowExecutionUpdateCompletedEventAttributes{AcceptedEventId: u.accepted}, body)
		u.outcome = body.GetOutcome()
	default:
		_ = c.unsupported("the message %s", m.GetBody().GetTypeUrl())
	}
}

// settleUpdates rejects the updates that the worker has ignored, and reports whether others have come since the start of the task.
func (c *completion) settleUpdates() (waiting bool) {
	c.updates = slices.DeleteFunc(c.updates, func(u *update) bool {
		waiting = waiting || !u.sent
		if u.sent && u.accepted == 0 {
			u.fail(serverFailure("UnprocessedUpdate", "Workflow Update is rejected because it wasn't processed by worker."))
			return true
		}
		return false
	})
	return waiting
}
