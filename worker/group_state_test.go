package worker

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// stateServer has the workflow of one group.
type stateServer struct {
	client.Client
	status  enumspb.WorkflowExecutionStatus
	missing bool
	memo    bool // it has listed its machines
	silent  bool // it answers no query
	answer  api.GroupStatus
}

func (s *stateServer) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	if s.missing {
		return nil, serviceerror.NewNotFound("workflow not found")
	}
	info := &workflowpb.WorkflowExecutionInfo{Status: s.status}
	if s.memo {
		info.Memo = &commonpb.Memo{Fields: map[string]*commonpb.Payload{api.MemoState: {}}}
	}
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: info}, nil
}

func (s *stateServer) QueryWorkflow(context.Context, string, string, string, ...any) (converter.EncodedValue, error) {
	if s.silent {
		return nil, context.DeadlineExceeded
	}
	p, err := converter.GetDefaultDataConverter().ToPayloads(s.answer)
	return client.NewValue(p), err
}

func TestGroupState(t *testing.T) {
	ref := cluster.Ref{Name: "demo", UID: "u1"}
	member := func(name string, phase api.MemberPhase) api.GroupMember {
		return api.GroupMember{MemberStatus: api.MemberStatus{ID: name, Name: name, Phase: phase, CreatedWith: "flex-4-2"}}
	}
	runs := enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	status := func(change func(*api.GroupStatus)) api.GroupStatus {
		s := api.GroupStatus{GroupFacts: api.GroupFacts{Cluster: ref}, Members: []api.GroupMember{
			member("b", api.MemberReady), member("a", api.MemberFailed), member("c", api.MemberDeleting),
		}}
		change(&s)
		return s
	}
	members := []activities.GroupMember{
		{ID: "a", Name: "a", Phase: "failed", CreatedWith: "flex-4-2"}, {ID: "b", Name: "b", Phase: "ready", CreatedWith: "flex-4-2"},
	}
	leaving := []activities.GroupMember{{ID: "c", Name: "c", Phase: "deleting"}}
	for name, tc := range map[string]struct {
		server stateServer
		want   activities.GroupState
		kind   fault.Kind
	}{
		"no workflow":         {server: stateServer{missing: true}, kind: fault.NotFound},
		"terminated":          {server: stateServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED, memo: true}, kind: fault.NotFound},
		"before its machines": {server: stateServer{status: runs}, kind: fault.NotYet},
		"restarted": {
			server: stateServer{status: runs, memo: true, answer: status(func(s *api.GroupStatus) { s.Adopting = true })}, kind: fault.NotYet,
		},
		"runs": {
			server: stateServer{status: runs, memo: true, answer: status(func(*api.GroupStatus) {})},
			want:   activities.GroupState{Members: members, Leaving: leaving},
		},
		"paused and failing": {
			server: stateServer{status: runs, memo: true, answer: status(func(s *api.GroupStatus) {
				s.Paused, s.Failure = &api.PauseStatus{}, &api.Failure{Kind: fault.Quota, Message: "full"}
			})},
			want: activities.GroupState{Members: members, Leaving: leaving, Paused: "no reason given", Kind: fault.Quota, Failure: "full"},
		},
		"of an earlier cluster": {
			server: stateServer{status: runs, memo: true, answer: status(func(s *api.GroupStatus) { s.Cluster.UID = "u0" })},
			want:   activities.GroupState{Kind: fault.Conflict, Failure: "its workflow belongs to an earlier cluster of this name, uid u0"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := groups{&tc.server}.GroupState(t.Context(), ref, "worker")
			if diff := cmp.Diff(tc.want, got); diff != "" || fault.KindOf(err) != tc.kind {
				t.Errorf("%v (-want +got):\n%s", err, diff)
			}
		})
	}
}
