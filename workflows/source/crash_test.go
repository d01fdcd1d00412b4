package source_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	sourceact "github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/source"
)

// lastMoment is a store that never gets the run of ApplyCluster that a source has started.
type lastMoment struct {
	sourceact.SourceStore
	reached chan struct{}
}

func (l lastMoment) PutSourceStatus(ctx context.Context, src gitops.GitSource, status gitops.SourceStatus) error {
	if !slices.ContainsFunc(status.Clusters, func(c gitops.FollowedCluster) bool { return c.RunID != "" }) {
		return l.SourceStore.PutSourceStatus(ctx, src, status)
	}
	l.reached <- struct{}{}
	<-ctx.Done()
	return ctx.Err()
}

func (w *world) startWorker(c client.Client, st sourceact.SourceStore) worker.Worker {
	w.t.Helper()
	out := worker.New(c, api.TaskQueue, worker.Options{
		Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}, StickyScheduleToStartTimeout: time.Second,
		DeadlockDetectionTimeout: time.Minute,
	})
	out.RegisterWorkflowWithOptions(source.FollowSource, workflow.RegisterOptions{Name: api.TypeFollowSource})
	out.RegisterWorkflowWithOptions(func(ctx workflow.Context, _ api.ApplyInput) (api.ApplyResult, error) {
		workflow.GetSignalChannel(ctx, "go").Receive(ctx, nil)
		return api.ApplyResult{}, nil
	}, workflow.RegisterOptions{Name: api.TypeApplyCluster})
	out.RegisterActivity(&sourceact.Sources{Store: st, Git: w, Runs: w, Secrets: w, Post: w.post, Now: time.Now})
	if err := out.Start(); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// A worker dies after it has started ApplyCluster and before it has stored that. The next one finishes its work.
func TestWorkerDiesBeforeItReports(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	c := devserver.Test(t, "../../bin/tools/temporal", devserver.Keywords(api.AttrCluster, api.AttrPhase, api.AttrCloud, api.AttrKind)...).Client

	reached := make(chan struct{}, 1)
	first := w.startWorker(c, lastMoment{w.st, reached})
	run, err := c.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: scheduledRun, TaskQueue: api.TaskQueue},
		api.TypeFollowSource, api.FollowSourceInput{Source: "fleet"})
	if err != nil {
		t.Fatal(err)
	}
	<-reached
	first.Stop()
	t.Cleanup(w.startWorker(c, w.st).Stop)
	if err := run.Get(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	d, err := c.DescribeWorkflowExecution(t.Context(), cluster.LifecycleID("a"), "")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := w.followed("a"), d.GetWorkflowExecutionInfo().GetExecution().GetRunId(); got.State != gitops.FollowApplying || got.RunID != want {
		t.Errorf("%+v, want run %s", got, want)
	}
}
