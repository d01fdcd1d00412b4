package temporal

import (
	"cmp"
	"slices"

	commandpb "go.temporal.io/api/command/v1"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"google.golang.org/protobuf/proto"
)

// child is a child workflow that has not ended.
type child struct {
	first              *run
	policy             enumspb.ParentClosePolicy
	initiated, started int64 // events of the parent
}

func (c *completion) startChild(a *commandpb.StartChildWorkflowExecutionCommandAttributes) {
	_ = c.checkReuse(a.GetWorkflowIdReusePolicy())
	parent := c.run
	ch := &child{policy: cmp.Or(a.GetParentClosePolicy(), enumspb.PARENT_CLOSE_POLICY_TERMINATE)}
	ch.initiated = parent.record(&historypb.StartChildWorkflowExecutionInitiatedEventAttributes{ParentClosePolicy: ch.policy}, a, c.origin)
	c.effects = append(c.effects, func() {
		if c.current[a.GetWorkflowId()].open() {
			parent.tell(&historypb.StartChildWorkflowExecutionFailedEventAttributes{
				InitiatedEventId: ch.initiated, Cause: enumspb.START_CHILD_WORKFLOW_EXECUTION_FAILED_CAUSE_WORKFLOW_ALREADY_EXISTS,
			}, a, c.origin)
			return
		}
		ch.first = c.begin(fill(&beginning{
			ParentWorkflowExecution: parent.execution(), ParentInitiatedEventId: ch.initiated,
			RootWorkflowExecution: cmp.Or(parent.began.GetRootWorkflowExecution(), parent.execution()),
		}, a), nil, func(last *run) { parent.childEnded(ch, last) })
		parent.children = append(parent.children, ch)
		parent.deliver(func() {
			ch.started = parent.record(&historypb.ChildWorkflowExecutionStartedEventAttributes{
				InitiatedEventId: ch.initiated, WorkflowExecution: ch.first.execution(),
			}, a)
		})
	})
}

func (r *run) childEnded(ch *child, last *run) {
	if !r.open() {
		return // its description keeps the child
	}
	r.children = slices.DeleteFunc(r.children, func(other *child) bool { return other == ch })
	var outcome proto.Message
	switch e := last.lastEvent().GetAttributes().(type) {
	case *historypb.HistoryEvent_WorkflowExecutionCompletedEventAttributes:
		outcome = fill(&historypb.ChildWorkflowExecutionCompletedEventAttributes{}, e.WorkflowExecutionCompletedEventAttributes)
	case *historypb.HistoryEvent_WorkflowExecutionFailedEventAttributes:
		outcome = fill(&historypb.ChildWorkflowExecutionFailedEventAttributes{}, e.WorkflowExecutionFailedEventAttributes)
	case *historypb.HistoryEvent_WorkflowExecutionCanceledEventAttributes:
		outcome = fill(&historypb.ChildWorkflowExecutionCanceledEventAttributes{}, e.WorkflowExecutionCanceledEventAttributes)
	case *historypb.HistoryEvent_WorkflowExecutionTimedOutEventAttributes:
		outcome = fill(&historypb.ChildWorkflowExecutionTimedOutEventAttributes{}, e.WorkflowExecutionTimedOutEventAttributes)
	default:
		outcome = &historypb.ChildWorkflowExecutionTerminatedEventAttributes{}
	}
	r.deliver(func() {
		r.record(outcome, &historypb.ChildWorkflowExecutionTerminatedEventAttributes{ // the fields that all outcomes have
			WorkflowExecution: last.execution(), WorkflowType: last.began.GetWorkflowType(), InitiatedEventId: ch.initiated, StartedEventId: ch.started,
		})
	})
}

// closeChildren applies the policies of the children of a run that has ended, also by continuing as new.
func (r *run) closeChildren() {
	for _, ch := range slices.Clone(r.children) {
		if now := r.current[ch.first.id]; ch.policy == enumspb.PARENT_CLOSE_POLICY_TERMINATE {
			now.terminate("by parent close policy")
		} else if ch.policy == enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL {
			now.requestCancel(&historypb.WorkflowExecutionCancelRequestedEventAttributes{ExternalWorkflowExecution: r.execution()})
		}
	}
}

func (r *run) childOf(parent *run) bool {
	return r.began.GetParentWorkflowExecution().GetRunId() == parent.runID
}

func (c *completion) signalOther(a *commandpb.SignalExternalWorkflowExecutionCommandAttributes) {
	id := c.record(&historypb.SignalExternalWorkflowExecutionInitiatedEventAttributes{WorkflowExecution: a.GetExecution()}, a, c.origin)
	c.effects = append(c.effects, func() {
		done := fill(&historypb.ExternalWorkflowExecutionSignaledEventAttributes{InitiatedEventId: id, WorkflowExecution: a.GetExecution()}, a)
		other, err := c.findOpen(a.GetExecution())
		if err != nil || other == c.run || a.GetChildWorkflowOnly() && !other.childOf(c.run) {
			c.tell(&historypb.SignalExternalWorkflowExecutionFailedEventAttributes{
				Cause: enumspb.SIGNAL_EXTERNAL_WORKFLOW_EXECUTION_FAILED_CAUSE_EXTERNAL_WORKFLOW_EXECUTION_NOT_FOUND,
			}, done, c.origin)
			return
		}
		other.signal(fill(&signaled{ExternalWorkflowExecution: c.execution()}, a))
		c.tell(done)
	})
}

func (c *completion) cancelOther(a *commandpb.RequestCancelExternalWorkflowExecutionCommandAttributes) {
	target := &commonpb.WorkflowExecution{WorkflowId: a.GetWorkflowId(), RunId: a.GetRunId()}
	id := c.record(&historypb.RequestCancelExternalWorkflowExecutionInitiatedEventAttributes{WorkflowExecution: target}, a, c.origin)
	c.effects = append(c.effects, func() {
		done := &historypb.ExternalWorkflowExecutionCancelRequestedEventAttributes{InitiatedEventId: id, WorkflowExecution: target}
		other, err := c.find(target)
		if err != nil || other.open() && a.GetChildWorkflowOnly() && !other.childOf(c.run) {
			c.tell(&historypb.RequestCancelExternalWorkflowExecutionFailedEventAttributes{
				Cause: enumspb.CANCEL_EXTERNAL_WORKFLOW_EXECUTION_FAILED_CAUSE_EXTERNAL_WORKFLOW_EXECUTION_NOT_FOUND,
			}, done, a, c.origin)
			return
		}
		other.requestCancel(&historypb.WorkflowExecutionCancelRequestedEventAttributes{ExternalWorkflowExecution: c.execution()})
		c.tell(done)
	})
}
