package ops

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// latestRun is a Temporal whose cluster has one running operation. It records cancellations.
type latestRun struct {
	client.Client
	runID    string
	canceled []string
}

func (l *latestRun) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{
		Execution: &commonpb.WorkflowExecution{RunId: l.runID}, Type: &commonpb.WorkflowType{Name: api.TypeRollingUpgrade},
		Status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, TaskQueue: api.TaskQueue,
	}}, nil
}

func (*latestRun) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	return nil, serviceerror.NewUnavailable("gone")
}

func (*latestRun) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	return &workflowservice.ListWorkflowExecutionsResponse{}, nil
}

func (l *latestRun) CancelWorkflow(_ context.Context, _, runID string) error {
	l.canceled = append(l.canceled, runID)
	return nil
}

// demoStore returns a store with the ready cluster demo of team shop, whose uid is u2.
func demoStore(t *testing.T) *store.Store {
	t.Helper()
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
	rec := cluster.Record{Schema: 1, Ref: cluster.Ref{Name: "demo", UID: "u2"}, Phase: cluster.PhaseReady, Labels: map[string]string{"team": "shop"}}
	rec.Pause = cluster.Pause{Since: t0, By: "eve"}
	_, rev, _ := st.Record(t.Context(), "demo") // there is none yet
	if _, err := st.PutRecord(t.Context(), rec, rev); err != nil {
		t.Fatal(err)
	}
	return st
}

func TestRequestsAreOnlyForWhatWasSeen(t *testing.T) {
	temporal := &latestRun{runID: "second"}
	via := New(Opened{Client: temporal, Records: demoStore(t)}).As(Caller{Name: "eve"})
	for _, seen := range []Seen{{RunID: "first"}, {UID: "u1"}, {UID: "u1", RunID: "second"}} {
		r := ClusterRequest{Cluster: "demo", Request: Request{Seen: seen}}
		_, cancel := via.Cancel(t.Context(), r)
		_, pause := via.Pause(t.Context(), r)
		_, resume := via.Resume(t.Context(), ResumeRequest{ClusterRequest: r})
		_, approve := via.Approve(t.Context(), NodeRequest{ClusterRequest: r})
		_, remove := via.Delete(t.Context(), DeleteRequest{ClusterRequest: r})
		for i, err := range []error{cancel, pause, resume, approve, remove} {
			if !fault.Is(err, fault.Conflict) {
				t.Errorf("request %d for %+v: %v", i, seen, err)
			}
		}
	}
	_, err := via.Cancel(t.Context(), ClusterRequest{Cluster: "demo", Request: Request{Seen: Seen{UID: "u2", RunID: "second"}}})
	if err != nil || !slices.Equal(temporal.canceled, []string{"second"}) {
		t.Errorf("canceled %q: %v", temporal.canceled, err)
	}
}

func TestRecordsAreReadWithoutTemporal(t *testing.T) {
	via := New(Opened{Records: demoStore(t)}).As(Caller{})
	s, err := via.Status(t.Context(), ClusterQuery{Cluster: "demo"})
	want := []Action{{Kind: ActionResume, Cluster: "demo", Seen: Seen{UID: "u2", Pause: &SeenPause{Since: t0.UTC()}}}}
	if err != nil || s.Health != StateUnknown || !s.WaitsForPerson || !reflect.DeepEqual(s.Problems[0].Actions, want) {
		t.Errorf("%+v, %v", s, err)
	}
	for team, n := range map[string]int{"shop": 1, "bank": 0} {
		l, err := via.List(t.Context(), ListQuery{Within: &Scope{Labels: []map[string]string{{"team": team}}}})
		if err != nil || len(l.Clusters) != n || len(l.TakeWarnings()) != n {
			t.Errorf("team %s: %+v, %v", team, l, err)
		}
	}
}

func TestFailuresSurviveJSON(t *testing.T) {
	for _, err := range []error{
		errNoNode, changedMeanwhile("demo", "it is gone"),
		unanswered{requestID: "r1"},
		InterruptedError{},
		errors.New("plain"),
		FailRun(fault.Invalid, "see: %s", remedy.Doctor()), &RunError{Canceled: true, Message: "stopped"}, serviceerror.NewUnavailable("gone"),
	} {
		var got Failure
		body, jsonErr := json.Marshal(FailureOf(err))
		if jsonErr != nil || json.Unmarshal(body, &got) != nil || !reflect.DeepEqual(FailureOf(&got), FailureOf(err)) {
			t.Errorf("%v has become %+v", err, FailureOf(&got))
		}
	}
}

func TestResumesEndOnlyThePauseThatWasSeen(t *testing.T) {
	st := demoStore(t)
	for _, seen := range []SeenPause{{}, {Since: t0.Add(-1)}} {
		if ended, err := endRecordedPause(t.Context(), st, "demo", &seen); ended || !fault.Is(err, fault.Conflict) {
			t.Errorf("a resume for %+v: %v, %v", seen, ended, err)
		}
	}
	if ended, err := endRecordedPause(t.Context(), st, "demo", &SeenPause{Since: t0}); !ended || err != nil {
		t.Errorf("the pause that was seen stays: %v", err)
	}
	shown := gitops.Halt{Since: t0}
	r := FleetRequest{Action: gitops.FleetResume, Request: Request{Seen: haltProblem("fleet", gitops.Fleet{Halt: shown}).Actions[0].Seen}}
	for i, v := range []FleetView{
		{Halt: shown},
		{Halt: gitops.Halt{Since: t0.Add(1)}},
		{Halt: gitops.Halt{Since: t0, By: "bob"}},
		{Halt: shown, Requests: []gitops.FleetRequest{{Action: gitops.FleetPause}}},
	} {
		if _, err := orderOf(v, r, "eve"); fault.Is(err, fault.Conflict) != (i > 0) {
			t.Errorf("halt %d: %v", i, err)
		}
	}
}

func TestCancelOfNodeWorkSparesALaterOperation(t *testing.T) {
	ended := &Lifecycle{RunID: "a"}
	seen := forCluster([]Problem{{Actions: actions(ActionCancel)}}, cluster.Ref{Name: "demo"}, ended)[0].Actions[0].Seen
	if err := checkSeenRun(seen, "demo", ended); err != nil {
		t.Errorf("while nothing runs: %v", err)
	}
	if err := checkSeenRun(seen, "demo", &Lifecycle{RunID: "b", Running: true}); !fault.Is(err, fault.Conflict) {
		t.Errorf("after an operation has begun: %v, want a conflict", err)
	}
}
