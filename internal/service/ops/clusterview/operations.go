package clusterview

import (
	"context"
	"fmt"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// OperationsListed limits the runs that Operations looks at.
const OperationsListed = 50

// Operation is a run under a cluster's lock, with the runs that it continues.
type Operation struct {
	runs.Lifecycle
	// FirstRunID is that of the run which was started.
	FirstRunID string
	// From and To are the versions before and after a completed change.
	From, To plan.Versions
	// final says that it has ended, and that its result was read.
	final bool
}

// Operations lists those of a cluster that Temporal still has, the newest first. It needs no worker, and reads no result again that
// an earlier list has.
func Operations(ctx context.Context, t client.Client, payloads converter.DataConverter, rec cluster.Record, earlier []Operation) (out []Operation, err error) {
	name := rec.Ref.Name
	r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		Query: fmt.Sprintf("WorkflowId = '%s'", cluster.LifecycleID(name)), PageSize: OperationsListed,
	})
	if err != nil {
		return nil, connect.CLI.Fault("list the operations of cluster "+name, err)
	}
	for _, info := range r.GetExecutions() {
		o := Operation{Lifecycle: runs.LifecycleOf(info), FirstRunID: info.GetExecution().GetRunId()}
		known := slices.IndexFunc(earlier, func(e Operation) bool { return e.final && e.RunID == o.RunID })
		switch continued := info.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW; {
		case !o.Running && o.Ended.Before(rec.CreatedAt): // it was for an earlier cluster of that name
			return out, nil
		case continued && len(out) > 0:
			out[len(out)-1].Started, out[len(out)-1].FirstRunID = o.Started, o.RunID
			continue
		case continued: // its successor is not listed yet
			continue
		case o.Running:
			o.Ended = time.Time{}
		case known >= 0:
			o = earlier[known]
		case o.Status == runs.RunCompleted && o.RunsAs() == api.TypeRollingUpgrade:
			if r, err := resultOf(ctx, t, name, o.RunID); err == nil { // otherwise the row says less
				o.Created, o.From, o.To, o.final = r.Created, r.From, r.To, true
			}
		default:
			if o.final = o.ReadEnd(ctx, t, name) == nil; !o.final {
				o.Failure = "its cause cannot be read from Temporal"
			}
		}
		o.Origin = originIn(info.GetMemo(), payloads)
		out = append(out, o)
	}
	return out, nil
}

// OperationSteps has the steps and the result of an operation.
type OperationSteps struct {
	Steps []api.StepStatus
	// Result is the message of one that has completed. Unread is why there are no steps.
	Result, Unread string
}

// StepsOf has a worker replay the run.
func StepsOf(ctx context.Context, t client.Client, name string, o Operation) (out OperationSteps) {
	if o.Status == runs.RunCompleted {
		var result struct{ Message string }
		_ = t.GetWorkflow(ctx, cluster.LifecycleID(name), o.RunID).Get(ctx, &result) // not every result has a message
		out.Result = result.Message
	}
	if o.ChangedNothing {
		return out
	}
	p, err := runs.ProgressOf(ctx, t, name, o.RunID)
	if out.Steps = p.Steps; err != nil {
		out.Unread = err.Error()
	}
	return out
}
