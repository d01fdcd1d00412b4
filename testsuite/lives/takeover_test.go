package lives

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/worker/takeover"
	"github.com/ichor-project/ichor/workflows/api"
)

// firstRelease shows the runs as those of the first release, which have no markers, and whose workers name no version.
type firstRelease struct{ client.Client }

func (c firstRelease) ListWorkflow(ctx context.Context, in *workflowservice.ListWorkflowExecutionsRequest,
) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	out, err := c.Client.ListWorkflow(ctx, in)
	if err != nil {
		return nil, err
	}
	out.Executions = slices.DeleteFunc(out.Executions, func(e *workflowpb.WorkflowExecutionInfo) bool { return e.GetType().GetName() == api.TypeMonitorNodes })
	for _, e := range out.Executions {
		e.SearchAttributes = nil
	}
	return out, nil
}

func (c firstRelease) GetWorkflowHistory(ctx context.Context, id, runID string, waits bool, filter enumspb.HistoryEventFilterType,
) client.HistoryEventIterator {
	return withoutVersions{c.Client.GetWorkflowHistory(ctx, id, runID, waits, filter)}
}

type withoutVersions struct{ client.HistoryEventIterator }

func (w withoutVersions) Next() (*historypb.HistoryEvent, error) {
	e, err := w.HistoryEventIterator.Next()
	if e = proto.CloneOf(e); e.GetWorkflowTaskCompletedEventAttributes() != nil {
		e.GetWorkflowTaskCompletedEventAttributes().Identity = "ichor-worker@host/1"
	}
	return e, err
}

func (c firstRelease) WorkflowService() workflowservice.WorkflowServiceClient {
	return inTwoRequests{c.Client.WorkflowService(), c.Client}
}

// inTwoRequests terminates and starts one after the other, which is the same while no worker runs.
type inTwoRequests struct {
	workflowservice.WorkflowServiceClient
	client client.Client
}

func (s inTwoRequests) StartWorkflowExecution(ctx context.Context, in *workflowservice.StartWorkflowExecutionRequest, _ ...grpc.CallOption,
) (*workflowservice.StartWorkflowExecutionResponse, error) {
	if err := s.client.TerminateWorkflow(ctx, in.GetWorkflowId(), "", "taken over"); err != nil {
		return nil, err
	}
	in.WorkflowIdConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_UNSPECIFIED
	return s.WorkflowServiceClient.StartWorkflowExecution(ctx, in)
}

// takeOver kills the worker, and has all runs taken over after meanwhile. The next worker is killed too, while the groups wait for their machines.
func (l *life) takeOver(meanwhile ...func()) {
	l.t.Helper()
	l.worker.Kill()
	for _, do := range meanwhile {
		do()
	}
	runs := &takeover.Runs{
		Temporal: firstRelease{l.client}, Namespace: client.DefaultNamespace, Queue: api.TaskQueue, Payloads: l.options.DataConverter,
		Log: slog.New(slog.DiscardHandler),
	}
	l.must(runs.TakeOver(l.t.Context()))
	l.startWorker()
	time.Sleep(time.Second)
	l.worker.Kill()
	l.startWorker()
	time.Sleep(10 * time.Minute)
	if !slices.ContainsFunc(l.statusOfGroup(workers).Requests, func(r api.ScaleResult) bool { return r.Op == "takeover" }) {
		l.t.Fatalf("the group does not tell of a takeover: %+v", l.statusOfGroup(workers).Requests)
	}
}

// wantMade requires that so many machines were created and deleted since an event.
func (l *life) wantMade(since, created, deleted int) {
	l.t.Helper()
	l.wantEvents(since, world.Created, created)
	l.wantEvents(since, world.Deleted, deleted)
}

