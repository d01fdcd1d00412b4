//go:build systems

package repair

import (
	"context"
	"slices"
	"testing"

	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const monitored = "monitored"

// TestMonitorOfNodes loses the monitor in each way, and then a node. No comparison with the cloud is due, so only the monitor can notice it.
func TestMonitorOfNodes(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{"ICHOR_NODE_INTERVAL": "2s", "ICHOR_RECONCILE_INTERVAL": "24h"}})
	spec := s.Spec(monitored)
	spec.Spec.ControlPlane.Replicas, spec.Spec.NodeGroups = 1, spec.Spec.NodeGroups[:1]
	group := &spec.Spec.NodeGroups[0]
	group.Repair = cluster.RepairNever
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	id, service := cluster.GroupID(monitored, group.Name), s.Temporal.WorkflowService()

	last := untilMonitored(s, id, nil)
	for _, lose := range []func(context.Context, *commonpb.WorkflowExecution) error{
		func(context.Context, *commonpb.WorkflowExecution) error { s.KillWorker(); s.StartWorker(); return nil },
		func(ctx context.Context, run *commonpb.WorkflowExecution) error {
			return s.Temporal.TerminateWorkflow(ctx, run.GetWorkflowId(), "", "by a person")
		},
		func(ctx context.Context, run *commonpb.WorkflowExecution) error {
			_, err := service.ResetWorkflowExecution(ctx, &workflowservice.ResetWorkflowExecutionRequest{
				Namespace: client.DefaultNamespace, WorkflowExecution: run, Reason: "by a person", RequestId: uuid.NewString(),
				WorkflowTaskFinishEventId: firstTask(s, run),
			})
			return err
		},
		func(ctx context.Context, run *commonpb.WorkflowExecution) error {
			_, err := service.DeleteWorkflowExecution(ctx,
				&workflowservice.DeleteWorkflowExecutionRequest{Namespace: client.DefaultNamespace, WorkflowExecution: run})
			return err
		},
	} {
		if err := lose(t.Context(), last); err != nil {
			t.Fatal(err)
		}
		last = untilMonitored(s, id, last)
	}

	dead := s.NodesOf(monitored, group.Name)[0]
	s.ByHand(monitored, dead, stack.PowerOff)
	s.Until("the group knows that "+dead+" is not ready", func() bool {
		return slices.ContainsFunc(s.Groups(monitored), func(g api.GroupStatus) bool { return slices.ContainsFunc(g.Members, api.GroupMember.Degraded) })
	})
	untilMonitored(s, id, nil)
	s.Ichor(e2e.OK, nil, "delete", "--yes", monitored)
	s.Until("the monitor has ended with the last group", func() bool { return monitor(s).Run.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED })
	s.WantEmpty()
}

func monitor(s *e2e.System) api.MonitorView {
	v, _ := api.DescribeMonitor(s.T.Context(), s.Temporal, converter.GetDefaultDataConverter(), api.TaskQueue) // there may be none for a moment
	return v
}

// untilMonitored waits until a group rests, and another run of the monitor than former has read its nodes. It returns that run.
func untilMonitored(s *e2e.System, group string, former *commonpb.WorkflowExecution) *commonpb.WorkflowExecution {
	s.T.Helper()
	var v api.MonitorView
	s.Until("the monitor reads the nodes of "+group, func() bool {
		d, _ := s.Temporal.DescribeWorkflowExecution(s.T.Context(), group, "")
		all := d.GetPendingActivities()
		v = monitor(s)
		return len(all) == 1 && all[0].GetActivityType().GetName() == api.ActivityAwaitChange && all[0].GetLastFailure() == nil &&
			api.Running(v.Run.GetStatus()) && v.Run.GetExecution().GetRunId() != former.GetRunId() && v.Activity.GetLastFailure() == nil &&
			v.Read[group] > max(v.Run.GetStartTime().GetSeconds(), all[0].GetScheduledTime().GetSeconds())
	})
	return v.Run.GetExecution()
}

// firstTask returns the event that has completed the first workflow task of a run.
func firstTask(s *e2e.System, run *commonpb.WorkflowExecution) int64 {
	s.T.Helper()
	events := s.Temporal.GetWorkflowHistory(s.T.Context(), run.GetWorkflowId(), run.GetRunId(), false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for events.HasNext() {
		e, err := events.Next()
		if err != nil {
			s.T.Fatal(err)
		}
		if e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED {
			return e.GetEventId()
		}
	}
	s.T.Fatalf("%s has completed no workflow task", run)
	return 0
}
