package ops

import (
	"context"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Latest is the newest run of a workflow id; empty if Temporal has none.
type Latest struct {
	Run     Run  `json:"run"`
	Running bool `json:"running,omitempty"`
	// RequestID is that of the request that has started it, if one has.
	RequestID string `json:"requestID,omitempty"`
}

// Latest returns the newest operation of a cluster, or the newest backup that was requested.
func (s *Service) Latest(ctx context.Context, name string, backup bool) (Latest, error) {
	out := Latest{Run: Run{Cluster: name}}
	if backup {
		out.Run.Type = api.TypeBackupCluster
	}
	t, err := s.queue.Installation.Temporal(ctx)
	if err != nil {
		return Latest{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflowExecution(ctx, out.Run.WorkflowID(), "")
	if runs.Ended(err) {
		return Latest{}, nil
	}
	if err != nil {
		return Latest{}, connect.CLI.Fault("look for runs of cluster "+name, err)
	}
	info := d.GetWorkflowExecutionInfo()
	out.Run.RunID, out.Running = info.GetExecution().GetRunId(), api.Running(info.GetStatus())
	if !backup {
		out.Run.Type = info.GetType().GetName()
	}
	if p := info.GetMemo().GetFields()[runs.MemoRequest]; p != nil {
		_ = s.queue.Installation.Payloads().FromPayload(p, &out.RequestID) // another tool may have set a value of another type
	}
	return out, nil
}

// StartedRun is a run for a cluster that neither a workflow nor a schedule has started.
type StartedRun struct {
	Cluster, Type, WorkflowID, RunID string
	// Ended is zero while it runs.
	Started, Ended time.Time
}

// StartedRuns lists the runs of some workflow types that still run, or have ended after a time.
func (s *Service) StartedRuns(ctx context.Context, types []string, since time.Time) (out []StartedRun, err error) {
	t, err := s.queue.Installation.Temporal(ctx)
	if err != nil {
		return nil, err
	}
	query := "WorkflowType IN ('" + strings.Join(types, "', '") + "')"
	if !since.IsZero() {
		query += " AND (" + api.StillRuns + " OR CloseTime > '" + since.UTC().Format(time.RFC3339) + "')"
	}
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, NextPageToken: page})
		if err != nil {
			return nil, connect.CLI.Fault("list runs", err)
		}
		for _, e := range r.GetExecutions() {
			id := e.GetExecution().GetWorkflowId()
			run := StartedRun{
				Cluster: runs.ClusterOfID(id), Type: e.GetType().GetName(), WorkflowID: id, RunID: e.GetExecution().GetRunId(),
				Started: e.GetStartTime().AsTime(),
			}
			if e.GetCloseTime() != nil {
				run.Ended = e.GetCloseTime().AsTime()
			}
			scheduled := strings.HasPrefix(id, cluster.SnapshotID(run.Cluster)+"-")
			if runs.ValidName(run.Cluster) == nil && e.GetParentExecution() == nil && !scheduled {
				out = append(out, run)
			}
		}
		if page = r.GetNextPageToken(); len(page) == 0 {
			return out, nil
		}
	}
}

// Starter returns the name that the starter of a run has given Temporal, and whether the run only continues an earlier one.
func (s *Service) Starter(ctx context.Context, run StartedRun) (identity string, continued bool, err error) {
	t, err := s.queue.Installation.Temporal(ctx)
	if err != nil {
		return "", false, err
	}
	events := t.GetWorkflowHistory(ctx, run.WorkflowID, run.RunID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return "", false, nil
	}
	e, err := events.Next()
	if err != nil && !runs.Ended(err) {
		return "", false, connect.CLI.Fault("read the start of "+run.WorkflowID, err)
	}
	start := e.GetWorkflowExecutionStartedEventAttributes()
	return start.GetIdentity(), start.GetContinuedExecutionRunId() != "", nil
}

// Operations lists the past operations of a cluster, and the running one.
func (s *Service) Operations(ctx context.Context, name string) ([]clusterview.Operation, error) {
	in := s.queue.Installation
	st, err := runs.StoreOf(ctx, in)
	if err != nil {
		return nil, err
	}
	rec, err := runs.ReadRecord(ctx, st, name)
	if err != nil {
		return nil, err
	}
	t, err := in.Temporal(ctx)
	if err != nil {
		return nil, err
	}
	last, _ := s.operations.Load(name)
	earlier, _ := last.([]clusterview.Operation)
	all, err := clusterview.Operations(ctx, t, in.Payloads(), rec, earlier)
	if err == nil {
		s.operations.Store(name, all)
	}
	return all, err
}

// OperationSteps returns the steps and the result of one of Operations.
func (s *Service) OperationSteps(ctx context.Context, name string, o clusterview.Operation) (clusterview.OperationSteps, error) {
	t, err := s.queue.Installation.Temporal(ctx)
	if err != nil {
		return clusterview.OperationSteps{}, err
	}
	return clusterview.StepsOf(ctx, t, name, o), nil
}
