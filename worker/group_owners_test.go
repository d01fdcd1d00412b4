package worker

import (
	"context"
	"slices"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
)

// changingGroup is a group with a run and a memo, which counts its queries.
type changingGroup struct {
	groupServer
	run, memo string
	queries   int
}

func (g *changingGroup) DescribeWorkflowExecution(_ context.Context, id, _ string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{
		Status: g.status, Execution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: g.run},
		Memo: &commonpb.Memo{Fields: map[string]*commonpb.Payload{api.MemoState: {Data: []byte(g.memo)}}},
	}}, nil
}

func (g *changingGroup) QueryWorkflow(context.Context, string, string, string, ...any) (converter.EncodedValue, error) {
	g.queries++
	return groupAnswer{members: g.claims}, nil
}

func TestOwnersAskOnlyAfterAChange(t *testing.T) {
	member := func(id string, surge bool) api.GroupMember {
		return api.GroupMember{MemberStatus: api.MemberStatus{ID: id, Phase: api.MemberReady, Surge: surge}}
	}
	g := &changingGroup{groupServer: groupServer{status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, claims: []api.GroupMember{member("a", false)}}}
	o, listed := &owners{groups: groups{g}}, []cloud.Machine{{Ref: cloud.MachineRef{ID: "a"}}}
	for _, step := range []struct {
		name    string
		change  func()
		queries int
		want    []string
	}{
		{"the first sweep", func() {}, 1, []string{"a"}},
		{"no change", func() {}, 0, []string{"a"}},
		{"a new run", func() { g.run = "next" }, 1, []string{"a"}},
		{"a member that the memo lacks", func() {
			g.claims, listed = append(g.claims, member("b", true)), append(listed, cloud.Machine{Ref: cloud.MachineRef{ID: "b"}})
		}, 1, []string{"a", "b"}},
		{"that member is given up", func() { g.claims = g.claims[:1] }, 1, []string{"a"}},
		{"its machine stays", func() {}, 1, []string{"a"}},
		{"its machine is deleted", func() { listed = listed[:1] }, 0, []string{"a"}},
		{"a ready member leaves", func() { g.claims, g.memo = nil, "empty" }, 1, nil},
	} {
		step.change()
		g.queries = 0
		if got, err := o.Claims(t.Context(), []string{"g"}, listed); err != nil || !slices.Equal(got, step.want) || g.queries != step.queries {
			t.Errorf("%s: %v after %d queries (%v)", step.name, got, g.queries, err)
		}
	}
	g.status = enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED
	if got, err := o.Claims(t.Context(), []string{"g"}, nil); err == nil {
		t.Errorf("a terminated group claims %v", got)
	}
}
