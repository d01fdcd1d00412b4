package workflows

import (
	"context"
	"sync"
	"testing"
	"time"

	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// The test environment drops signals that race with continue-as-new, so this runs on a real server,
// which suggests a new run every few events. The groups must get ready, apply every signal, and end.
func TestGroupsSurviveContinueAsNew(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	c := realServer(t, "--dynamic-config-value", "limit.historyCount.suggestContinueAsNew=25").Client
	world := newFakeWorld()
	w := startWorker(t, c, world)
	defer w.Stop()

	start := func(kind string, in any) client.WorkflowRun {
		t.Helper()
		run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
			ID: cluster.LifecycleID("demo"), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
		}, kind, in)
		if err != nil {
			t.Fatal(err)
		}
		return run
	}
	if err := start(api.TypeProvisionCluster, api.ProvisionInput{Cluster: demoSpec()}).Get(ctx, nil); err != nil {
		t.Fatal(err)
	}

	// Send signals concurrently while the group continues as new again and again.
	group := cluster.GroupID("demo", "worker")
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 40 {
				if err := c.SignalWorkflow(ctx, group, "", api.SignalAsk, nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if n := chainLength(ctx, t, c, group); n < 3 {
		t.Errorf("the group ran %d times; it was to start anew again and again", n)
	}
	var out api.DeleteResult
	if err := start(api.TypeDeleteCluster, api.DeleteInput{Name: "demo"}).Get(ctx, &out); err != nil {
		t.Fatal(err)
	}
	if out.Machines != 5 || len(world.machines)+len(world.resources)+len(world.images) != 0 {
		t.Errorf("deleted %d machines, left %v %v %v", out.Machines, world.machines, world.resources, world.images)
	}
	for what, n := range world.creates {
		if n != 1 {
			t.Errorf("%s was created %d times", what, n)
		}
	}
	for _, name := range []string{"cp", "worker"} {
		// A group ends shortly after it has reported that its machines are deleted.
		if err := c.GetWorkflow(ctx, cluster.GroupID("demo", name), "").Get(ctx, nil); err != nil {
			t.Errorf("group %s: %v", name, err)
		}
	}
}

// realServer runs a Temporal server for the time of the test.
func realServer(t *testing.T, args ...string) devserver.Server {
	t.Helper()
	return devserver.Test(t, "../bin/tools/temporal", append(devserver.Keywords(api.AttrCluster, api.AttrPhase, api.AttrCloud, api.AttrKind), args...)...)
}

func startWorker(t *testing.T, c client.Client, world *fakeWorld) worker.Worker {
	t.Helper()
	w := worker.New(c, api.TaskQueue, worker.Options{
		Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}, StickyScheduleToStartTimeout: time.Second,
		// The default reports a deadlock on a busy machine.
		DeadlockDetectionTimeout: time.Minute,
	})
	Register(w, world.activities())
	registerBackups(w)
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	return w
}

// chainLength counts the runs of a workflow id along the chain of continue-as-new.
func chainLength(ctx context.Context, t *testing.T, c client.Client, id string) int {
	t.Helper()
	n, run := 0, ""
	for {
		n++
		it := c.GetWorkflowHistory(ctx, id, run, false, enums.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
		e, err := it.Next()
		if err != nil {
			t.Fatal(err)
		}
		run = e.GetWorkflowExecutionStartedEventAttributes().GetContinuedExecutionRunId()
		if run == "" {
			return n
		}
		if n > 1000 {
			t.Fatalf("%s never began", id)
		}
	}
}
