package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// monitored implements watch.Monitored.
type monitored struct {
	temporal         client.Client
	payloads         converter.DataConverter
	namespace, queue string
}

func newMonitored(temporal client.Client, sys Systems, queue string) monitored {
	return monitored{temporal, sys.Payloads, cmp.Or(sys.Namespace, client.DefaultNamespace), queue}
}

// List implements watch.Monitored.
func (m monitored) List(ctx context.Context) (ids []string, err error) {
	list := &workflowservice.ListWorkflowExecutionsRequest{Query: fmt.Sprintf("WorkflowType = '%s' AND %s", api.TypeScaleNodeGroup, api.StillRuns)}
	for {
		page, err := m.temporal.ListWorkflow(ctx, list)
		if err != nil {
			return nil, connect.Worker.Fault("list the node groups", err)
		}
		for _, info := range page.GetExecutions() {
			if info.GetTaskQueue() == m.queue {
				ids = append(ids, info.GetExecution().GetWorkflowId())
			}
		}
		if list.NextPageToken = page.GetNextPageToken(); len(list.NextPageToken) == 0 {
			return ids, nil
		}
	}
}

// Describe implements watch.Monitored.
func (m monitored) Describe(ctx context.Context, id string) (out watch.GroupWaits, err error) {
	d, err := m.temporal.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return out, groupFault("describe "+id, err)
	}
	info := d.GetWorkflowExecutionInfo()
	if !api.Running(info.GetStatus()) || info.GetTaskQueue() != m.queue || info.GetType().GetName() != api.TypeScaleNodeGroup {
		return out, fault.New(fault.NotFound, "describe "+id, "no such node group runs")
	}
	out.Events = info.GetHistoryLength()
	for _, p := range d.GetPendingActivities() {
		w := watch.Wait{WorkflowID: id, RunID: info.GetExecution().GetRunId(), ActivityID: p.GetActivityId()}
		switch {
		case p.GetActivityType().GetName() != api.ActivityAwaitChange:
			out.Works = true
		case p.GetState() == enumspb.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED:
			out.Cancelled = append(out.Cancelled, w)
		case p.GetState() == enumspb.PENDING_ACTIVITY_STATE_STARTED && !p.GetPaused():
			out.Current, out.Started = w, p.GetLastStartedTime().AsTime()
		}
	}
	return out, nil
}

// Input implements watch.Monitored. The event is among the newest, since little happens to a group that waits.
func (m monitored) Input(ctx context.Context, w watch.Wait) (in watch.AwaitChangeInput, err error) {
	op := "read what " + w.WorkflowID + " waits for"
	read := &workflowservice.GetWorkflowExecutionHistoryReverseRequest{
		Namespace: m.namespace, Execution: &commonpb.WorkflowExecution{WorkflowId: w.WorkflowID, RunId: w.RunID}, MaximumPageSize: 50,
	}
	for {
		page, err := m.temporal.WorkflowService().GetWorkflowExecutionHistoryReverse(ctx, read)
		if err != nil {
			return in, connect.Worker.Fault(op, err)
		}
		for _, e := range page.GetHistory().GetEvents() {
			if a := e.GetActivityTaskScheduledEventAttributes(); a.GetActivityId() == w.ActivityID {
				if err := m.payloads.FromPayloads(a.GetInput(), &in); err != nil {
					return in, fault.Wrap(fault.Invalid, op, err)
				}
				return in, nil
			}
		}
		if read.NextPageToken = page.GetNextPageToken(); len(read.NextPageToken) == 0 {
			return in, fault.New(fault.Unavailable, op, "its history lacks the activity %s", w.ActivityID)
		}
	}
}

// Wake implements watch.Monitored.
func (m monitored) Wake(ctx context.Context, w watch.Wait, c watch.Change) error {
	err := m.temporal.CompleteActivityByID(ctx, m.namespace, w.WorkflowID, w.RunID, w.ActivityID, c, nil)
	return unlessAbsent("wake "+w.WorkflowID, err)
}

