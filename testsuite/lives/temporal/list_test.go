package temporal_test

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	api "go.temporal.io/api/workflowservice/v1"
)

// list returns the runs of this case that a query selects, and their names.
func (s *stage) list(query string, pageSize int32) (runs []*workflowpb.WorkflowExecutionInfo, names []string) {
	s.Helper()
	for in, more := (&api.ListWorkflowExecutionsRequest{Query: query, PageSize: pageSize}), true; more; more = len(in.NextPageToken) > 0 {
		page, err := s.ListWorkflow(s.ctx, in)
		require.NoError(s, err)
		for _, e := range page.GetExecutions() {
			if name, own := strings.CutPrefix(e.GetExecution().GetWorkflowId(), s.id("")); own {
				runs, names = append(runs, e), append(names, name)
			}
		}
		in.NextPageToken = page.GetNextPageToken()
	}
	return runs, names
}

func lists(s *stage) {
	s.start("a/1", counter, 0)
	s.start("c", obey)
	require.NoError(s, s.start("a/2", call, job{}).Get(s.ctx, nil))
	time.Sleep(s.unit / 100)
	s.terminate("c")
	s.start("b", counter, 7)
	own := "TaskQueue = '" + s.queue + "' AND "
	s.until("the list is up to date", func() bool {
		_, names := s.list(own+"(IchorKind = 'counter' OR ExecutionStatus != 'Running')", 0)
		return len(names) == 4
	})
	closed := s.describe("a/2").GetWorkflowExecutionInfo().GetCloseTime().AsTime()
	after := func(d time.Duration) string { return "CloseTime > '" + closed.Add(d).Format(time.RFC3339Nano) + "'" }
	for query, want := range map[string][]string{
		"TaskQueue != 'x'":                   {"b", "a/1", "c", "a/2"},
		"IchorKind = 'counter'":              {"b", "a/1"},
		"IchorKind != 'other'":               {"b", "a/1"},
		"WorkflowType IN ('obey', 'call')":   {"c", "a/2"},
		"ExecutionStatus = 'ContinuedAsNew'": nil,
		after(-time.Millisecond):             {"b", "a/1", "c", "a/2"},
		after(s.unit / 200):                  {"b", "a/1", "c"},
		`WorkflowId STARTS_WITH "` + s.id("a/") + `" AND ExecutionStatus NOT IN ('Completed', 'Failed')`: {"a/1"},
		"(WorkflowId = '" + s.id("b") + "' OR WorkflowType = 'call' AND " + after(-time.Hour) + ")":      {"b", "a/2"},
	} {
		_, names := s.list(own+query, 2)
		require.Equal(s, want, names, query)
	}

	runs, names := s.list("", 0)
	require.Equal(s, []string{"b", "a/1", "c", "a/2"}, names)
	b := runs[0]
	require.Equal(s, []any{"counter", s.queue, running, "7", `"counter"`}, []any{
		b.GetType().GetName(), b.GetTaskQueue(), b.GetStatus(),
		string(b.GetMemo().GetFields()["began"].GetData()), string(b.GetSearchAttributes().GetIndexedFields()[kind.GetName()].GetData()),
	})
	require.Empty(s, b.GetFirstRunId(), "only a description has it")
	require.Zero(s, b.GetHistoryLength(), "only a closed run has it")

	for _, query := range []string{"CloseTime > 'yesterday'", "ExecutionStatus = 'Cancelled'"} {
		_, err := s.ListWorkflow(s.ctx, &api.ListWorkflowExecutionsRequest{Query: query})
		fails[*serviceerror.InvalidArgument](s, err)
	}
}
