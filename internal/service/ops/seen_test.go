package ops

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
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

// noEvents is the history of a run that no worker has begun.
type noEvents struct{ client.HistoryEventIterator }

func (noEvents) HasNext() bool { return false }

func (*latestRun) GetWorkflowHistory(context.Context, string, string, bool, enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	return noEvents{}
}

func (l *latestRun) CancelWorkflow(_ context.Context, _, runID string) error {
	l.canceled = append(l.canceled, runID)
	return nil
}

func TestRequestsAreOnlyForWhatWasSeen(t *testing.T) {
	temporal := &latestRun{runID: "second"}
	via := New(runs.Opened{Client: temporal, Records: opstest.DemoStore(t)}).As(Caller{Name: "eve"})
	for _, seen := range []report.Seen{{RunID: "first"}, {UID: "u1"}, {UID: "u1", RunID: "second"}} {
		r := ClusterRequest{Cluster: "demo", Request: Request{Seen: seen}}
		_, cancel := Cancel.Call(t.Context(), via, r)
		_, pause := Pause.Call(t.Context(), via, r)
		_, resume := Resume.Call(t.Context(), via, ResumeRequest{ClusterRequest: r})
		_, approve := Approve.Call(t.Context(), via, NodeRequest{ClusterRequest: r})
		_, remove := Delete.Call(t.Context(), via, DeleteRequest{ClusterRequest: r})
		for i, err := range []error{cancel, pause, resume, approve, remove} {
			if !fault.Is(err, fault.Conflict) {
				t.Errorf("request %d for %+v: %v", i, seen, err)
			}
		}
	}
	_, err := Cancel.Call(t.Context(), via, ClusterRequest{Cluster: "demo", Request: Request{Seen: report.Seen{UID: "u2", RunID: "second"}}})
	if err != nil || !slices.Equal(temporal.canceled, []string{"second"}) {
		t.Errorf("canceled %q: %v", temporal.canceled, err)
	}
}

func TestRecordsAreReadWithoutTemporal(t *testing.T) {
	via := New(runs.Opened{Records: opstest.DemoStore(t)}).As(Caller{})
	s, err := GetStatus.Call(t.Context(), via, ClusterQuery{Cluster: "demo"})
	want := []report.Action{{Kind: report.ActionResume, Cluster: "demo", Seen: report.Seen{UID: "u2", Pause: &report.SeenPause{Since: opstest.T0.UTC()}}}}
	if err != nil || s.Health != report.StateUnknown || !s.WaitsForPerson || !reflect.DeepEqual(s.Problems[0].Actions, want) {
		t.Errorf("%+v, %v", s, err)
	}
	for team, n := range map[string]int{"shop": 1, "bank": 0} {
		l, err := ListClusters.Call(t.Context(), via, ListQuery{Within: &Scope{Labels: []map[string]string{{"team": team}}}})
		if err != nil || len(l.Clusters) != n || len(l.Notices) != n { // that of Temporal
			t.Errorf("team %s: %+v, %v", team, l, err)
		}
		for _, row := range l.Clusters {
			if !reflect.DeepEqual(row.Problems, s.Problems) || !strings.Contains(row.Problem, "the store has no mirror") {
				t.Errorf("the list has the problems %+v, and the status %+v", row.Problems, s.Problems)
			}
		}
	}
}

func TestFailuresSurviveJSON(t *testing.T) {
	for _, err := range []error{
		errNoNode, changedMeanwhile("demo", "it is gone"),
		report.Unanswered{RequestID: "r1"},
		report.InterruptedError{},
		errors.New("plain"),
		report.FailRun(fault.Invalid, "see: %s", remedy.Doctor()), &report.RunError{Canceled: true, Message: "stopped"}, serviceerror.NewUnavailable("gone"),
	} {
		var got report.Failure
		body, jsonErr := json.Marshal(report.FailureOf(err))
		if jsonErr != nil || json.Unmarshal(body, &got) != nil || !reflect.DeepEqual(report.FailureOf(&got), report.FailureOf(err)) {
			t.Errorf("%v has become %+v", err, report.FailureOf(&got))
		}
	}
}

func TestResumesEndOnlyThePauseThatWasSeen(t *testing.T) {
	st := opstest.DemoStore(t)
	for _, seen := range []report.SeenPause{{}, {Since: opstest.T0.Add(-1)}} {
		if ended, err := endRecordedPause(t.Context(), st, "demo", &seen); ended || !fault.Is(err, fault.Conflict) {
			t.Errorf("a resume for %+v: %v, %v", seen, ended, err)
		}
	}
	if ended, err := endRecordedPause(t.Context(), st, "demo", &report.SeenPause{Since: opstest.T0}); !ended || err != nil {
		t.Errorf("the pause that was seen stays: %v", err)
	}
	shown := gitops.Halt{Since: opstest.T0}
	r := FleetRequest{Action: gitops.FleetResume, Request: Request{Seen: sourceview.HaltProblem("fleet", gitops.Fleet{Halt: shown}).Actions[0].Seen}}
	for i, v := range []sourceview.FleetView{
		{Halt: shown},
		{Halt: gitops.Halt{Since: opstest.T0.Add(1)}},
		{Halt: gitops.Halt{Since: opstest.T0, By: "bob"}},
		{Halt: shown, Requests: []gitops.FleetRequest{{Action: gitops.FleetPause}}},
	} {
		if _, err := orderOf(v, r, "eve"); fault.Is(err, fault.Conflict) != (i > 0) {
			t.Errorf("halt %d: %v", i, err)
		}
	}
}

func TestCancelOfNodeWorkSparesALaterOperation(t *testing.T) {
	ended := &runs.Lifecycle{RunID: "a"}
	seen := runs.ForCluster([]report.Problem{{Actions: report.Actions(report.ActionCancel)}}, cluster.Ref{Name: "demo"}, ended)[0].Actions[0].Seen
	if err := checkSeenRun(seen, "demo", ended); err != nil {
		t.Errorf("while nothing runs: %v", err)
	}
	if err := checkSeenRun(seen, "demo", &runs.Lifecycle{RunID: "b", Running: true}); !fault.Is(err, fault.Conflict) {
		t.Errorf("after an operation has begun: %v, want a conflict", err)
	}
}
