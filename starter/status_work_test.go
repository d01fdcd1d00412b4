package starter

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// holdsDrain starts an operation and the group "a", which each drain a node for ever. It returns when the second attempts have said why.
func (s *temporalServer) holdsDrain(t *testing.T, name string) {
	t.Helper()
	w := worker.New(s.client, api.TaskQueue, worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
		p := api.Progress{Cluster: cluster.Ref{Name: name, UID: "u1"}, Phase: cluster.PhaseReady, Steps: []api.StepStatus{
			{Name: "find the node", State: api.StepDone},
			{Name: "boot the other slot", State: api.StepDoing, Started: workflow.Now(ctx), Detail: "0 of 1 nodes"},
		}}
		if err := workflow.SetQueryHandler(ctx, api.QueryProgress, func() (api.Progress, error) { return p, nil }); err != nil {
			return err
		}
		ctx = workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{WorkflowID: cluster.NodeWorkID(name, "node-1")})
		return workflow.ExecuteChildWorkflow(ctx, api.TypeUpgradeNode).Get(ctx, nil)
	}, workflow.RegisterOptions{Name: api.TypeRollbackNode})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
		return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
			Summary: "drain node-1", ScheduleToCloseTimeout: time.Hour, RetryPolicy: &temporal.RetryPolicy{InitialInterval: time.Millisecond},
		}), "DrainForWork").Get(ctx, nil)
	}, workflow.RegisterOptions{Name: api.TypeUpgradeNode})
	held := make(chan struct{}, 2)
	w.RegisterActivityWithOptions(func(ctx context.Context) error {
		if activity.GetInfo(ctx).Attempt == 1 {
			return temporal.NewApplicationError("the worker is stopping", string(fault.Unavailable))
		}
		activity.RecordHeartbeat(ctx, api.Observation{Saw: "1 pods are left: shop/web: a budget", Remedy: "relax it"}) // the first one is sent at once
		held <- struct{}{}
		<-t.Context().Done()
		return nil
	}, activity.RegisterOptions{Name: "DrainForWork"})
	s.runWorker(t, w)
	for id, kind := range map[string]string{cluster.LifecycleID(name): api.TypeRollbackNode, cluster.GroupID(name, "a"): api.TypeUpgradeNode} {
		if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind); err != nil {
			t.Fatal(err)
		}
		<-held
	}
}

func TestStatusSaysWhatIsUnderWay(t *testing.T) {
	s := startServer(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	s.ichor(t, "store", "create").wants(t, report.ExitOK)
	s.holdsDrain(t, "demo")
	drain := clusterview.Work{
		Node: "node-1", What: "drain node-1", Waits: "1 pods are left: shop/web: a budget", Retried: "the worker is stopping", Do: "relax it",
	}
	for name, tc := range map[string]struct {
		queue string
		want  []clusterview.Work
	}{
		"with a worker": {api.TaskQueue, []clusterview.Work{{What: "boot the other slot", Waits: "0 of 1 nodes"}, drain}},
		"with a worker on the run's task queue only": {"deserted", []clusterview.Work{{What: "boot the other slot", Waits: "0 of 1 nodes"}, drain}},
	} {
		c := s.ichor(t, "status", "demo", "-o", "json", "--task-queue", tc.queue)
		c.wants(t, report.ExitOK)
		var got struct{ Doing []clusterview.Work }
		if err := json.Unmarshal([]byte(c.out.String()), &got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got.Doing, cmpopts.IgnoreTypes(time.Time{})); diff != "" {
			t.Fatalf("%s (-want +got):\n%s", name, diff)
		}
		if w := got.Doing[len(got.Doing)-1]; w.Since.IsZero() || w.Seen.IsZero() || w.Until.IsZero() {
			t.Errorf("%s: a time is missing in %+v", name, w)
		}
	}
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "Now:\n  boot the other slot, since ", "node node-1: drain node-1, since ", "→ relax it")

	drain.Node, drain.Group = "", "a"
	for phase, want := range map[api.MemberPhase][]clusterview.Work{api.MemberDraining: {drain}, api.MemberReady: nil} {
		var group api.GroupStatus
		group.Group, group.Members = "a", make([]api.GroupMember, 1)
		group.Members[0].Phase = phase
		got := clusterview.ClusterStatus{Cluster: cluster.Ref{Name: "demo"}, Groups: []api.GroupStatus{group}}
		got.QueryWork(t.Context(), s.client, converter.GetDefaultDataConverter())
		if diff := cmp.Diff(want, got.Doing, cmpopts.IgnoreTypes(time.Time{})); diff != "" || len(got.Unknown) > 0 {
			t.Errorf("a group with a %s member, unknown %v (-want +got):\n%s", phase, got.Unknown, diff)
		}
	}
}

// The ids of steps are used again. The reset of an earlier run terminates the current one, whose parent is not told.
func TestStatusNamesAStepThatAResetHasEnded(t *testing.T) {
	s := startServer(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	s.ichor(t, "store", "create").wants(t, report.ExitOK)
	id := cluster.NodeWorkID("demo", "node-1")
	earlier, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: "earlier"}, api.TypeUpgradeNode)
	if err != nil {
		t.Fatal(err)
	}
	w := worker.New(s.client, "earlier", worker.Options{DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(workflow.Context) error { return nil }, workflow.RegisterOptions{Name: api.TypeUpgradeNode})
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	defer w.Stop()
	if err := earlier.Get(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	first := earlier.GetRunID()
	s.holdsDrain(t, "demo")
	const remedy = "temporal workflow terminate --workflow-id cluster/demo/lifecycle"
	if c := s.ichor(t, "status", "demo"); strings.Contains(c.out.String(), remedy) {
		t.Fatalf("before the reset: %s", c.out.String())
	}
	_, err = s.client.ResetWorkflowExecution(t.Context(), &workflowservice.ResetWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: first},
		WorkflowTaskFinishEventId: 4, RequestId: "once", Reason: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "is stuck", remedy)
}
