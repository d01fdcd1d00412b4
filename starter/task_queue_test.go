package starter

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// mistype starts a workflow on a task queue without workers, and returns when Temporal lists it.
func (s *temporalServer) mistype(t *testing.T, id, kind string) client.WorkflowRun {
	t.Helper()
	run, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: "ichr"}, kind)
	if err != nil {
		t.Fatal(err)
	}
	a := quietApp()
	a.Config.TaskQueue = api.TaskQueue
	until(t, "Temporal lists "+id, func() bool { return slices.Contains(a.Queue.ForeignRuns(t.Context(), s.client, []string{id}), id) })
	return run
}

func (c *command) lacks(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if all := c.out.String() + c.err.String(); strings.Contains(all, text) {
			t.Errorf("the output has %q:\n%s", text, all)
		}
	}
}

func TestRunsThatNoWorkerContinues(t *testing.T) {
	s := startServer(t)
	t.Setenv("ICHOR_STORE", "file://"+filepath.Join(t.TempDir(), "store"))
	s.searchAttributes(t)
	s.work(t, func(w worker.Worker) {
		w.RegisterWorkflowWithOptions(func(ctx workflow.Context) (api.CheckAccountResult, error) {
			return api.CheckAccountResult{At: workflow.Now(ctx)}, nil
		}, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	})
	file := specNamed(t, "demo")
	recorded(t, file)
	const waits = "waits on task queue ichr, where no worker runs; it has changed nothing"
	tell := func(t *testing.T, remedy string, codes map[string]int) {
		t.Helper()
		for line, code := range codes {
			c := s.ichor(t, strings.Fields(strings.ReplaceAll(line, "FILE", file))...)
			c.wants(t, code, waits, remedy)
			c.lacks(t, "no answer")
		}
	}

	t.Run("what is left is named without a history, and a refused reset is no problem", func(t *testing.T) {
		const left = "a change has not finished"
		id := cluster.LifecycleID("demo")
		changeRecord(t, func(rec *cluster.Record) { rec.Pending = []cluster.Work{{Kind: cluster.WorkGroups}} })
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, left, "ichor upgrade demo")
		s.ichor(t, "list").wants(t, report.ExitOK, left, "ichor upgrade demo", "neither scales nor repairs them: cp")

		run, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, api.TypeProvisionCluster)
		if err != nil {
			t.Fatal(err)
		}
		c := s.ichor(t, "status", "demo")
		c.wants(t, report.ExitOK, "ProvisionCluster, running")
		c.lacks(t, left)
		s.signal(t, "demo", string(fault.Conflict))
		_ = run.Get(t.Context(), nil)
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "✘ ProvisionCluster has failed", left)

		var first int64
		for events := s.client.GetWorkflowHistory(t.Context(), id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); first == 0 && events.HasNext(); {
			e, err := events.Next()
			if err != nil {
				t.Fatal(err)
			}
			if e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED {
				first = e.GetEventId()
			}
		}
		reset, err := s.client.ResetWorkflowExecution(t.Context(), &workflowservice.ResetWorkflowExecutionRequest{
			Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: run.GetRunID()},
			WorkflowTaskFinishEventId: first, RequestId: "reset",
			ResetReapplyExcludeTypes: []enumspb.ResetReapplyExcludeType{enumspb.RESET_REAPPLY_EXCLUDE_TYPE_SIGNAL},
		})
		if err != nil {
			t.Fatal(err)
		}
		s.signal(t, "demo", string(fault.Conflict))
		_ = s.client.GetWorkflow(t.Context(), id, reset.GetRunId()).Get(t.Context(), nil)
		c = s.ichor(t, "status", "demo")
		c.wants(t, report.ExitOK, "Note: the last run has changed nothing", left)
		c.lacks(t, "✘ ProvisionCluster")
	})

	t.Run("the lock", func(t *testing.T) {
		s.mistype(t, cluster.LifecycleID("demo"), api.TypeRollingUpgrade)
		tell(t, "end it with: ichor cancel demo", map[string]int{
			"status demo": report.ExitOK, "list": report.ExitOK, "doctor": report.ExitFailed,
			"watch demo": report.ExitUnavailable, "resume demo": report.ExitUnavailable, "pause demo": report.ExitUnavailable,
			"approve demo":      report.ExitUnavailable,
			"provision -f FILE": report.ExitConflict, "apply -f FILE --yes": report.ExitConflict, "upgrade demo": report.ExitConflict,
			"replace demo demo-cp-abcde": report.ExitConflict,
		})
		s.ichor(t, "cancel", "demo").wants(t, report.ExitOK, "task queue ichr", "it changed nothing and was terminated")
		c := s.ichor(t, "status", "demo")
		c.wants(t, report.ExitOK, "Note: the last run has changed nothing")
		c.lacks(t, "✘ RollingUpgrade", "no answer")
	})

	t.Run("the lock of a name without a cluster", func(t *testing.T) {
		s.mistype(t, cluster.LifecycleID("new"), api.TypeDeleteCluster)
		tell(t, "end it with: ichor cancel new", map[string]int{"status new": report.ExitOK, "list": report.ExitOK})
		s.ichor(t, "delete", "--yes", "new").wants(t, report.ExitOK, "it changed nothing and was terminated", `Cluster "new" is deleted`)
	})

	t.Run("a group and a backup", func(t *testing.T) {
		group, backup := cluster.GroupID("demo", "cp"), cluster.SnapshotID("demo")
		s.mistype(t, group, api.TypeScaleNodeGroup)
		s.mistype(t, backup, api.TypeBackupCluster)
		tell(t, "temporal workflow terminate --workflow-id "+group, map[string]int{
			"status demo": report.ExitOK, "list": report.ExitOK, "groups": report.ExitOK, "groups demo": report.ExitOK, "resume demo": report.ExitOK,
			"doctor":        report.ExitFailed,
			"group demo/cp": report.ExitUnavailable, "watch demo/cp": report.ExitUnavailable, "scale demo/cp --to 1": report.ExitUnavailable,
			"resume demo/cp":    report.ExitUnavailable,
			"provision -f FILE": report.ExitConflict, "upgrade demo": report.ExitConflict, "upgrade demo --dry-run": report.ExitConflict,
			"delete demo --yes":   report.ExitConflict,
			"status demo --drift": report.ExitConflict,
		})
		tell(t, "temporal workflow terminate --workflow-id "+backup, map[string]int{"status demo": report.ExitOK, "backup demo": report.ExitUnavailable})
	})

	t.Run("a run that has begun is not ended", func(t *testing.T) {
		id := cluster.LifecycleID("moved")
		w := worker.New(s.client, "former", worker.Options{DeadlockDetectionTimeout: hang})
		w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
			return workflow.NewContinueAsNewError(workflow.WithWorkflowTaskQueue(ctx, "ichr"), api.TypeRollingUpgrade)
		}, workflow.RegisterOptions{Name: api.TypeRollingUpgrade})
		s.runWorker(t, w)
		run, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: "former"}, api.TypeRollingUpgrade)
		if err != nil {
			t.Fatal(err)
		}
		if err := run.GetWithOptions(t.Context(), nil, client.WorkflowRunGetOptions{DisableFollowingRuns: true}); !workflow.IsContinueAsNewError(err) {
			t.Fatal(err)
		}
		c := s.ichor(t, "cancel", "moved")
		c.says(t, "where no worker runs; it may have changed something; start a worker with: ichor-worker --task-queue ichr")
		c.stop()
		c.wants(t, report.ExitInterrupted)
		if l, err := runs.DescribeRun(t.Context(), s.client, "moved"); err != nil || !l.Running {
			t.Errorf("the run: %+v, %v", l, err)
		}
	})

	t.Run("a type that no worker has", func(t *testing.T) {
		options := client.StartWorkflowOptions{ID: cluster.LifecycleID("typo"), TaskQueue: api.TaskQueue}
		if _, err := s.client.ExecuteWorkflow(t.Context(), options, "ProvisionClustr"); err != nil {
			t.Fatal(err)
		}
		a := quietApp()
		a.Config.TaskQueue = api.TaskQueue
		until(t, "the worker has refused it", func() bool { return a.Queue.StrandedRun(t.Context(), s.client, options.ID) != nil })
		s.ichor(t, "status", "typo").wants(t, report.ExitOK, "whose workers cannot run it; it has changed nothing", "ichor cancel typo")
		s.ichor(t, "cancel", "typo").wants(t, report.ExitOK, "was terminated")
	})
}
