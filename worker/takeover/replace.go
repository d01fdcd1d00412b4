package takeover

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	taskqueuepb "go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/workflows/api"
)

// replaceLimit is how old the knowledge may be that a run is open when Temporal terminates the one with its id.
const replaceLimit = 5 * time.Second

// whyItEnds returns why no run may take the place of this one, or nothing. A history lacks a cancellation while a workflow task is out,
// as one that Hold has dropped. The description has it then, except on older servers.
func whyItEnds(events []*historypb.HistoryEvent, d *workflowservice.DescribeWorkflowExecutionResponse) string {
	has := func(kind enumspb.EventType) bool {
		return slices.ContainsFunc(events, func(e *historypb.HistoryEvent) bool { return e.GetEventType() == kind })
	}
	started := events[0].GetWorkflowExecutionStartedEventAttributes()
	switch kind := started.GetWorkflowType().GetName(); {
	case kind == api.TypeScaleNodeGroup, kind == api.TypeUpgradeNode: // one ignores a cancellation, the other has to uncordon its node
		return ""
	case has(enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_CANCEL_REQUESTED), d.GetWorkflowExtendedInfo().GetCancelRequested():
		return "it was being cancelled"
	case kind == api.TypeHoldImage:
		return "its operation asks for the image again"
	case started.GetSearchAttributes().GetIndexedFields()["TemporalScheduledById"] != nil:
		return "its schedule starts the next run"
	case kind == api.TypeRollbackNode && has(enumspb.EVENT_TYPE_CHILD_WORKFLOW_EXECUTION_STARTED):
		return "the node may be rolled back already"
	case keepsOlderCode(kind):
		return "another run could repeat what it has done"
	}
	return ""
}

// replace terminates a run, and starts another with its input unless it ends. Workers that do this at once send the same request id.
func (r *Runs) replace(ctx context.Context, run olderRun) error {
	events, err := history(ctx, r.Temporal, run.id, run.runID) // again: a cancellation may have arrived since the search
	if err != nil {
		return unlessEnded(err)
	}
	ctx, cancel := context.WithTimeout(ctx, replaceLimit)
	defer cancel()
	log := r.Log.With("workflow", run.id, "run", run.runID, "release", run.release)
	d, err := r.Temporal.DescribeWorkflowExecution(ctx, run.id, run.runID)
	if err != nil || d.GetWorkflowExecutionInfo().GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
		return unlessEnded(err)
	}
	if ends := whyItEnds(events, d); ends != "" {
		err := r.Temporal.TerminateWorkflow(ctx, run.id, run.runID, "this release cannot replay runs of Ichor "+run.release+", and "+ends)
		if err == nil {
			log.Warn("a workflow of an older release was terminated", "reason", ends)
		}
		return unlessEnded(err)
	}
	request, err := r.successor(run, events[0])
	if err != nil {
		return err
	}
	out, err := r.Temporal.WorkflowService().StartWorkflowExecution(ctx, request)
	if err == nil {
		log.Info("a workflow of an older release was taken over", "newRun", out.GetRunId())
	}
	return err
}

func unlessEnded(err error) error {
	if _, ended := errors.AsType[*serviceerror.NotFound](err); ended {
		return nil
	}
	return err
}

// successor is the request for the run that takes the place of an older one. Its payloads are copied as they are, encrypted or not.
func (r *Runs) successor(run olderRun, first *historypb.HistoryEvent) (*workflowservice.StartWorkflowExecutionRequest, error) {
	was := first.GetWorkflowExecutionStartedEventAttributes()
	mark, err := converter.GetDefaultDataConverter().ToPayload(api.Takeover{
		RunID: run.runID, FirstRunID: was.GetFirstExecutionRunId(), Parent: was.GetParentWorkflowExecution().GetWorkflowId(), Release: run.release,
	})
	memo, attributes := map[string]*commonpb.Payload{}, maps.Clone(was.GetSearchAttributes().GetIndexedFields())
	if was.GetWorkflowType().GetName() != api.TypeScaleNodeGroup { // its memo says that it knows its machines
		maps.Copy(memo, was.GetMemo().GetFields())
	}
	memo[api.MemoTakeover] = mark
	maps.DeleteFunc(attributes, func(name string, _ *commonpb.Payload) bool { return !strings.HasPrefix(name, "Ichor") })
	inputs := was.GetInput().GetPayloads()
	return &workflowservice.StartWorkflowExecutionRequest{
		Namespace: r.Namespace, WorkflowId: run.id, WorkflowType: was.GetWorkflowType(), Identity: r.Identity, RequestId: run.runID,
		TaskQueue:                &taskqueuepb.TaskQueue{Name: r.Queue, Kind: enumspb.TASK_QUEUE_KIND_NORMAL},
		WorkflowIdConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING,
		Input:                    &commonpb.Payloads{Payloads: inputs[:min(1, len(inputs))]},
		Memo:                     &commonpb.Memo{Fields: memo}, SearchAttributes: &commonpb.SearchAttributes{IndexedFields: attributes},
		UserMetadata:             first.GetUserMetadata(),
		WorkflowExecutionTimeout: was.GetWorkflowExecutionTimeout(), WorkflowTaskTimeout: was.GetWorkflowTaskTimeout(),
	}, err
}
