package snapshot

import (
	"context"
	"errors"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// trustRun is how long a known run counts as the current one. After the failover of a namespace, one that was superseded still shows as running.
const trustRun = time.Minute

func (t *temporal) describe(ctx context.Context, id string) (description, error) {
	stored, _ := t.described.Load(id)
	last, _ := stored.(description)
	known, found := last.runID, last.found
	if time.Since(found) >= trustRun {
		known, found = "", time.Now()
	}
	answer, err := t.currentRun(ctx, id, known)
	if isNotFound(err) {
		t.forget(id)
		return description{}, fault.New(fault.NotFound, op, "%s: %v", id, err)
	}
	if err != nil {
		return description{}, readFault(id, err)
	}
	info := answer.GetWorkflowExecutionInfo()
	d := description{runID: info.GetExecution().GetRunId(), length: info.GetHistoryLength(), found: found}
	d.busy = answer.GetPendingWorkflowTask().GetState() == enumspb.PENDING_WORKFLOW_TASK_STATE_STARTED
	switch info.GetStatus() {
	case enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED:
	case enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW, enumspb.WORKFLOW_EXECUTION_STATUS_UNSPECIFIED:
		return d, readFault(id, errors.New("it changes to a new run"))
	default:
		d.closed = true
		t.forget(id)
		return d, nil
	}
	if d.runID == last.runID && d.length == last.length { // a memo changes only with an event
		d.facts, d.memo = last.facts, last.memo
		t.described.Store(id, d)
		return d, nil
	}
	fields := info.GetMemo().GetFields()
	if fields[api.MemoHealed] != nil && fields[api.MemoState] == nil { // it does not know its size yet, and its input has another
		d.closed = true
		t.forget(id)
		return d, nil
	}
	if d.facts, err = field[api.GroupFacts](t, fields, api.MemoFacts); err != nil {
		return d, readFault(id, err)
	}
	if d.memo, err = field[api.GroupMemo](t, fields, api.MemoState); err != nil {
		return d, readFault(id, err)
	}
	t.described.Store(id, d)
	return d, nil
}

// currentRun describes the current run of a workflow. It asks for a known run by its id, since the server reads its database to find the
// current one. A workflow has one open run at most, so only that answer counts.
func (t *temporal) currentRun(ctx context.Context, id, known string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	answer, err := t.client.DescribeWorkflowExecution(ctx, id, known)
	if known != "" && (isNotFound(err) || err == nil && !api.Running(answer.GetWorkflowExecutionInfo().GetStatus())) {
		return t.client.DescribeWorkflowExecution(ctx, id, "")
	}
	return answer, err
}

func isNotFound(err error) bool {
	_, missing := errors.AsType[*serviceerror.NotFound](err)
	return missing
}

// forget removes what is kept of a group that has ended.
func (t *temporal) forget(id string) {
	t.members.forget(id)
	t.described.Delete(id)
}
