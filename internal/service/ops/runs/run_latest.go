package runs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// Lifecycle is the latest run under a cluster's lock.
type Lifecycle struct {
	Type    string    `json:"type"`
	RunID   string    `json:"runID"`
	Status  string    `json:"status"`
	Started time.Time `json:"started"`
	Running bool      `json:"running"`
	// State is Status, or what a running one waits for, as far as that has been asked.
	State report.State `json:"state,omitempty"`
	// Created says that it is a completed run of ApplyCluster that has created the cluster.
	Created bool `json:"created,omitempty"`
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
	// Ended is when it has ended, by Temporal's clock.
	Ended time.Time `json:"-"`
	// Older says that no worker can replay it; only DescribeRun sets it.
	Older bool `json:"-"`
	// Queue is its task queue.
	Queue string `json:"-"`
	// Children are the workflows that it has started and that still run.
	Children []*workflowpb.PendingChildExecutionInfo `json:"-"`
}

// RunsAs is the workflow type whose steps, queries and requests the run has.
func (l Lifecycle) RunsAs() string { return api.RunsAs(l.Type, l.phase) }

// Kind is the workflow type that says best what the run does. Every apply that has succeeded runs as an upgrade, also one that has created
// the cluster.
func (l Lifecycle) Kind() string {
	if l.Created || l.RunsAs() == api.TypeProvisionCluster {
		return api.TypeProvisionCluster
	}
	return l.Type
}

// LifecycleOf returns a run under a cluster's lock.
func LifecycleOf(info *workflowpb.WorkflowExecutionInfo) Lifecycle {
	l := Lifecycle{
		Type: info.GetType().GetName(), RunID: info.GetExecution().GetRunId(),
		Status:  strings.ToLower(info.GetStatus().String()),
		Started: info.GetStartTime().AsTime(), Running: api.Running(info.GetStatus()), Queue: info.GetTaskQueue(), Ended: info.GetCloseTime().AsTime(),
	}
	if l.State = report.State(l.Status); l.Running {
		l.State = report.Running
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
	Terminated   = "terminated"
)

// Failed reports whether the run has ended without success, and may have changed something.
func (l Lifecycle) Failed() bool { return l.Failure != "" && !l.ChangedNothing }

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
	l := LifecycleOf(d.GetWorkflowExecutionInfo())
	l.Children = d.GetPendingChildren()
	if l.Older, err = api.IsOlderRun(ctx, c, d.GetWorkflowExecutionInfo()); err != nil && !Ended(err) {
		return nil, connect.CLI.Fault("look for runs of cluster "+name, err)
	}
	return &l, nil
}

// ReadEnd adds why a run has failed, unless it succeeded. It needs no worker.
func (l *Lifecycle) ReadEnd(ctx context.Context, c client.Client, name string) error {
	if l.Status == RunCompleted {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	id := cluster.LifecycleID(name)
	err := report.RunFailure(c.GetWorkflow(ctx, id, l.RunID).Get(ctx, nil))
	failure, failed := errors.AsType[*report.RunError](err)
	if !failed {
		return connect.CLI.Fault("ask how the last run ended", err)
	}
	began := beginningOf(ctx, c, id, l.RunID)
	l.Failure, l.ChangedNothing = failure.Error(), began.never || began.reset && failure.Kind == fault.Conflict
	l.Remedy = failure.Remedy
	if began.never {
		l.Failure = "no worker began it on task queue " + l.Queue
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

// Problem is a run that has ended without success.
func (l Lifecycle) Problem(name string) report.Problem {
	verdict := " has failed: "
	if l.Status == canceled || l.Status == Terminated {
		verdict = " has ended: "
	}
	return report.Problem{What: l.Type + verdict + l.Failure, Do: api.AdviceAfter(l.Kind(), name, l.Remedy)}
}

// UpgradeOf queries the status of an upgrade. Without a run id it is the latest run under the cluster's lock.
func UpgradeOf(ctx context.Context, c client.Client, name, runID string) (api.UpgradeStatus, error) {
	var s api.UpgradeStatus
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	v, err := c.QueryWorkflow(ctx, cluster.LifecycleID(name), runID, api.QueryUpgrade)
	if connect.Code(err) == codes.FailedPrecondition { // no worker has polled lately
		return s, fault.New(fault.Unavailable, "ask the upgrade", "%v", connect.Message(err))
	}
	if err != nil {
		return s, connect.CLI.Fault("ask the upgrade", err)
	}
	err = v.Get(&s)
	return s, err
}

// ListRunning lists the running workflows that match a query. Temporal lists a run a moment after its start; servers without such
// lists return none.
func ListRunning(ctx context.Context, t client.Client, query string) (out []*workflowpb.WorkflowExecutionInfo, err error) {
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query + " AND " + api.StillRuns, NextPageToken: page})
		if _, unsupported := errors.AsType[*serviceerror.InvalidArgument](err); unsupported {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		out = append(out, r.GetExecutions()...)
		if page = r.GetNextPageToken(); len(page) == 0 {
			return out, nil
		}
	}
}

// ForCluster completes the actions of a cluster's problems. l is its latest run, which requests for an operation are bound to.
func ForCluster(all []report.Problem, ref cluster.Ref, l *Lifecycle) []report.Problem {
	for i := range all {
		actions := slices.Clone(all[i].Actions)
		all[i].Actions = actions
		for j := range actions {
			a := &actions[j]
			if a.Source != "" {
				continue
			}
			a.Cluster, a.Seen.UID = ref.Name, ref.UID
			if l != nil && l.Running &&
				slices.Contains([]report.ActionKind{report.ActionResume, report.ActionApprove, report.ActionSkipNode, report.ActionCancel}, a.Kind) {
				a.Seen.RunID = cmp.Or(a.Seen.RunID, l.RunID)
			}
			a.Seen.Idle = a.Kind == report.ActionCancel && a.Seen.RunID == "" // it is for work on nodes, not for a later operation
		}
	}
	return all
}

// IsRunning reports whether the workflow of a group runs, or may.
func IsRunning(ctx context.Context, t client.Client, g GroupName) bool {
	d, err := t.DescribeWorkflow(ctx, g.WorkflowID(), "")
	return err != nil && !Ended(err) || err == nil && api.Running(d.Status)
}
