package fleets

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// killer kills the worker at each moment of a source's work, once for all stages that its clusters go through. Moments are the start,
// the reply and the end of an activity, both sides of each write to the store and of each request to a run, and those of a run's start.
type killer struct {
	f *lives.FleetLife
	// due asks for a kill, and dead is set from then on until the next worker starts.
	due  chan struct{}
	dead atomic.Bool
	// updating counts the updates on their way. A kill for another cluster would take their reply, and they are not sent again.
	updating atomic.Int32

	mu sync.Mutex
	// done has the stages at which each moment had its kill, and tasks the activities of the source by their tokens.
	done  map[string][]string
	tasks map[string]string
}

const updateCall = "calls UpdateWorkflowExecution"

// killedAtEachStep runs a story with a killer, whose moments must include these.
func killedAtEachStep(f *lives.FleetLife, moments []string, story func()) {
	k := &killer{f: f, due: make(chan struct{}, 1), done: map[string][]string{}, tasks: map[string]string{}}
	restart := func() {
		f.Worker.Kill()
		k.dead.Store(false)
		f.StartWorker()
	}
	f.Options.ConnectionOptions.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(k.call)}
	unhook := f.World.Intercept(k.write)
	restart()
	ctx, end := context.WithCancel(f.T.Context())
	var killing sync.WaitGroup
	killing.Go(func() {
		for {
			select {
			case <-k.due:
				restart()
			case <-ctx.Done():
				return
			}
		}
	})
	defer func() {
		end()
		killing.Wait()
		unhook()
		f.Options.ConnectionOptions.DialOptions = nil
		restart()
		k.mu.Lock() // calls of the killed worker may still arrive
		defer k.mu.Unlock()
		kills := 0
		for _, stages := range k.done {
			kills += len(stages)
		}
		f.Say("There were %d kills: %q", kills, slices.Sorted(maps.Keys(k.done)))
		for _, moment := range moments {
			if len(k.done[moment]) == 0 {
				f.T.Errorf("no worker was killed %s", moment)
			}
		}
	}()
	story()
}

// kills reports whether the worker is dead at a moment.
func (k *killer) kills(moment string) bool {
	stages := k.f.Stages()
	k.mu.Lock()
	defer k.mu.Unlock()
	free := k.updating.Load() == 0 || strings.HasSuffix(moment, updateCall)
	if free && !slices.Contains(k.done[moment], stages) && k.dead.CompareAndSwap(false, true) {
		k.done[moment] = append(k.done[moment], stages)
		k.due <- struct{}{}
	}
	return k.dead.Load()
}

// sourceActivity returns the activity of the source that has a context; empty for others.
func sourceActivity(ctx context.Context) string {
	if !activity.IsActivity(ctx) || activity.GetInfo(ctx).WorkflowType.Name != api.TypeFollowSource {
		return ""
	}
	return activity.GetInfo(ctx).ActivityType.Name
}

func (k *killer) write(ctx context.Context, c world.Call) error {
	side, folder := map[bool]string{false: "before ", true: "after "}[c.Done], strings.Split(c.Target, "/")[0]
	if name := sourceActivity(ctx); name != "" && c.Method == "Write" && k.kills(side+name+" writes to "+folder) {
		<-ctx.Done()
	}
	return nil
}

// call is an interceptor of the worker's calls to Temporal.
func (k *killer) call(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	killed := status.Error(codes.Canceled, "the worker is killed")
	what := k.describe(ctx, path.Base(method), in)
	if strings.HasSuffix(what, updateCall) {
		k.updating.Add(1)
		defer k.updating.Add(-1)
	}
	if k.dead.Load() || what != "" && k.kills("before "+what) {
		return killed
	}
	// An error is an end, too: an update that has timed out behind a killed worker may still take effect, and is not sent again.
	err := next(ctx, method, in, out, c, opts...)
	if task, is := out.(*workflowservice.PollActivityTaskQueueResponse); is && err == nil && task.GetWorkflowType().GetName() == api.TypeFollowSource {
		k.mu.Lock()
		k.tasks[string(task.GetTaskToken())] = task.GetActivityType().GetName()
		k.mu.Unlock()
		if k.kills("before " + task.GetActivityType().GetName() + " begins") {
			return killed
		}
	}
	if what != "" && k.kills("after "+what) {
		return killed
	}
	return err
}

