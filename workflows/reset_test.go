package workflows

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// buttons is a ready cluster on a real server, since the test environment knows no reset.
type buttons struct {
	*testing.T
	c     client.Client
	world *fakeWorld
}

func (b buttons) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b buttons) start(id, kind string, in any) client.WorkflowRun {
	b.Helper()
	options := client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true}
	run, err := b.c.ExecuteWorkflow(b.Context(), options, kind, in)
	b.must(err)
	return run
}

func (b buttons) history(id, run string) (events []*historypb.HistoryEvent) {
	b.Helper()
	for it := b.c.GetWorkflowHistory(b.Context(), id, run, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
		e, err := it.Next()
		b.must(err)
		events = append(events, e)
	}
	return events
}

// tasks are the events to which a run can be reset.
func (b buttons) tasks(id, run string) (ids []int64) {
	for _, e := range b.history(id, run) {
		if e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED {
			ids = append(ids, e.GetEventId())
		}
	}
	return ids
}

// reset returns the new run, which gets the later signals and updates again.
func (b buttons) reset(id, run string, task int64) string {
	b.Helper()
	out, err := b.c.ResetWorkflowExecution(b.Context(), &workflowservice.ResetWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: run},
		WorkflowTaskFinishEventId: task, RequestId: uuid.NewString(), Reason: "test",
	})
	b.must(err)
	return out.GetRunId()
}

// end waits for the end of one run.
func (b buttons) end(id, run string) error {
	return b.c.GetWorkflow(b.Context(), id, run).GetWithOptions(b.Context(), nil, client.WorkflowRunGetOptions{DisableFollowingRuns: true})
}

// replays checks that a query, or another worker, can read a run.
func (b buttons) replays(id, run string) {
	b.Helper()
	r := worker.NewWorkflowReplayer()
	Register(onlyWorkflows{struct {
		worker.WorkflowRegistry
		worker.ActivityRegistry
	}{WorkflowRegistry: r}}, runbook.Activities{})
	b.must(r.ReplayWorkflowHistoryWithOptions(noLog, &historypb.History{Events: b.history(id, run)},
		worker.ReplayWorkflowHistoryOptions{OriginalExecution: workflow.Execution{ID: id, RunID: run}}))
}

// group waits until a group has n machines, which are all ready.
func (b buttons) group(id string, n int) (s api.GroupStatus) {
	b.Helper()
	for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		s = api.GroupStatus{}
		if v, err := b.c.QueryWorkflow(b.Context(), id, "", api.QueryGroup); err == nil && v.Get(&s) == nil && !s.Adopting && len(s.Members) == n &&
			!slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady }) {
			return s
		}
	}
	b.Fatalf("%s never had %d ready machines: %+v", id, n, s)
	return s
}

func (b buttons) scale(id string, to int) {
	b.Helper()
	b.must(b.c.SignalWorkflow(b.Context(), id, "", api.SignalSetTarget, api.ScaleRequest{Target: &to}))
	b.group(id, to)
}

// account lists all that exists and all that was ever created.
func (b buttons) account() (all []string) {
	b.world.change(func() {
		for _, m := range b.world.machines {
			all = append(all, m.Name)
		}
		all = append(all, fmt.Sprint(b.world.resources, b.world.images, b.world.creates, b.world.record.Phase))
	})
	return all
}

func (b buttons) wantAccount(want []string) {
	b.Helper()
	if diff := cmp.Diff(want, b.account()); diff != "" {
		b.Fatalf("the account (-before +after):\n%s", diff)
	}
}

func (b buttons) wantFailure(err error, kind fault.Kind, text string) {
	b.Helper()
	if runbook.KindOf(err) != kind || !strings.Contains(runbook.MessageOf(err), text) {
		b.Fatalf("it ended with %v, not with %s: %s", err, kind, text)
	}
}