func TestGroupIsTakenOver(t *testing.T) {
	const group = demo + "/" + workers
	grow := func(l *life, id string) func() {
		return func() {
			l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalIncreaseSize,
				api.ScaleRequest{RequestID: id, Delta: 1}))
		}
	}
	afterCreation(t, "paused", file{planes: 1, max: 5}, func(l *life) {
		l.ichor("pause", group, "--reason", "a freeze")
		since := len(l.world.Events())
		l.takeOver()
		if p := l.statusOfGroup(workers).Paused; p == nil || p.Reason != "a freeze" {
			l.t.Fatalf("the pause is %+v", p)
		}
		l.wantGroupOfWorkers(2)
		l.wantMade(since, 0, 0)
	})
	afterCreation(t, "growing, with a repeated and a new request", file{planes: 1, max: 5}, func(l *life) {
		since := len(l.world.Events())
		l.ichor("scale", group, "--by", "+2", "--request-id", "two")
		l.takeOver(grow(l, "two"), grow(l, "one"))
		l.wantGroupOfWorkers(5)
		l.wantMade(since, 3, 0)
	})
	afterCreation(t, "paused with members that have no machine", file{planes: 1, max: 5}, func(l *life) {
		l.ichor("pause", group)
		grow(l, "later")()
		l.soon("it has the request", func() bool { return l.statusOfGroup(workers).Target == 3 })
		since := len(l.world.Events())
		l.takeOver()
		s, want := l.statusOfGroup(workers), api.PlaceholderInstance(demo, workers, "later", 0)
		if s.Target != 3 || !slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Instance == want }) {
			l.t.Fatalf("the target is %d, with %+v", s.Target, s.Members)
		}
		l.wantMade(since, 0, 0)
		l.ichor("resume", group)
		time.Sleep(10 * time.Minute)
		l.wantGroupOfWorkers(3)
	})
	afterCreation(t, "paused before, and resumed during the takeover", file{planes: 1, max: 5}, func(l *life) {
		l.ichor("pause", group)
		go func() {
			time.Sleep(10 * time.Second)
			_ = l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalResume, nil) // its effect is checked
		}()
		if l.takeOver(); l.statusOfGroup(workers).Paused != nil {
			l.t.Fatal("it is still paused")
		}
	})
	afterCreation(t, "with failed members of the autoscaler", file{planes: 1, max: 5}, func(l *life) {
		l.world.Set(world.NoCapacity, true)
		l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalIncreaseSize,
			api.ScaleRequest{RequestID: "more", Delta: 2, Origin: api.OriginAutoscaler}))
		time.Sleep(30 * time.Minute)
		l.world.Heal()
		since := len(l.world.Events())
		l.takeOver()
		if l.wantMade(since, 0, 0); l.statusOfGroup(workers).Target != 4 {
			l.t.Fatalf("the target is %d", l.statusOfGroup(workers).Target)
		}
	})
	afterCreation(t, "with a node that is down", file{planes: 1, max: 5}, func(l *life) {
		dead := l.names(workers)[0]
		l.world.Kill(dead)
		l.takeOver()
		l.soon("it is replaced", func() bool { return !l.exists(dead) })
	})
	afterCreation(t, "draining", file{planes: 1, max: 5}, func(l *life) {
		names, since := l.names(workers), len(l.world.Events())
		l.world.Set(world.BudgetBlocks, true)
		l.ichor("scale", group, "--delete", names[0])
		time.Sleep(time.Minute)
		l.takeOver()
		l.wantMade(since, 0, 0)
		l.world.Heal()
		time.Sleep(30 * time.Minute)
		l.wantMade(since, 0, 1)
		l.wantServing(workers, names[1])
	})
}

func TestChangeIsTakenOver(t *testing.T) {
	afterCreation(t, "its pause stays, and it asks again", file{planes: 1, max: 3, waits: forApproval}, func(l *life) {
		f := l.file
		f.env++
		l.deliver(f)
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		since := len(l.world.Events())
		l.takeOver(func() {
			for _, signal := range []string{api.SignalApprove, api.SignalPause} {
				l.must(l.client.SignalWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", signal, api.UpgradeRequest{Reason: "a freeze"}))
			}
		})
		if out := l.run("status", demo).out; !strings.Contains(out, "taken over from run") || !strings.Contains(out, "a freeze") {
			l.t.Fatalf("the status lacks the takeover or the pause:\n%s", out)
		}
		l.ichor("resume", demo)
		l.soon("it asks again", func() bool { return l.upgradeStatus().Asks != "" })
		l.wantUntouched(since)
	})
	afterCreation(t, "a blocked drain goes on, and a skipped node stays", file{planes: 1, max: 3}, func(l *life) {
		since := len(l.world.Events())
		draining, other := l.blockDrain(0)
		l.ichor("skip-node", demo, other)
		l.takeOver()
		l.soon("it is blocked again", func() bool { return strings.Contains(l.upgradeStatus().Blocked, draining) })
		l.heal()
		l.ichor("resume", demo)
		l.succeeds()
		l.wantEvents(since, world.Rebooted, 1)
		l.wantServing(workers, l.names(workers)...)
	})
	afterCreation(t, "a node that reboots is finished", file{planes: 1, max: 3}, func(l *life) {
		f, since := l.file, len(l.world.Events())
		f.env++
		l.applyDetached(f.String())
		l.soon("a node reboots", func() bool {
			return slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.Rebooted })
		})
		l.takeOver()
		l.succeeds()
		l.wantEvents(since, world.Rebooted, 2)
		l.wantServing(workers, l.names(workers)...)
	})
	afterCreation(t, "a new machine still replaces the old one", file{planes: 1, max: 3}, func(l *life) {
		f, since := l.file, len(l.world.Events())
		f.flavor++
		l.deliver(f)
		l.soon("there is a new machine", func() bool { return len(l.machines(workers)) == 3 })
		l.takeOver()
		l.succeeds()
		l.wantMade(since, 2, 2)
		l.wantGroupOfWorkers(2)
	})
	afterCreation(t, "one that has broken a node breaks no other", file{planes: 1, max: 3}, func(l *life) {
		l.file.breaks = workers
		l.applyDetached(l.file.String())
		l.soon("it is blocked", func() bool { return l.progress().Blocked != "" })
		l.takeOver()
		time.Sleep(time.Hour)
		whole := slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return !strings.Contains(m.Config, world.Broken) })
		if blocked := l.upgradeStatus().Blocked; !whole || blocked == "" {
			l.t.Fatalf("a node is whole: %t; it is blocked by %q", whole, blocked)
		}
	})
	afterCreation(t, "one that is being cancelled ends", file{planes: 1, max: 3}, func(l *life) {
		l.blockDrain(0)
		since := len(l.world.Events())
		l.takeOver(func() { l.must(l.client.CancelWorkflow(l.t.Context(), cluster.LifecycleID(demo), "")) })
		if run := l.latest(); run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED {
			l.t.Fatalf("%s is %s", run.Type, run.Status)
		}
		l.wantEvents(since, world.Rebooted, 0)
		l.wantServing(workers, l.names(workers)...)
	})
}

