package temporal

import (
	"time"

	commandpb "go.temporal.io/api/command/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// completion is the answer of a worker to a workflow task, while its commands are recorded.
type completion struct {
	*run
	answer *api.RespondWorkflowTaskCompletedRequest
	// origin has the field by which the event of a command names the task.
	origin proto.Message
	// effects on other workflows follow the commands. They are lost if the run ends with the same task.
	effects []func()
}

func endsRun(c *commandpb.Command) bool {
	return c.GetCompleteWorkflowExecutionCommandAttributes() != nil || c.GetFailWorkflowExecutionCommandAttributes() != nil ||
		c.GetCancelWorkflowExecutionCommandAttributes() != nil || c.GetContinueAsNewWorkflowExecutionCommandAttributes() != nil
}

// apply ends the started workflow task with its commands.
func (r *run) apply(in *api.RespondWorkflowTaskCompletedRequest) {
	id := r.record(&historypb.WorkflowTaskCompletedEventAttributes{ScheduledEventId: r.task.scheduled, StartedEventId: r.task.started}, in)
	c := &completion{run: r, answer: in, origin: &historypb.MarkerRecordedEventAttributes{WorkflowTaskCompletedEventId: id}}
	c.rejectUpdates()
	for _, command := range in.GetCommands() {
		if endsRun(command) { // always the last one
			r.buffered = nil
			r.endTask()
			c.close(command)
			return
		}
		c.command(command)
		r.lastEvent().UserMetadata = command.GetUserMetadata()
	}
	if waiting := c.settleUpdates(); r.endTask() || waiting || in.GetForceCreateNewWorkflowTask() {
		r.scheduleTask()
	}
	for _, f := range c.effects {
		f()
	}
}

// command records the one event of a command.
func (c *completion) command(command *commandpb.Command) {
	switch a := command.GetAttributes().(type) {
	case *commandpb.Command_ScheduleActivityTaskCommandAttributes:
		c.scheduleActivity(a.ScheduleActivityTaskCommandAttributes)
	case *commandpb.Command_RequestCancelActivityTaskCommandAttributes:
		c.cancelActivity(a.RequestCancelActivityTaskCommandAttributes)
	case *commandpb.Command_StartTimerCommandAttributes:
		c.startTimer(a.StartTimerCommandAttributes)
	case *commandpb.Command_CancelTimerCommandAttributes:
		id := a.CancelTimerCommandAttributes.GetTimerId()
		c.record(&historypb.TimerCanceledEventAttributes{TimerId: id, StartedEventId: c.timers[id]}, c.origin)
		delete(c.timers, id)
	case *commandpb.Command_RecordMarkerCommandAttributes:
		marker := a.RecordMarkerCommandAttributes
		c.record(&historypb.MarkerRecordedEventAttributes{Details: marker.GetDetails()}, marker, c.origin)
	case *commandpb.Command_UpsertWorkflowSearchAttributesCommandAttributes:
		change := a.UpsertWorkflowSearchAttributesCommandAttributes
		c.record(&historypb.UpsertWorkflowSearchAttributesEventAttributes{}, change, c.origin)
		c.attributes = upsert(c.attributes, change.GetSearchAttributes().GetIndexedFields())
	case *commandpb.Command_ModifyWorkflowPropertiesCommandAttributes:
		change := a.ModifyWorkflowPropertiesCommandAttributes
		c.record(&historypb.WorkflowPropertiesModifiedEventAttributes{}, change, c.origin)
		c.memo = upsert(c.memo, change.GetUpsertedMemo().GetFields())
	case *commandpb.Command_StartChildWorkflowExecutionCommandAttributes:
		c.startChild(a.StartChildWorkflowExecutionCommandAttributes)
	case *commandpb.Command_SignalExternalWorkflowExecutionCommandAttributes:
		c.signalOther(a.SignalExternalWorkflowExecutionCommandAttributes)
	case *commandpb.Command_RequestCancelExternalWorkflowExecutionCommandAttributes:
		c.cancelOther(a.RequestCancelExternalWorkflowExecutionCommandAttributes)
	case *commandpb.Command_ProtocolMessageCommandAttributes:
		c.advanceUpdate(a.ProtocolMessageCommandAttributes.GetMessageId())
	default:
		_ = c.unsupported("the command %s", command.GetCommandType())
	}
}

// startTimer starts a timer. One that fires during a workflow task can still be cancelled by that task.
func (c *completion) startTimer(a *commandpb.StartTimerCommandAttributes) {
	r, id := c.run, a.GetTimerId()
	started := r.record(&historypb.TimerStartedEventAttributes{}, a, c.origin)
	r.timers[id] = started
	r.after(a.GetStartToFireTimeout().AsDuration(), func() {
		if r.timers[id] != started {
			return
		}
		r.deliver(func() {
			if r.timers[id] == started {
				delete(r.timers, id)
				r.record(&historypb.TimerFiredEventAttributes{TimerId: id, StartedEventId: started})
			}
		})
	})
}

// close ends the run by a command.
func (c *completion) close(command *commandpb.Command) {
	switch a := command.GetAttributes().(type) {
	case *commandpb.Command_CompleteWorkflowExecutionCommandAttributes:
		c.end(enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED, &historypb.WorkflowExecutionCompletedEventAttributes{},
			a.CompleteWorkflowExecutionCommandAttributes, c.origin)
	case *commandpb.Command_FailWorkflowExecutionCommandAttributes:
		c.end(enumspb.WORKFLOW_EXECUTION_STATUS_FAILED,
			&historypb.WorkflowExecutionFailedEventAttributes{RetryState: enumspb.RETRY_STATE_RETRY_POLICY_NOT_SET},
			a.FailWorkflowExecutionCommandAttributes, c.origin)
	case *commandpb.Command_CancelWorkflowExecutionCommandAttributes:
		c.end(enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED, &historypb.WorkflowExecutionCanceledEventAttributes{},
			a.CancelWorkflowExecutionCommandAttributes, c.origin)
	case *commandpb.Command_ContinueAsNewWorkflowExecutionCommandAttributes:
		b := c.began
		next := c.begin(fill(&beginning{
			WorkflowId: c.id, ContinuedExecutionRunId: c.runID, FirstExecutionRunId: b.GetFirstExecutionRunId(),
			WorkflowExecutionTimeout: b.GetWorkflowExecutionTimeout(), WorkflowExecutionExpirationTime: b.GetWorkflowExecutionExpirationTime(),
			ParentWorkflowExecution: b.GetParentWorkflowExecution(), RootWorkflowExecution: b.GetRootWorkflowExecution(),
			FirstWorkflowTaskBackoff: durationpb.New(max(0, minRunInterval-time.Since(c.due()))),
		}, a.ContinueAsNewWorkflowExecutionCommandAttributes), nil, c.report)
		c.end(enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW, &historypb.WorkflowExecutionContinuedAsNewEventAttributes{NewExecutionRunId: next.runID},
			a.ContinueAsNewWorkflowExecutionCommandAttributes, c.origin)
	}
}