func TestResetsAndCopiesOfOldRuns(t *testing.T) {
	b := buttons{T: t, c: realServer(t).Client, world: newFakeWorld()}
	b.world.brief = true
	defer startWorker(t, b.c, b.world).Stop()
	lock, group := cluster.LifecycleID("demo"), cluster.GroupID("demo", "worker")
	creation := b.start(lock, api.TypeProvisionCluster, api.ProvisionInput{Cluster: demoSpec()})
	b.must(creation.Get(t.Context(), nil))
	first := b.c.GetWorkflow(t.Context(), group, "").GetRunID()
	var input api.GroupInput
	b.must(converter.GetDefaultDataConverter().FromPayloads(b.history(group, first)[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &input))
	b.scale(group, 3)
	b.scale(group, 1)
	ready := b.account()

	// A creation, with a cancellation that would roll it back. The worker of this test does not refuse the activities that a
	// reset schedules again, so it takes tasks at which none creates anything.
	tasks := b.tasks(lock, creation.GetRunID())
	for _, task := range []int64{tasks[0], tasks[1], tasks[len(tasks)-1]} {
		run := b.reset(lock, creation.GetRunID(), task)
		_ = b.c.CancelWorkflow(t.Context(), lock, run) // it may have ended
		b.wantFailure(b.end(lock, run), fault.Conflict, "comes from a reset")
		b.replays(lock, run)
		b.wantAccount(ready)
	}

	// The group takes the record's bounds and the cloud's machine, not the first target and the later requests.
	b.world.change(func() { b.world.record.Spec.NodeGroups[0].Max = 9 })
	restarted := func(how string) {
		t.Helper()
		s := b.group(group, 1)
		if s.Max != 9 || len(s.Requests) != 1 || !strings.Contains(s.Requests[0].Message, how) {
			t.Fatalf("max %d, requests %+v", s.Max, s.Requests)
		}
		b.wantAccount(ready)
	}
	run := b.reset(group, first, b.tasks(group, first)[0])
	if err := b.end(group, run); !errors.As(err, new(*workflow.ContinueAsNewError)) {
		t.Fatalf("the reset run ended with %v", err)
	}
	b.replays(group, run)
	restarted("was reset")

	b.must(b.c.TerminateWorkflow(t.Context(), group, "", "test"))
	old := api.GroupMember{MemberStatus: api.MemberStatus{ID: "old", Phase: api.MemberWanted}}
	input.State = &api.GroupState{Target: 1, Members: []*api.Member{{GroupMember: old}}}
	b.start(group, api.TypeScaleNodeGroup, input)
	restarted("was started by hand")
	b.scale(group, 2)
	b.world.change(func() {
		for what, n := range b.world.creates {
			if n != 1 {
				t.Errorf("%s was created %d times", what, n)
			}
		}
	})

	// Steps of other workflows.
	ref := input.Cluster
	for kind, tc := range map[string]struct {
		id string
		in any
	}{
		api.TypeHoldImage:   {cluster.ImageID("", "a", ""), api.ImageInput{Account: "a", User: ref, Release: true}},
		api.TypeRepairNodes: {cluster.RepairID("demo"), api.RepairNodesInput{Cluster: ref}},
		api.TypeUpgradeNode: {cluster.NodeWorkID("demo", ""), api.NodeUpgradeInput{Ref: ref}},
	} {
		b.wantFailure(b.start(tc.id, kind, tc.in).Get(t.Context(), nil), fault.Invalid, kind+" is started only by other workflows")
	}

	// Groups that must not run.
	b.must(b.c.TerminateWorkflow(t.Context(), group, "", "test"))
	before := b.account()
	for why, change := range map[string]func(*cluster.Record){
		"belongs to another cluster":    func(r *cluster.Record) { r.Ref.UID = "later" },
		"its cluster is deleted":        func(r *cluster.Record) { r.Phase = cluster.PhaseDeleted },
		"its cluster has no such group": func(r *cluster.Record) { r.Spec.NodeGroups = nil },
	} {
		var was cluster.Record
		b.world.change(func() { was = b.world.record; change(&b.world.record) })
		b.wantFailure(b.start(group, api.TypeScaleNodeGroup, input).Get(t.Context(), nil), fault.Conflict, why)
		b.world.change(func() { b.world.record = was })
		b.wantAccount(before)
	}
}

// The record may say ready although the run does not know it: the answer was lost, or a cancellation came first.
func TestFailedCreationAsksTheRecord(t *testing.T) {
	for _, onFailure := range []string{cluster.OnFailureRollback, cluster.OnFailureKeep} {
		w, spec := newFakeWorld(), demoSpec()
		spec.Spec.OnFailure = onFailure
		w.inject = func(op string, _ int) (before, after error) {
			if op != "bootstrap" {
				return nil, nil
			}
			w.record.Phase = cluster.PhaseReady
			return fault.New(fault.Invalid, "bootstrap", "refused"), nil
		}
		err := run(t, w, cluster.LifecycleID("demo"), api.TypeProvisionCluster, api.ProvisionInput{Cluster: spec}, nil).GetWorkflowError()
		if !strings.Contains(runbook.MessageOf(err), "the cluster is ready, so nothing was deleted") || w.record.Phase != cluster.PhaseReady ||
			len(w.machines) < 3 || len(w.resources) < 3 || len(w.images) != 1 {
			t.Errorf("%s: %v; phase %s, left: %v %v %v", onFailure, err, w.record.Phase, w.machines, w.resources, w.images)
		}
		if r := runbook.RemedyOf(err); r != "" {
			t.Errorf("%s: the remedy for a ready cluster is %s", onFailure, r)
		}
	}
}

func TestDeleteReleasesImagesThatTheRecordLacks(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	w.images = append(w.images, cloud.Image{ID: "image-0", Name: "former-z1", State: cloud.ImageReady, Users: []string{w.record.Ref.UID}})
	err := run(t, w, cluster.LifecycleID("demo"), api.TypeDeleteCluster, api.DeleteInput{Name: "demo"}, nil).GetWorkflowError()
	if err != nil || len(w.images) != 0 {
		t.Errorf("%v; left: %v", err, w.images)
	}
}
