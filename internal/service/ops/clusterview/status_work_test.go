package clusterview

import (
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// The reset of an upgrade lets the work on a node go on. Its lease shows it also without a list of workflows.
func TestStatusNamesWorkOnANodeWithoutItsOperation(t *testing.T) {
	s := startServer(t)
	w := worker.New(s.client, api.TaskQueue, worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
		return workflow.Await(ctx, func() bool { return false })
	}, workflow.RegisterOptions{Name: api.TypeUpgradeNode})
	s.runWorker(t, w)
	id := cluster.NodeWorkID("demo", "a")
	_, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, api.TypeUpgradeNode)
	if err != nil {
		t.Fatal(err)
	}
	for events := s.client.GetWorkflowHistory(t.Context(), id, "", true, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		if e, err := events.Next(); err != nil || e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED {
			break
		}
	}
	for name, want := range map[string]int{"a": 1, "ended": 0} {
		member := api.GroupMember{MemberStatus: api.MemberStatus{Name: name}, Lease: &api.Lease{Holder: cluster.NodeWorkID("demo", name)}}
		got := ClusterStatus{Cluster: cluster.Ref{Name: "demo"}, unlocked: true, brief: true, Groups: []api.GroupStatus{{Members: []api.GroupMember{member}}}}
		if queryNodeWork(t.Context(), s.client, &got); len(got.NodeWork) != want || got.unlocked != (want == 0) || want > 0 && !got.NodeWork[0].Waits {
			t.Errorf("node %s: %+v", name, got.NodeWork)
		}
	}
}
