package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// ErrMayHaveStarted is part of the error of a start that Temporal has not answered.
var ErrMayHaveStarted = errors.New("the run may have started anyway")

// Start starts a workflow under the cluster's lock. It fails with Conflict if another run holds the lock.
func (q *TaskQueue) Start(ctx context.Context, c client.Client, name, kind, summary, details string, attributes []temporal.SearchAttributeUpdate,
	in any,
) (client.WorkflowRun, error) {
	return q.StartFor(ctx, c, "", name, kind, summary, details, attributes, in)
}

// StartFor is Start for a request, whose id goes into the memo.
func (q *TaskQueue) StartFor(ctx context.Context, c client.Client, requestID, name, kind, summary, details string,
	attributes []temporal.SearchAttributeUpdate, in any,
) (client.WorkflowRun, error) {
	if err := cmp.Or(q.RefuseWrongQueue(ctx, c, name), q.RequireUpdatedWorkers(ctx, c)); err != nil {
		return nil, err
	}
	attributes = append(attributes, api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("lifecycle"))
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: q.Name(), Memo: RequestMemo(requestID),
		WorkflowIDConflictPolicy:                 enumspb.WORKFLOW_ID_CONFLICT_POLICY_FAIL,
		WorkflowIDReusePolicy:                    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		WorkflowExecutionErrorWhenAlreadyStarted: true,
		TypedSearchAttributes:                    temporal.NewSearchAttributes(attributes...),
		StaticSummary:                            summary,
		StaticDetails:                            details,
	}, kind, in)
	var started *serviceerror.WorkflowExecutionAlreadyStarted
	switch {
	case err == nil:
		return run, nil
	case errors.As(err, &started):
		return nil, q.Locked(ctx, c, name, started.RunId)
	case connect.Code(err) == codes.DeadlineExceeded, connect.Code(err) == codes.Unavailable:
		return nil, fmt.Errorf("%w; %w, see: %s", connect.CLI.Fault("start "+kind, err), ErrMayHaveStarted, remedy.Watch(name))
	}
	return nil, connect.CLI.Fault("start "+kind, err)
}

// Locked returns the error for a held lock. It names the run that holds it, if that is known.
func (q *TaskQueue) Locked(ctx context.Context, c client.Client, name, runID string) error {
	if s := q.StrandedRun(ctx, c, cluster.LifecycleID(name)); s != nil {
		return fault.New(fault.Conflict, "lock cluster "+name, "run %s holds the lock: %s", s.runID, phrase.Printable(s.Problem().String()))
	}
	who := "another run"
	if l, err := DescribeRun(ctx, c, name); err == nil && l != nil && l.RunID == runID {
		who = fmt.Sprintf("%s, running since %s,", l.Type, l.Started.Local().Format(time.DateTime))
	}
	var blocked remedy.Remedy
	if s, err := UpgradeOf(ctx, c, name, ""); err == nil && s.Blocked != "" {
		blocked = "; it is blocked; stop it at a safe point with: " + remedy.Cancel(name)
	} else if err == nil && s.OnlyWaits() {
		blocked = "; it is waiting; stop it with: " + remedy.Cancel(name)
	}
	return fault.New(fault.Conflict, "lock cluster "+name,
		"%s holds the lock (workflow %s, run %s); watch it with: %s%s", who, cluster.LifecycleID(name), runID, remedy.Watch(name), blocked)
}

// CheckUnlocked refuses early when another run holds the cluster's lock; the start would
// refuse it, too.
func (q *TaskQueue) CheckUnlocked(ctx context.Context, t client.Client, name string) error {
	l, err := DescribeRun(ctx, t, name)
	if err != nil || l == nil || !l.Running {
		return err
	}
	return q.Locked(ctx, t, name, l.RunID)
}

// MemoRequest is the key in a run's memo of the id of the request that has started it.
const MemoRequest = "requestID"

// RequestMemo is the memo by which a run names the request that has started it.
func RequestMemo(id string) map[string]any {
	if id == "" {
		return nil
	}
	return map[string]any{MemoRequest: id}
}
