package snapshot

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/workflows/api"
)

// oneWorkflow describes the runs of a workflow. The target in each memo is the length of its history.
type oneWorkflow struct {
	client.Client
	converter.DataConverter
	current string
	length  int64
	// former is the status of other runs; Temporal has lost them if it is zero.
	former  enumspb.WorkflowExecutionStatus
	asked   []string
	decoded int
	// fields are those of the memo; none means only the state.
	fields []string
}

func (w *oneWorkflow) DescribeWorkflowExecution(_ context.Context, _, run string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	w.asked = append(w.asked, run)
	memo, err := w.ToPayload(api.GroupMemo{Target: int(w.length)})
	info := &workflowpb.WorkflowExecutionInfo{
		Execution: &commonpb.WorkflowExecution{RunId: w.current}, HistoryLength: w.length, Status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING,
		Memo: &commonpb.Memo{Fields: map[string]*commonpb.Payload{api.MemoState: memo}},
	}
	if len(w.fields) > 0 {
		clear(info.Memo.Fields)
	}
	for _, name := range w.fields {
		info.Memo.Fields[name] = memo
	}
	if run != "" && run != w.current {
		if info.Execution.RunId, info.Status = run, w.former; w.former == 0 {
			return nil, serviceerror.NewNotFound("no such run")
		}
	}
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: info}, err
}

func (w *oneWorkflow) FromPayload(p *commonpb.Payload, into any) error {
	w.decoded++
	return w.DataConverter.FromPayload(p, into)
}

func TestEachDescriptionIsOfTheCurrentRun(t *testing.T) { synctest.Test(t, describeRuns) }

func describeRuns(t *testing.T) {
	t.Helper()
	w := &oneWorkflow{DataConverter: converter.GetDefaultDataConverter()}
	back := &temporal{client: w, converter: w}
	for _, step := range []struct {
		name, run string
		length    int64
		former    enumspb.WorkflowExecutionStatus
		asked     []string
		decoded   int
	}{
		{"the first", "a", 5, 0, []string{""}, 1},
		{"no change", "a", 5, 0, []string{"a"}, 0},
		{"an event", "a", 6, 0, []string{"a"}, 1},
		{"a new run of the same length", "b", 6, enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW, []string{"a", ""}, 1},
		{"a reset", "c", 4, enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED, []string{"b", ""}, 1},
		{"another database", "d", 3, 0, []string{"c", ""}, 1},
	} {
		w.current, w.length, w.former, w.asked, w.decoded = step.run, step.length, step.former, nil, 0
		d, err := back.describe(t.Context(), "id")
		if err != nil || d.closed || d.runID != step.run || d.memo.Target != int(step.length) || w.decoded != step.decoded {
			t.Errorf("%s: %+v, %v; %d memos decoded", step.name, d, err, w.decoded)
		}
		if diff := cmp.Diff(step.asked, w.asked); diff != "" {
			t.Errorf("%s: runs asked for (-want +got):\n%s", step.name, diff)
		}
	}
	w.current, w.former = "e", enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	time.Sleep(trustRun)
	if d, err := back.describe(t.Context(), "id"); err != nil || d.runID != "e" {
		t.Errorf("after a failover: %+v, %v", d, err)
	}
}

func TestKnownGroupsAreNotListed(t *testing.T) {
	s := &stub{}
	known := []string{"cluster/demo/group/a", `cluster/it's/group/\`}
	for i := range mostExcluded {
		known = append(known, fmt.Sprint("cluster/demo/group/g", i))
	}
	_, err := (&temporal{client: s}).groups(t.Context(), "demo", known)
	if err != nil || !strings.Contains(s.query, " AND WorkflowId NOT IN ('cluster/demo/group/a', 'cluster/demo/group/g0', ") ||
		strings.Count(s.query, "/group/") != mostExcluded {
		t.Errorf("%v: %s", err, s.query)
	}
	s.invalid = []string{"WorkflowId"}
	if ids, err := (&temporal{client: s}).groups(t.Context(), "demo", known); err != nil || len(ids) == 0 || !strings.HasSuffix(s.query, "= 'demo'") {
		t.Errorf("a server that refuses it: %v, %v: %s", ids, err, s.query)
	}
}

// The input of a group that a worker has started again does not have its size.
func TestHealedGroupIsLeftOutUntilItKnowsItsSize(t *testing.T) {
	for leftOut, fields := range map[bool][]string{true: {api.MemoHealed}, false: {api.MemoHealed, api.MemoState}} {
		w := &oneWorkflow{DataConverter: converter.GetDefaultDataConverter(), current: "a", length: 5, fields: fields}
		if d, err := (&temporal{client: w, converter: w}).describe(t.Context(), "id"); err != nil || d.closed != leftOut {
			t.Errorf("with %v: %+v, %v", fields, d, err)
		}
	}
}
