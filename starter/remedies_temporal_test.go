package starter

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// person reads the output of a command of ichor, and types commands of ichor and of the real temporal CLI.
func (s *temporalServer) person(t *testing.T, reads ...string) advice.Person {
	output := func(args ...string) (int, string) {
		c := s.ichor(t, slices.Clone(args)...)
		return c.wait(t), c.out.String() + c.err.String()
	}
	return advice.Person{
		Sees: func() string {
			_, out := output(reads...)
			return out
		},
		Types: func(words []string) string {
			if words[0] == "temporal" {
				return s.temporalCLI(t, words[1:]...)
			}
			code, out := output(words[1:]...)
			if code != report.ExitOK && words[1] != "doctor" { // it fails when it finds a cause
				t.Fatalf("%s exits with %d:\n%s", strings.Join(words, " "), code, out)
			}
			return out
		},
		Waits: func(what string, done func() bool) { until(t, what, done) },
	}
}

func (s *temporalServer) temporalCLI(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "../bin/tools/temporal", args...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "TEMPORAL_ADDRESS=" + s.addr}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("temporal %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// watchingGroup answers as a node group that has last read its nodes at a time. Its watch waits for its second attempt.
func watchingGroup(ctx workflow.Context, read time.Time) error {
	workflow.GetVersion(ctx, api.ReleaseMarker, api.OldestRelease, api.OldestRelease)
	status := opstest.WorkerGroup("demo", "cp", 0)
	status.Read = read
	if err := workflow.SetQueryHandler(ctx, api.QueryGroup, func() (api.GroupStatus, error) { return status, nil }); err != nil {
		return err
	}
	return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		ActivityID: "watch", StartToCloseTimeout: time.Hour, RetryPolicy: &temporal.RetryPolicy{InitialInterval: time.Hour},
	}), api.ActivityWatchNodes).Get(ctx, nil)
}

func TestAdvisedCommandsOfTemporal(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	recorded(t, specNamed(t, "demo"))
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w := worker.New(s.client, api.TaskQueue, worker.Options{
		DeadlockDetectionTimeout: time.Minute, Identity: installation.Identity("ichor-worker", "file:///var/lib/ichor/store"),
	})
	w.RegisterWorkflowWithOptions(watchingGroup, workflow.RegisterOptions{Name: api.TypeScaleNodeGroup})
	w.RegisterActivityWithOptions(func() error { return temporal.NewApplicationError("there is no store", string(fault.Unavailable)) },
		activity.RegisterOptions{Name: api.ActivityWatchNodes})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context, in api.DeleteInput) error {
		workflow.GetVersion(ctx, api.ReleaseMarker, api.OldestRelease, api.OldestRelease)
		return runbook.CheckID(ctx, cluster.LifecycleID(in.Name), api.TypeDeleteCluster)
	}, workflow.RegisterOptions{Name: api.TypeDeleteCluster})
	w.RegisterActivityWithOptions(func(any) error { return nil }, activity.RegisterOptions{Name: "FindHolder"})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) (api.CheckAccountResult, error) {
		return api.CheckAccountResult{At: workflow.Now(ctx)}, nil
	}, workflow.RegisterOptions{Name: api.TypeCheckAccount})
	s.runWorker(t, w)
	ctx, status, group := t.Context(), s.person(t, "status", "demo"), cluster.GroupID("demo", "cp")

	s.mistype(t, group, api.TypeScaleNodeGroup)
	advice.Follow(t, status, "waits on task queue ichr", remedy.Terminate(remedy.Temporal{Address: s.addr}, group))

	must(s.client.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: group, TaskQueue: api.TaskQueue}, api.TypeScaleNodeGroup, time.Unix(1, 0)))
	advice.Look(t, status, "have not been read since", remedy.Doctor(), "✘ store of the workers")
	until(t, "the first attempt has ended", func() bool {
		d, _ := s.client.DescribeWorkflowExecution(ctx, group, "")
		return len(d.GetPendingActivities()) == 1 && d.GetPendingActivities()[0].GetLastFailure() != nil
	})
	must(s.client.WorkflowService().PauseActivity(ctx, &workflowservice.PauseActivityRequest{
		Namespace: client.DefaultNamespace, Execution: &commonpb.WorkflowExecution{WorkflowId: group},
		Activity: &workflowservice.PauseActivityRequest_Id{Id: "watch"},
	}))
	advice.Follow(t, status, "is paused in Temporal", remedy.UnpauseActivity(remedy.Temporal{Address: s.addr}, group, "watch"))

	// The backups are overdue as soon as the status is read.
	must(s.client.ScheduleClient().Create(ctx, client.ScheduleOptions{
		ID: cluster.SnapshotID("demo"), Paused: true, Spec: client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: time.Second}}},
		Action: &client.ScheduleWorkflowAction{Workflow: api.TypeBackupCluster, TaskQueue: "none"},
	}))
	advice.Follow(t, status, "backups are paused", remedy.UnpauseSchedule(remedy.Temporal{Address: s.addr}, cluster.SnapshotID("demo")))

	id, input := "mine", filepath.Join(t.TempDir(), "input.json")
	must(nil, os.WriteFile(input, []byte(`{"name": "old"}`), 0o600))
	must(s.client.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, api.TypeDeleteCluster, api.DeleteInput{Name: "old"}))
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(s.client.GetWorkflow(ctx, id, "").Get(ctx, nil)) },
		Types: func(words []string) string {
			words[slices.Index(words, remedy.File)], id = input, cluster.LifecycleID("old")
			out := s.temporalCLI(t, words[1:]...)
			must(nil, s.client.GetWorkflow(ctx, id, "").Get(ctx, nil))
			return out
		},
	}, "must run under the workflow id", remedy.StartUnderLock(remedy.Temporal{}, api.TypeDeleteCluster, api.TaskQueue, cluster.LifecycleID("old")))

	advice.Follow(t, s.person(t, "doctor", "--namespace", "shop"), "✘ namespace", remedy.CreateNamespace(remedy.Temporal{Address: s.addr, Namespace: "shop"}))

	var address []string
	advice.Follow(t, advice.Person{
		Sees: func() string {
			out, _ := ichor(t, report.ExitFailed, append([]string{"doctor"}, address...)...)
			return out
		},
		Types: func([]string) string {
			address = []string{"--address", s.addr}
			return ""
		},
	}, "✘ Temporal", remedy.SetAddress())
}
