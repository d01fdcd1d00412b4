package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	commonpb "go.temporal.io/api/common/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// Histories reads runs that were taken over.
type Histories struct {
	Temporal client.Client
	// Payloads is the worker's data converter, or nil.
	Payloads converter.DataConverter
}

// Former is temporalact.Locks.Former.
func (h Histories) Former(ctx context.Context, in temporalact.FormerRunInput) (temporalact.FormerRun, error) {
	op := "read run " + in.RunID + " of " + in.WorkflowID
	d, err := h.Temporal.DescribeWorkflowExecution(ctx, in.WorkflowID, in.RunID)
	if _, gone := errors.AsType[*serviceerror.NotFound](err); gone {
		return temporalact.FormerRun{}, fault.New(fault.NotFound, op, "Temporal does not know it any more")
	}
	if err != nil {
		return temporalact.FormerRun{}, connect.Worker.Fault(op, err)
	}
	events, err := history(ctx, h.Temporal, in.WorkflowID, in.RunID)
	if err != nil {
		return temporalact.FormerRun{}, connect.Worker.Fault(op, err)
	}
	out := temporalact.FormerRun{Messages: h.messages(events, in.Messages)}
	out.Started, out.Children = work(events)
	if out.Memo, err = decode(h.Payloads, d.GetWorkflowExecutionInfo().GetMemo().GetFields()[in.Memo]); err != nil {
		return out, fault.Wrap(fault.Unavailable, op, err)
	}
	return out, nil
}

// messages returns the signals and updates with these names, except for those that cannot be read or have failed.
func (h Histories) messages(events []*historypb.HistoryEvent, names []string) (out []temporalact.FormerMessage) {
	for _, e := range events {
		m := temporalact.FormerMessage{EventID: e.GetEventId(), At: e.GetEventTime().AsTime()}
		var payloads *commonpb.Payloads
		if signal := e.GetWorkflowExecutionSignaledEventAttributes(); signal != nil {
			m.Name, payloads = signal.GetSignalName(), signal.GetInput()
		}
		if update := e.GetWorkflowExecutionUpdateAcceptedEventAttributes().GetAcceptedRequest(); update != nil {
			m.Name, m.UpdateID, payloads = update.GetInput().GetName(), update.GetMeta().GetUpdateId(), update.GetInput().GetArgs()
		}
		var err error
		if m.Payload, err = decode(h.Payloads, firstOf(payloads)); err == nil && slices.Contains(names, m.Name) {
			out = append(out, m)
		}
		end := e.GetWorkflowExecutionUpdateCompletedEventAttributes()
		switch i := slices.IndexFunc(out, func(m temporalact.FormerMessage) bool { return m.EventID == end.GetAcceptedEventId() }); {
		case i < 0:
		case end.GetOutcome().GetFailure() != nil:
			out = slices.Delete(out, i, i+1)
		default:
			out[i].Result, _ = decode(h.Payloads, firstOf(end.GetOutcome().GetSuccess())) // its request was readable
		}
	}
	return out
}

// work returns the types of the activities and children of a run, and the ids of the children that have not completed.
func work(events []*historypb.HistoryEvent) (types, children []string) {
	for _, e := range events {
		child := e.GetStartChildWorkflowExecutionInitiatedEventAttributes()
		name := cmp.Or(e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName(), child.GetWorkflowType().GetName())
		if name != "" && !slices.Contains(types, name) {
			types = append(types, name)
		}
		if child != nil && !slices.Contains(children, child.GetWorkflowId()) {
			children = append(children, child.GetWorkflowId())
		}
		ended := e.GetChildWorkflowExecutionCompletedEventAttributes().GetWorkflowExecution().GetWorkflowId()
		children = slices.DeleteFunc(children, func(id string) bool { return id == ended })
	}
	return types, children
}

func firstOf(payloads *commonpb.Payloads) *commonpb.Payload {
	if all := payloads.GetPayloads(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// decode returns the JSON of a payload, which is empty for none.
func decode(with converter.DataConverter, payload *commonpb.Payload) (out json.RawMessage, err error) {
	if payload == nil {
		return nil, nil
	}
	if with == nil {
		with = converter.GetDefaultDataConverter()
	}
	err = with.FromPayload(payload, &out)
	return out, err
}
