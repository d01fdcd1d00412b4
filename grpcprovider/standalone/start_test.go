package standalone

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	updatepb "go.temporal.io/api/update/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// server has the calls to Temporal that Start needs.
type server struct {
	t    *testing.T
	runs map[string]*run // by workflow id
	err  error           // of every call
	// race is how many starts fail because another program was faster.
	race    int
	started []client.StartWorkflowOptions
	// signals are those that arrived. signalErr is the error of the next one. With ended, its run has
	// just ended.
	signals   []api.ConfigureRequest
	signalErr error
	ended     bool
}

type run struct {
	kind    string
	running bool
	paused  bool // by Temporal's own command
	input   *commonpb.Payloads
	in      api.GroupInput
	memo    map[string]*commonpb.Payload
	more    []*historypb.HistoryEvent
}

func (s *server) begin(id string, running bool, in api.GroupInput) *run {
	s.t.Helper()
	s.runs[id] = &run{kind: api.TypeScaleNodeGroup, running: running, input: payloads(s.t, in), in: in}
	return s.runs[id]
}

type handle struct{ client.WorkflowRun }

func (handle) GetRunID() string { return "new" }

func (s *server) ExecuteWorkflow(_ context.Context, o client.StartWorkflowOptions, kind any, args ...any) (client.WorkflowRun, error) {
	if s.err != nil {
		return nil, s.err
	}
	own, _ := args[0].(api.OwnMessage)
	in, ok := own.Message.(api.GroupInput)
	if kind != api.TypeScaleNodeGroup || !ok || len(args) != 1 {
		s.t.Fatalf("started %v with %v", kind, args)
	}
	if s.race > 0 {
		s.race--
		s.begin(o.ID, true, in)
	}
	if r := s.runs[o.ID]; r != nil && r.running {
		return nil, serviceerror.NewWorkflowExecutionAlreadyStarted("", "", "old")
	}
	s.started = append(s.started, o)
	s.begin(o.ID, true, in)
	return handle{}, nil
}

func (s *server) DescribeWorkflowExecution(_ context.Context, id, _ string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	r := s.runs[id]
	switch {
	case s.err != nil:
		return nil, s.err
	case r == nil:
		return nil, serviceerror.NewNotFound("")
	}
	status := enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED
	if r.running {
		status = enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	}
	if r.paused {
		status = enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED
	}
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{
		Execution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: "old"}, Status: status, Memo: &commonpb.Memo{Fields: r.memo},
	}}, nil
}

func (s *server) GetWorkflowHistory(_ context.Context, id, _ string, _ bool, _ enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	r := s.runs[id]
	first := &historypb.HistoryEvent{Attributes: &historypb.HistoryEvent_WorkflowExecutionStartedEventAttributes{
		WorkflowExecutionStartedEventAttributes: &historypb.WorkflowExecutionStartedEventAttributes{
			WorkflowType: &commonpb.WorkflowType{Name: r.kind}, Input: r.input,
		},
	}}
	return &events{left: append([]*historypb.HistoryEvent{first}, r.more...)}
}

type events struct{ left []*historypb.HistoryEvent }

func (e *events) HasNext() bool { return len(e.left) > 0 }

func (e *events) Next() (*historypb.HistoryEvent, error) {
	next := e.left[0]
	e.left = e.left[1:]
	return next, nil
}

func (s *server) SignalWorkflow(_ context.Context, id, runID, name string, arg any) error {
	own, _ := arg.(api.OwnMessage)
	req, ok := own.Message.(api.ConfigureRequest)
	if runID != "" || name != api.SignalConfigure || !ok || req.RequestID == "" {
		s.t.Fatalf("signal %s with %v to run %q", name, arg, runID)
	}
	r := s.runs[id]
	if s.ended {
		s.ended, r.running = false, false
	}
	if err := s.signalErr; err != nil {
		s.signalErr = nil
		return err
	}
	if !r.running {
		return serviceerror.NewNotFound("workflow execution already completed")
	}
	s.signals = append(s.signals, req)
	r.more = append(r.more, signalled(s.t, name, req))
	return nil
}