// outcome says how the last operation has ended, and what has happened to the machines since an event.
func (l *life) outcome(since int) string {
	count := map[world.Kind]int{}
	for _, e := range l.world.Events()[since:] {
		count[e.Kind]++
	}
	idle := slices.DeleteFunc(l.ownMachines(), func(m world.Machine) bool { return m.Ready && !m.Cordoned })
	return fmt.Sprintf("%s %s; %d created, %d deleted, %d rebooted; %d Node objects, %d machines out of service", l.latest().Status, l.failure(l.latest()),
		count[world.Created], count[world.Deleted], count[world.Rebooted], len(l.world.NodeObjects(demo)), len(idle))
}

// TestTakeoverAtAnyTime requires that an operation ends as it does without a takeover.
func TestTakeoverAtAnyTime(t *testing.T) {
	const instants = 4
	replace := func(group string) func(*life) {
		return func(l *life) {
			l.floor[group]--
			l.ichor("replace", demo, l.names(group)[0], "--detach")
		}
	}
	for name, begin := range map[string]func(*life){
		"a control plane is replaced": replace(planes),
		"a worker node is replaced":   replace(workers),
		"control planes are removed": func(l *life) {
			l.file.planes = 1
			l.consent(l.file)
			l.applyDetached(l.file.String())
		},
	} {
		t.Run(name, func(t *testing.T) { sameWithTakeovers(t, instants, begin) })
	}
}

// sameWithTakeovers runs an operation once undisturbed, and then with a takeover at each of some instants.
func sameWithTakeovers(t *testing.T, instants int, begin func(*life)) {
	t.Helper()
	var took time.Duration
	var want string
	for n := range instants + 1 {
		synctest.Test(t, func(t *testing.T) {
			l := newLife(t, nil)
			l.deliver(file{planes: 3, max: 3})
			l.await("the cluster is ready", func() bool { return l.steady })
			since := len(l.world.Events())
			begin(l)
			began := time.Now()
			if n > 0 {
				time.Sleep(took * time.Duration(2*n-1) / time.Duration(2*instants))
				l.takeOver()
			}
			l.soon("it ends", l.idle)
			if n == 0 {
				took = time.Since(began)
				time.Sleep(10 * time.Minute)
				want = l.outcome(since)
			} else if got := l.outcome(since); got != want {
				t.Errorf("at instant %d: %s\nwant: %s\n%s", n, got, want, l.story())
			}
		})
	}
}

func TestSourceFollowsATakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.file, l.followed = file{planes: 1, max: 3}, true
		l.addSource(fleet)
		l.deliver(l.file)
		l.await("the cluster is ready", func() bool { return l.steady })
		f, since := l.file, len(l.world.Events())
		f.env++
		l.deliver(f)
		l.takeOver()
		if _, c := l.source(); c.State != gitops.FollowApplied {
			t.Fatalf("the source has the cluster as %+v", c)
		}
		l.wantEvents(since, world.Rebooted, 2)
	})
}
