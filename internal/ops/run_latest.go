package ops

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// Lifecycle is the latest run under a cluster's lock.
type Lifecycle struct {
	Type    string    `json:"type"`
	RunID   string    `json:"runID"`
	Status  string    `json:"status"`
	Started time.Time `json:"started"`
	Running bool      `json:"running"`
	// Failure is why it ended without success.
	Failure string `json:"failure,omitempty"`
	// Remedy is the first remedy that Failure advises, if it advises one.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
	// ChangedNothing says that it has ended before it began, or was refused since it comes from a reset.
	ChangedNothing bool `json:"changedNothing,omitempty"`
	// Origin is where the spec of a run of ApplyCluster comes from.
	Origin *api.SpecOrigin `json:"origin,omitempty"`
	// phase is the cluster's, as the run has it in its search attributes; empty if that is not known.
	phase cluster.Phase
	// ended is when it has ended, by Temporal's clock.
	ended time.Time
	// queue is its task queue.
	queue string
	// children are the workflows that it has started and that still run.
	children []*workflowpb.PendingChildExecutionInfo
}

// RunsAs is the workflow type whose steps, queries and requests the run has.
func (l Lifecycle) RunsAs() string { return api.RunsAs(l.Type, l.phase) }

// lifecycleOf returns a run under a cluster's lock.
func lifecycleOf(info *workflowpb.WorkflowExecutionInfo) Lifecycle {
	l := Lifecycle{
		Type: info.GetType().GetName(), RunID: info.GetExecution().GetRunId(),
		Status:  strings.ToLower(info.GetStatus().String()),
		Started: info.GetStartTime().AsTime(), Running: api.Running(info.GetStatus()), queue: info.GetTaskQueue(), ended: info.GetCloseTime().AsTime(),
	}
	if p := info.GetSearchAttributes().GetIndexedFields()[api.AttrPhase.GetName()]; p != nil {
		_ = converter.GetDefaultDataConverter().FromPayload(p, &l.phase) // another tool may have set a value of another type
	}
	return l
}

// Statuses of runs that have ended.
const (
	RunCompleted = "completed"
	canceled     = "canceled"
	terminated   = "terminated"
)

// failed reports whether the run has ended without success, and may have changed something.
func (l Lifecycle) failed() bool { return l.Failure != "" && !l.ChangedNothing }

// DescribeRun returns the latest lifecycle run of a cluster. It is nil if there was none, or if its retention is
// over.
func DescribeRun(ctx context.Context, c client.Client, name string) (*Lifecycle, error) {
	d, err := c.DescribeWorkflowExecution(ctx, cluster.LifecycleID(name), "")
	var missing *serviceerror.NotFound
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, connect.CLI.Fault("look for runs of cluster "+name, err)
	}
	l := lifecycleOf(d.GetWorkflowExecutionInfo())
	l.children = d.GetPendingChildren()
	return &l, nil
}

// readEnd adds why a run has failed, unless it succeeded. It needs no worker.
func (l *Lifecycle) readEnd(ctx context.Context, c client.Client, name string) error {
	if l.Status == RunCompleted {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	id := cluster.LifecycleID(name)
	err := RunFailure(c.GetWorkflow(ctx, id, l.RunID).Get(ctx, nil))
	failure, failed := errors.AsType[*RunError](err)
	if !failed {
		return connect.CLI.Fault("ask how the last run ended", err)
	}
	began := beginningOf(ctx, c, id, l.RunID)
	l.Failure, l.ChangedNothing = failure.Error(), began.never || began.reset && failure.Kind == fault.Conflict
	l.Remedy = failure.Remedy
	if began.never {
		l.Failure = "no worker began it on task queue " + l.queue
	}
	return nil
}

// ProgressOf asks a lifecycle run how far it is. It needs a worker, also for
// runs that have ended.
func ProgressOf(ctx context.Context, c client.Client, name, runID string) (api.Progress, error) {
	var p api.Progress
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	v, err := c.QueryWorkflow(ctx, cluster.LifecycleID(name), runID, api.QueryProgress)
	if err != nil {
		return p, connect.CLI.Fault("ask for progress", err)
	}
	return p, v.Get(&p)
}

// QueryTimeout is twice the time that a busy worker has to answer: the SDK gives a call half of what its context has left.
const QueryTimeout = 10 * time.Second

// Ended reports whether an error means that a workflow has ended or does not exist.
func Ended(err error) bool {
	var missing *serviceerror.NotFound
	return errors.As(err, &missing)
}