func (s *server) TerminateWorkflow(_ context.Context, id, runID, _ string, _ ...any) error {
	if !s.runs[id].running || runID != "old" {
		return serviceerror.NewNotFound("workflow execution already completed")
	}
	s.runs[id].running = false
	return nil
}

func payloads(t *testing.T, arg any) *commonpb.Payloads {
	t.Helper()
	p, err := converter.GetDefaultDataConverter().ToPayloads(arg)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func signalled(t *testing.T, name string, arg any) *historypb.HistoryEvent {
	t.Helper()
	return &historypb.HistoryEvent{Attributes: &historypb.HistoryEvent_WorkflowExecutionSignaledEventAttributes{
		WorkflowExecutionSignaledEventAttributes: &historypb.WorkflowExecutionSignaledEventAttributes{SignalName: name, Input: payloads(t, arg)},
	}}
}

func updated(t *testing.T, name string, arg any) *historypb.HistoryEvent {
	t.Helper()
	return &historypb.HistoryEvent{Attributes: &historypb.HistoryEvent_WorkflowExecutionUpdateAcceptedEventAttributes{
		WorkflowExecutionUpdateAcceptedEventAttributes: &historypb.WorkflowExecutionUpdateAcceptedEventAttributes{
			AcceptedRequest: &updatepb.Request{Input: &updatepb.Input{Name: name, Args: payloads(t, arg)}},
		},
	}}
}

func newServer(t *testing.T) *server { return &server{t: t, runs: map[string]*run{}} }

const workerID = "cluster/shop/group/worker"

func TestStart(t *testing.T) {
	s, setup := newServer(t), load(t, "testdata/groups.yaml")
	var log bytes.Buffer
	o := StartOptions{TaskQueue: "mine", Log: slog.New(slog.NewJSONHandler(&log, nil))}
	setup.Notes = []string{"a note"}
	if err := Start(t.Context(), s, setup, o); err != nil {
		t.Fatal(err)
	}
	var ids []string
	for i, x := range s.started {
		ids = append(ids, x.ID)
		if x.TaskQueue != "mine" || x.WorkflowIDConflictPolicy != enumspb.WORKFLOW_ID_CONFLICT_POLICY_FAIL || !x.WorkflowExecutionErrorWhenAlreadyStarted {
			t.Errorf("options: %+v", x)
		}
		kind, _ := x.TypedSearchAttributes.GetKeyword(api.AttrKind)
		name, _ := x.TypedSearchAttributes.GetKeyword(api.AttrCluster)
		if kind != "group" || name != "shop" {
			t.Errorf("search attributes %q %q", kind, name)
		}
		if diff := cmp.Diff(setup.Groups[i], s.runs[x.ID].in); diff != "" {
			t.Error(diff)
		}
	}
	if diff := cmp.Diff([]string{workerID, "cluster/shop/group/batch"}, ids); diff != "" {
		t.Error(diff)
	}
	for _, want := range []string{"a note", `"group":"shop/worker"`, `"group":"shop/batch"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &log)
		}
	}
	if err := Start(t.Context(), s, setup, o); err != nil || len(s.started) != 2 || len(s.signals) != 0 {
		t.Errorf("again: %v, %d starts, told %v", err, len(s.started), s.signals)
	}
}

// A worker may have ended the older run before.
func TestStartReplacesAnOlderRunWithoutAddingMachines(t *testing.T) {
	for _, tt := range []struct{ running, paused bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		s, setup := newServer(t), load(t, "testdata/groups.yaml")
		setup.Groups = setup.Groups[:1]
		was := setup.Groups[0]
		was.Cluster.UID = "of-the-machines"
		old := s.begin(workerID, tt.running, was)
		if tt.paused {
			old.memo = map[string]*commonpb.Payload{api.MemoState: payloads(t, api.GroupMemo{Paused: true}).GetPayloads()[0]}
		}
		old.more = []*historypb.HistoryEvent{{Attributes: &historypb.HistoryEvent_WorkflowTaskCompletedEventAttributes{
			WorkflowTaskCompletedEventAttributes: &historypb.WorkflowTaskCompletedEventAttributes{Identity: "ichor-worker@host/1"},
		}}}
		elsewhere := setup
		elsewhere.Groups = []api.GroupInput{setup.Groups[0]}
		elsewhere.Groups[0].Cloud.Credentials = "env:OTHER_TOKEN"
		if err := Start(t.Context(), s, elsewhere, StartOptions{}); !fault.Is(err, fault.Conflict) || len(s.started) != 0 {
			t.Fatalf("%+v: with other credentials: %v, started %+v", tt, err, s.started)
		}
		for range 2 {
			if err := Start(t.Context(), s, setup, StartOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if in := s.runs[workerID].in; len(s.started) != 1 || s.started[0].Memo[api.MemoHealed] != true || in.Target != 0 || in.Cluster != was.Cluster {
			t.Fatalf("%+v: started %+v with %+v", tt, s.started, in)
		}
		if _, paused := s.started[0].Memo[api.MemoWasPaused]; paused != tt.paused {
			t.Errorf("%+v: the memo is %v", tt, s.started[0].Memo)
		}
	}
}

func TestStartAfterATerminationFindsTheMachines(t *testing.T) {
	s, setup := newServer(t), load(t, "testdata/groups.yaml")
	s.begin(workerID, false, setup.Groups[0])
	if err := Start(t.Context(), s, setup, StartOptions{}); err != nil {
		t.Fatal(err)
	}
	if !s.runs[workerID].in.Resumed || s.runs["cluster/shop/group/batch"].in.Resumed {
		t.Error("only a group that ran before has creates that may be under way")
	}
}

func TestTwoStartsAtOnceStartOneWorkflow(t *testing.T) {
	s, setup := newServer(t), load(t, "testdata/groups.yaml")
	setup.Groups = setup.Groups[:1]
	s.race = 1
	if err := Start(t.Context(), s, setup, StartOptions{}); err != nil || len(s.started) != 0 {
		t.Errorf("%v, %d starts", err, len(s.started))
	}
}

func TestErrorsOfTemporal(t *testing.T) {
	for _, tc := range []struct {
		err  error
		kind fault.Kind
	}{
		{serviceerror.NewUnavailable("down"), fault.Unavailable},
		{context.DeadlineExceeded, fault.Unavailable},
		{serviceerror.NewNamespaceNotFound("x"), fault.Unavailable},
		{serviceerror.NewPermissionDenied("no", ""), fault.Unauthorized},
		{serviceerror.NewInvalidArgument("too long"), fault.Invalid},
	} {
		s := newServer(t)
		s.err = tc.err
		err := Start(t.Context(), s, load(t, "testdata/groups.yaml"), StartOptions{})
		if fault.KindOf(err) != tc.kind || !errors.Is(err, tc.err) {
			t.Errorf("%v: %v", tc.err, err)
		}
	}
	s := newServer(t)
	setup := load(t, "testdata/groups.yaml")
	s.begin(workerID, true, setup.Groups[0])
	setup.Groups[0].Max++
	s.signalErr = serviceerror.NewUnavailable("down")
	if err := Start(t.Context(), s, setup, StartOptions{}); !fault.Is(err, fault.Unavailable) || len(s.signals) != 0 {
		t.Errorf("%v, told %v", err, s.signals)
	}
	s.err = serviceerror.NewInvalidArgument("Namespace default has no mapping defined for search attribute IchorKind")
	o := StartOptions{TaskQueue: "q"}
	if _, err := o.start(t.Context(), s, workerID, api.GroupInput{}, nil); !fault.Is(err, fault.Unavailable) {
		t.Error(err)
	}
}

// A workflow that is paused in Temporal has not ended, so no second one is started.
func TestStartLeavesAPausedWorkflowAlone(t *testing.T) {
	s, setup := newServer(t), load(t, "testdata/groups.yaml")
	s.begin(workerID, true, setup.Groups[0]).paused = true
	if err := Start(t.Context(), s, setup, StartOptions{}); err != nil {
		t.Fatal(err)
	}
	if len(s.started) != 1 || s.started[0].ID == workerID {
		t.Errorf("started %v", s.started)
	}
}
