package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// Temporal is the part of a client that is needed.
type Temporal interface {
	ExecuteWorkflow(ctx context.Context, options client.StartWorkflowOptions, workflow any, args ...any) (client.WorkflowRun, error)
	DescribeWorkflowExecution(ctx context.Context, workflowID, runID string) (*workflowservice.DescribeWorkflowExecutionResponse, error)
	GetWorkflowHistory(ctx context.Context, workflowID, runID string, isLongPoll bool, filter enumspb.HistoryEventFilterType) client.HistoryEventIterator
	SignalWorkflow(ctx context.Context, workflowID, runID, signalName string, arg any) error
	TerminateWorkflow(ctx context.Context, workflowID, runID, reason string, details ...any) error
}

// StartOptions say where workflows are started.
type StartOptions struct {
	// TaskQueue of the workers; default api.TaskQueue.
	TaskQueue string
	// Converter is the client's; default the SDK's.
	Converter converter.DataConverter
	Log       *slog.Logger
}

// Start starts the workflows of groups that do not run, and sends the configuration of the file to those
// that run with another one: their machines stay, and new ones follow the file. It is safe to repeat and
// to run concurrently, since a workflow id exists once, and a workflow ignores a configuration that it
// has. It needs no worker, and does not wait until the workflows have read their configuration.
//
// Conflict means that a running workflow cannot change some fields; the error names them and the remedy.
// The other groups are started or configured all the same. Unavailable is temporary: Temporal does not
// answer, or a workflow is just ending.
func Start(ctx context.Context, c Temporal, s Setup, o StartOptions) error {
	o.TaskQueue = cmp.Or(o.TaskQueue, api.TaskQueue)
	if o.Converter == nil {
		o.Converter = converter.GetDefaultDataConverter()
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	for _, note := range s.Notes {
		o.Log.InfoContext(ctx, "stand-alone groups: "+note, "cluster", s.Cluster.Name)
	}
	var conflicts []error
	for _, in := range s.Groups {
		err := o.ensure(ctx, c, in)
		switch {
		case fault.Is(err, fault.Conflict):
			conflicts = append(conflicts, err)
		case err != nil:
			return err
		}
	}
	return fault.Wrap(fault.Conflict, "", errors.Join(conflicts...))
}

func (o StartOptions) ensure(ctx context.Context, c Temporal, in api.GroupInput) error {
	id := cluster.GroupID(in.Cluster.Name, in.Group)
	log := o.Log.With("group", in.Cluster.Name+"/"+in.Group, "workflow", id)
	// A second attempt, in case the workflow ends between the two calls.
	for range 2 {
		run, err := latest(ctx, c, id)
		if err != nil {
			return err
		}
		var memo map[string]any
		if run != nil && run.older {
			if in, memo, err = o.endOlder(ctx, c, id, run, in); err != nil {
				return err
			}
		} else if run != nil && run.running {
			err := o.configure(ctx, c, id, run, in, log)
			var ended *serviceerror.NotFound
			if errors.As(err, &ended) {
				continue
			}
			return err
		}
		in.Resumed = run != nil
		runID, err := o.start(ctx, c, id, in, memo)
		if err == nil {
			log.InfoContext(ctx, "started the group's workflow", "run", runID, "min", in.Min, "max", in.Max)
			return nil
		}
		var started *serviceerror.WorkflowExecutionAlreadyStarted
		if !errors.As(err, &started) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "start "+id, "the workflow keeps ending and restarting; another program seems to control it")
}

// endOlder ends a run that no worker can replay, unless a worker has. It returns the input and the memo of a group that has the same machines
// and pause, and adds no machine.
func (o StartOptions) endOlder(ctx context.Context, c Temporal, id string, run *latestRun, in api.GroupInput) (api.GroupInput, map[string]any, error) {
	was, err := o.read(ctx, c, id, run, in.Cluster.Name)
	if err != nil {
		return in, nil, err
	}
	var state api.GroupMemo
	if err := o.Converter.FromPayload(run.state, &state); err != nil {
		return in, nil, fault.New(fault.Conflict, "start "+id, "its memo cannot be read; is it encrypted with other keys? (%v)", err)
	}
	memo := map[string]any{api.MemoHealed: true}
	if state.Paused {
		memo[api.MemoWasPaused] = true
	}
	if in = was.keepIdentity(in); in.Cluster != was.started.Cluster { // the new run would not find the machines
		return in, nil, was.refuse(id, in)
	}
	in.Target = 0
	err = c.TerminateWorkflow(ctx, id, run.id, "it "+api.OlderRunText)
	if _, ended := errors.AsType[*serviceerror.NotFound](err); ended {
		return in, memo, nil
	}
	return in, memo, connect.Provider.Fault("terminate "+id, err)
}

func (o StartOptions) start(ctx context.Context, c Temporal, id string, in api.GroupInput, memo map[string]any) (runID string, err error) {
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: id, TaskQueue: o.TaskQueue, Memo: memo,
		WorkflowIDConflictPolicy:                 enumspb.WORKFLOW_ID_CONFLICT_POLICY_FAIL,
		WorkflowIDReusePolicy:                    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		WorkflowExecutionErrorWhenAlreadyStarted: true,
		TypedSearchAttributes: temporal.NewSearchAttributes(
			api.AttrCluster.ValueSet(in.Cluster.Name), api.AttrKind.ValueSet("group"), api.AttrCloud.ValueSet(in.Cloud.Provider),
		),
		StaticSummary: fmt.Sprintf("%d to %d machines %s for %s", in.Min, in.Max, in.Flavor, in.Cluster.Name),
		StaticDetails: "A node group of a cluster that Ichor did not create; ichor-grpcprovider has its file.",
	}, api.TypeScaleNodeGroup, api.OwnMessage{Message: in})
	var started *serviceerror.WorkflowExecutionAlreadyStarted
	switch {
	case err == nil:
		return run.GetRunID(), nil
	case errors.As(err, &started):
		return "", err
	case connect.LacksSearchAttributes(err):
		return "", fault.New(fault.Unavailable, "start "+id, "the namespace does not know Ichor's search attributes yet; ichor-worker adds them when it starts")
	}
	return "", connect.Provider.Fault("start "+id, err)
}

// latestRun is the latest run under a workflow id.
type latestRun struct {
	id string
	// older says that no worker can replay it.
	running, older bool
	// state is its api.MemoState, or nil.
	state *commonpb.Payload
}

func latest(ctx context.Context, c Temporal, id string) (*latestRun, error) {
	d, err := c.DescribeWorkflowExecution(ctx, id, "")
	var missing *serviceerror.NotFound
	switch {
	case errors.As(err, &missing):
		return nil, nil
	case err != nil:
		return nil, connect.Provider.Fault("find "+id, err)
	}
	info := d.GetWorkflowExecutionInfo()
	older, err := api.IsOlderRun(ctx, c, info)
	return &latestRun{
		id: info.GetExecution().GetRunId(), running: api.Running(info.GetStatus()), older: older, state: info.GetMemo().GetFields()[api.MemoState],
	}, connect.Provider.Fault("find "+id, err)
}