// Conditions implements watch.Monitored.
func (m monitored) Conditions(ctx context.Context, id string) (watch.GroupConditions, error) {
	d, err := m.temporal.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return watch.GroupConditions{}, groupFault("describe "+id, err)
	}
	var healthy api.HealthyGroup
	info := d.GetWorkflowExecutionInfo()
	if memo := info.GetMemo().GetFields()[api.MemoHealthy]; memo != nil && m.payloads.FromPayload(memo, &healthy) == nil &&
		healthy.RunID == info.GetExecution().GetRunId() {
		return watch.GroupConditions{}, nil
	}
	var s api.GroupStatus
	answer, err := m.temporal.QueryWorkflow(ctx, id, "", api.QueryGroup)
	if err == nil {
		err = answer.Get(&s)
	}
	return watch.GroupConditions{Cluster: s.Cluster.Name, Group: s.Group, Conditions: s.Conditions}, connect.Worker.Fault("query "+id, err)
}

// IsFollowed implements watch.Monitored.
func (m monitored) IsFollowed(ctx context.Context, id string) bool {
	v, err := api.DescribeMonitor(ctx, m.temporal, m.payloads, m.queue)
	_, named := v.Read[id]
	return err == nil && named && v.Run.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING &&
		v.Activity.GetState() == enumspb.PENDING_ACTIVITY_STATE_STARTED
}

// stuckAttempts is how often the workflow task of a monitor may fail, as it does when the key of its input is gone.
const stuckAttempts = 3

// ensureMonitor starts the monitor if there are groups and it does not run. It terminates a run that holds its id and cannot work.
func (m monitored) ensureMonitor(ctx context.Context, heartbeat time.Duration) error {
	id := api.MonitorID(m.queue)
	v, err := api.DescribeMonitor(ctx, m.temporal, m.payloads, m.queue)
	if err := unlessAbsent("describe "+id, err); err != nil {
		return err
	}
	if api.Running(v.Run.GetStatus()) {
		if v.Run.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING && v.Run.GetTaskQueue() == m.queue && v.Task.GetAttempt() <= stuckAttempts {
			return nil
		}
		err := m.temporal.TerminateWorkflow(ctx, id, v.Run.GetExecution().GetRunId(), "it does not work, so a worker starts another monitor")
		if err := unlessAbsent("terminate "+id, err); err != nil {
			return err
		}
	}
	if groups, err := m.List(ctx); len(groups) == 0 && (err == nil || len(v.Read) == 0) { // a list that fails proves no end
		return err
	}
	_, err = m.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: m.queue}, api.TypeMonitorNodes,
		wire.Monitor{Heartbeat: heartbeat, Read: v.Read})
	if _, raced := errors.AsType[*serviceerror.WorkflowExecutionAlreadyStarted](err); raced {
		return nil
	}
	return connect.Worker.Fault("start "+id, err)
}

// renewMonitor ends the monitor's activity as a stopping worker would, so that its next run begins at once.
func (m monitored) renewMonitor(ctx context.Context) error {
	id := api.MonitorID(m.queue)
	v, err := api.DescribeMonitor(ctx, m.temporal, m.payloads, m.queue)
	if err != nil || v.Run.GetStatus() != enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING || len(v.Read) == 0 || v.Activity.GetPaused() {
		return unlessAbsent("describe "+id, err)
	}
	err = m.temporal.CompleteActivityByID(ctx, m.namespace, id, v.Run.GetExecution().GetRunId(), v.Activity.GetActivityId(), v.Monitor, nil)
	return unlessAbsent("renew "+id, err)
}

// keepingMonitor is a worker that ensures the monitor at the interval of the reads of nodes, from Start until Stop. Every worker does, since
// no workflow would notice that a person has ended it.
type keepingMonitor struct {
	worker.Worker
	groups monitored
	timing wire.Timing
	log    *slog.Logger
	// life ends with Stop.
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

// Start implements worker.Worker.
func (k *keepingMonitor) Start() error {
	if err := k.Worker.Start(); err != nil {
		return err
	}
	k.running.Go(func() {
		// This worker may take the place of a killed one, which Temporal notices only after the heartbeat timeout.
		if err := k.groups.renewMonitor(k.life); err != nil && k.life.Err() == nil {
			k.log.Warn("the monitor of nodes may wait for a lost worker", "error", err)
		}
		for {
			select {
			case <-k.life.Done():
				return
			case <-time.After(k.timing.Nodes):
			}
			if err := k.groups.ensureMonitor(k.life, k.timing.Heartbeat); err != nil && k.life.Err() == nil {
				k.log.Warn("the monitor of nodes may not be running", "error", err)
			}
		}
	})
	return nil
}

// Stop implements worker.Worker.
func (k *keepingMonitor) Stop() {
	k.end()
	k.running.Wait()
	k.Worker.Stop()
}