// describe names a call by which the source changes something; it is empty for others.
func (k *killer) describe(ctx context.Context, method string, in any) string {
	switch in := in.(type) {
	case *workflowservice.RespondActivityTaskCompletedRequest:
		k.mu.Lock()
		defer k.mu.Unlock()
		if name := k.tasks[string(in.GetTaskToken())]; name != "" {
			return name + " replies"
		}
	case *workflowservice.RespondWorkflowTaskCompletedRequest:
		for _, c := range in.GetCommands() {
			if c.GetStartChildWorkflowExecutionCommandAttributes().GetWorkflowType().GetName() == api.TypeApplyCluster {
				return "a run is started"
			}
		}
	case *workflowservice.UpdateWorkflowExecutionRequest, *workflowservice.SignalWorkflowExecutionRequest,
		*workflowservice.SignalWithStartWorkflowExecutionRequest, *workflowservice.RequestCancelWorkflowExecutionRequest:
		if name := sourceActivity(ctx); name != "" {
			return name + " calls " + method
		}
	}
	return ""
}

// A commit with a label and a version goes through two waves until a halt pauses the second. Temporal is then lost with the paused run.
func TestFleetIsKilledAtEachStep(t *testing.T) {
	const soak = 2 * time.Minute
	var moments []string
	for _, name := range []string{"ReadSource", "FollowCluster", "ReportSource"} {
		moments = append(moments, "before "+name+" begins", "before "+name+" replies", "after "+name+" replies")
	}
	for _, what := range []string{
		"ReadSource writes to clusters", "ReadSource writes to sources", "ReportSource writes to sources", "a run is started",
		"FollowCluster calls UpdateWorkflowExecution",
	} {
		moments = append(moments, "before "+what, "after "+what)
	}
	waves := lives.WavesFile("{name: test, labels: {env: test}, soak: 2m}", "{name: rest, soak: 2m}")
	members := map[string]*lives.Member{"a": {Env: "test"}, "b": {Env: "prod", Workers: 2, Updates: ", stable: 4m"}, "c": {Env: "prod"}}
	lives.InFleet(t, time.Time{}, waves, members, func(f *lives.FleetLife) {
		upgraded := func() int {
			return len(slices.DeleteFunc(nodes(f, "b"), func(m world.Machine) bool { return m.Talos != lives.TalosVersions[1] }))
		}
		killedAtEachStep(f, moments, func() {
			f.Members["b"].Env, f.Members["c"].Env = "live", "live"
			f.Push("All get a newer Talos, and two a label.", raiseTalos)
			if listed := f.Run("list", "-l", "env=live").Out; strings.Count(listed, " env=live ") != 2 {
				f.T.Fatalf("the labels are not recorded:\n%s", listed)
			}
			f.Await("the upgrade of b is under way", func() bool { return upgraded() == 1 })
			f.Ichor("fleet", "pause", lives.Fleet, "--timeout", "1h")
			f.Await("the upgrade is paused", func() bool { return f.Followed("b").Rollout.Pause == gitops.HaltPauseMade })
		})
		runs := wantBegun(f, "a", "b")
		if after := runs[1].Started.Sub(runs[0].Closed); after < soak {
			f.T.Fatalf("b begins %s after the change of a", after)
		}
		f.Pass(3 * time.Minute) // for the node in progress
		had := upgraded()
		if stays(f, 12*time.Minute, "done changing halted"); upgraded() != had || had == 3 {
			f.T.Fatalf("%d nodes are upgraded during the halt, and then %d", had, upgraded())
		}

		f.LoseTemporal()
		f.Ichor("source", "resume", lives.Fleet)
		if stays(f, 5*time.Minute, "done halted halted"); upgraded() != had {
			f.T.Fatalf("%d nodes are upgraded after the loss of Temporal, want %d", upgraded(), had)
		}
		f.Ichor("fleet", "resume", lives.Fleet)
		f.Await("all have the version", func() bool { return f.Stages() == "applied applied applied" })
		runs = wantBegun(f, "b", "c")
		if runs[1].Started.Before(runs[0].Closed) || upgraded() != 3 || nodes(f, "c")[0].Talos != lives.TalosVersions[1] {
			f.T.Fatalf("%d nodes of b are upgraded after %v", upgraded(), runs)
		}
	})
}
