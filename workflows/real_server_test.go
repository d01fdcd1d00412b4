//go:build !race

package workflows_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// onRealServer returns a cluster on a real Temporal, for what its simulator lacks. Time is real, so the world is a hundred times as fast.
func onRealServer(t *testing.T, file string, args ...string) (r *rig.Rig, creation client.WorkflowRun) {
	t.Helper()
	server := devserver.Test(t, "../bin/tools/temporal", append(devserver.Keywords(api.AttrCluster, api.AttrPhase, api.AttrCloud, api.AttrKind), args...)...)
	r = rig.New(t, "--poll", "100ms", "--backoff", "100ms", "--sweep", "off")
	r.World.SetSpeed(100)
	r.On("WaitGates", nothing) // elections take their time
	r.Options.HostPort, r.Options.Logger = server.Address, noLog
	var err error
	r.Client, err = client.Dial(r.Options)
	r.Must(err)
	t.Cleanup(r.Client.Close)
	w := r.NewWorker(t.Context(), r.Client)
	r.Must(w.Start())
	t.Cleanup(w.Stop)
	creation = r.Provision(file)
	r.Must(r.Wait(creation, nil))
	return r, creation
}

// hasReady waits until the group has n machines, which are all ready.
func (g *group) hasReady(n int) (s api.GroupStatus) {
	g.T.Helper()
	for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		s = api.GroupStatus{}
		if v, err := g.Client.QueryWorkflow(g.T.Context(), g.id, "", api.QueryGroup); err == nil && v.Get(&s) == nil && !s.Adopting && len(s.Members) == n &&
			!slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady }) {
			return s
		}
	}
	g.T.Fatalf("it never had %d ready machines: %+v", n, s)
	return s
}

// The server suggests a new run every few events, and signals race with each. The groups must get ready, apply every request, and end.
func TestGroupsSurviveContinueAsNew(t *testing.T) {
	r, _ := onRealServer(t, rig.Spec(1, "min: 0, max: 1, count: 1"), "--dynamic-config-value", "limit.historyCount.suggestContinueAsNew=25")
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 40 {
				if err := r.Client.SignalWorkflow(t.Context(), rig.Workers, "", api.SignalIncreaseSize, api.ScaleRequest{Delta: 1}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if g := groupOf(r, rig.Workers); g.status().Target != 161 || len(g.runs()) < 3 {
		t.Errorf("the target is %d after %d runs", g.status().Target, len(g.runs()))
	}
	var out api.DeleteResult
	r.Must(r.Wait(startDeletion(r), &out))
	if wantNothingLeft(r); len(r.Events(world.Created)) != 2 {
		t.Errorf("created %v: %+v", r.Events(world.Created), out)
	}
}

// reset returns the error with which the run ends that a reset to a workflow task makes, and checks that it can be replayed.
func reset(r *rig.Rig, id, run string, task int, cancel bool) error {
	r.T.Helper()
	tasks := slices.DeleteFunc(history(r, id, run), func(e *historypb.HistoryEvent) bool { return e.GetWorkflowTaskCompletedEventAttributes() == nil })
	out, err := r.Client.ResetWorkflowExecution(r.T.Context(), &workflowservice.ResetWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: run},
		WorkflowTaskFinishEventId: tasks[(task+len(tasks))%len(tasks)].GetEventId(), RequestId: uuid.NewString(), Reason: "test",
	})
	r.Must(err)
	if run = out.GetRunId(); cancel {
		_ = r.Client.CancelWorkflow(r.T.Context(), id, run) // it may have ended
	}
	err = r.Client.GetWorkflow(r.T.Context(), id, run).GetWithOptions(r.T.Context(), nil, client.WorkflowRunGetOptions{DisableFollowingRuns: true})
	replayer := worker.NewWorkflowReplayer()
	workflows.Register(replayOnly{WorkflowRegistry: replayer}, runbook.Activities{})
	r.Must(replayer.ReplayWorkflowHistoryWithOptions(noLog, &historypb.History{Events: history(r, id, run)},
		worker.ReplayWorkflowHistoryOptions{OriginalExecution: workflow.Execution{ID: id, RunID: run}}))
	return err
}

type replayOnly struct {
	worker.WorkflowRegistry
	worker.ActivityRegistry
}

func (replayOnly) RegisterActivity(any) {}

func TestResetsOfOldRuns(t *testing.T) {
	r, creation := onRealServer(t, smallCluster)
	g, first := groupOf(r, rig.Workers), r.Client.GetWorkflow(t.Context(), rig.Workers, "").GetRunID()
	for _, n := range []int{3, 1} {
		g.send(api.SignalSetTarget, api.ScaleRequest{Target: &n})
		g.hasReady(n)
	}
	account := func() string { return fmt.Sprint(r.World.Events(), r.World.Resources(), r.Record().Phase) }
	ready := account()

	// A creation, with a cancellation that would roll it back.
	for _, task := range []int{0, 1, 5, -1} {
		wantError(r, reset(r, rig.Lock, creation.GetRunID(), task, true), fault.Conflict, "comes from a reset")
	}

	// The group takes the record's bounds and the cloud's machine, not the first target and the later requests.
	r.ChangeRecord(func(rec *cluster.Record) { rec.Spec.NodeGroups[0].Max = 9 })
	if err := reset(r, g.id, first, 0, false); !workflow.IsContinueAsNewError(err) {
		t.Fatalf("the reset run ended with %v", err)
	}
	if s := g.hasReady(1); s.Max != 9 || len(s.Requests) != 1 || !strings.Contains(s.Requests[0].Message, "was reset") {
		t.Errorf("max %d, requests %+v", s.Max, s.Requests)
	}
	if now := account(); now != ready {
		t.Errorf("the account was\n%s\nand is\n%s", ready, now)
	}
}
