package temporal_test

import (
	"errors"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

var kind = sdk.NewSearchAttributeKeyKeyword("IchorKind")

// counter counts signals and updates, and continues as new after each signal and each day.
func counter(ctx workflow.Context, n int) error {
	workflow.GetVersion(ctx, "change", workflow.DefaultVersion, 1)
	signals := workflow.GetSignalChannel(ctx, "one")
	err := errors.Join(
		workflow.UpsertMemo(ctx, map[string]any{"began": n}),
		workflow.UpsertTypedSearchAttributes(ctx, kind.ValueSet("counter")),
		workflow.SetQueryHandler(ctx, "count", func() (int, error) { return n + signals.Len(), nil }),
		workflow.SetUpdateHandlerWithOptions(ctx, "add", func(ctx workflow.Context, more int, takes time.Duration) (int, error) {
			n += more
			return n, workflow.Sleep(ctx, takes)
		}, workflow.UpdateHandlerOptions{Validator: func(more int, _ time.Duration) error {
			if more < 0 {
				return sdk.NewApplicationError("negative", "Refused")
			}
			return nil
		}}))
	if _, ended := workflow.AwaitWithTimeout(ctx, 24*time.Hour, func() bool { return signals.Len() > 0 }); ended != nil || err != nil {
		return errors.Join(ended, err)
	}
	return workflow.NewContinueAsNewError(ctx, counter, n+signals.Len())
}

func (s *stage) count(name string) (n int) {
	s.Helper()
	v, err := s.QueryWorkflow(s.ctx, s.id(name), "", "count")
	require.NoError(s, err)
	require.NoError(s, v.Get(&n))
	return n
}

// begins waits for the run of a counter that begins with a number.
func (s *stage) begins(name, number string) {
	s.Helper()
	s.until(name+" begins with "+number, func() bool {
		return string(s.describe(name).GetWorkflowExecutionInfo().GetMemo().GetFields()["began"].GetData()) == number
	})
}

// send returns when a counter has accepted or rejected an update.
func (s *stage) send(id, updateID string, n int, takes time.Duration) (client.WorkflowUpdateHandle, error) {
	return s.UpdateWorkflow(s.ctx, client.UpdateWorkflowOptions{
		WorkflowID: id, UpdateID: updateID, UpdateName: "add", Args: []any{n, takes}, WaitForStage: client.WorkflowUpdateStageAccepted,
	})
}

func (s *stage) add(name, updateID string, n int) (sum int, err error) {
	h, err := s.UpdateWorkflow(s.ctx, client.UpdateWorkflowOptions{
		WorkflowID: s.id(name), UpdateID: updateID, UpdateName: "add", Args: []any{n, 3 * s.unit}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(s.ctx, &sum)
	}
	return sum, err
}

func (s *stage) adds(want int, name, updateID string, n int) {
	s.Helper()
	sum, err := s.add(name, updateID, n)
	require.NoError(s, err)
	require.Equal(s, want, sum)
}

func (s *stage) signalWithStart(o client.StartWorkflowOptions) (runID string) {
	s.Helper()
	run, err := s.SignalWithStartWorkflow(s.ctx, o.ID, "one", nil, o, counter, 0)
	require.NoError(s, err)
	return run.GetRunID()
}

func aSignalStartsAWorkflow(s *stage) {
	o := s.unserved("a")
	first := s.signalWithStart(o)
	require.Equal(s, first, s.signalWithStart(o))
	var types []string
	for _, e := range s.history("a", "") {
		types = append(types, e.GetEventType().String())
	}
	require.Equal(s, []string{"WorkflowExecutionStarted", "WorkflowExecutionSignaled", "WorkflowTaskScheduled", "WorkflowExecutionSignaled"}, types)
	s.terminate("a")
	require.NotEqual(s, first, s.signalWithStart(s.options("a")))
	s.begins("a", "1")
}

func noSignalIsLostBetweenRuns(s *stage) {
	for range 10 * s.size {
		s.signalWithStart(s.options("a"))
		time.Sleep(5 * time.Millisecond) // some come during a workflow task
	}
	s.begins("a", strconv.Itoa(10*s.size))
	require.Equal(s, 10*s.size, s.count("a"))
}

func aSignalDuringTheLastTaskIsSeen(s *stage) {
	run := s.hold("a")
	s.signal("a", "one", nil)
	s.gate.open.Store(true)
	var signals int
	require.NoError(s, run.Get(s.ctx, &signals))
	require.Equal(s, 1, signals)
	require.Equal(s, enumspb.WORKFLOW_TASK_FAILED_CAUSE_UNHANDLED_COMMAND,
		s.event("a", enumspb.EVENT_TYPE_WORKFLOW_TASK_FAILED).GetWorkflowTaskFailedEventAttributes().GetCause())
}

func queries(s *stage) {
	first := s.start("a", counter, 5).GetRunID()
	require.Equal(s, 5, s.count("a"), "before the first task")
	_, err := s.QueryWorkflow(s.ctx, s.id("a"), "", "unknown")
	require.ErrorContains(s, as[*serviceerror.QueryFailed](s, err), "unknown queryType")
	s.signal("a", "one", nil)
	require.Equal(s, 6, s.count("a"), "after a signal")
	s.begins("a", "6")
	s.terminate("a")
	require.Equal(s, 6, s.count("a"), "after the end")
	for runID, want := range map[string]enumspb.WorkflowExecutionStatus{first: continued, "": terminated} {
		answer, err := s.QueryWorkflowWithOptions(s.ctx, &client.QueryWorkflowWithOptionsRequest{
			WorkflowID: s.id("a"), RunID: runID, QueryType: "count", QueryRejectCondition: enumspb.QUERY_REJECT_CONDITION_NOT_OPEN,
		})
		require.NoError(s, err)
		require.Equal(s, want, answer.QueryRejected.GetStatus())
	}

	_, err = s.QueryWorkflow(s.ctx, s.id("b"), "", "count")
	fails[*serviceerror.NotFound](s, err)
	s.startWith(s.unserved("b"), counter, 0)
	s.terminate("b")
	_, err = s.QueryWorkflow(s.ctx, s.id("b"), "", "count")
	fails[*serviceerror.WorkflowNotReady](s, err)
}

func updates(s *stage) {
	s.start("a", counter, 0)
	_, err := s.add("a", "x", -1)
	require.Equal(s, "Refused", as[*sdk.ApplicationError](s, err).Type())
	s.adds(2, "a", "x", 2) // the id of a rejected update is free
	s.adds(2, "a", "x", 7) // that of an accepted one is not
	s.worker.Kill()
	s.startWorker()
	s.adds(3, "a", "y", 1)
	require.Equal(s, 3, s.count("a"))
	s.signal("a", "one", nil)
	s.begins("a", "4")
	s.adds(6, "a", "x", 2) // a new run knows no ids
	s.terminate("a")
	s.adds(6, "a", "x", 2)
}

func updatesEndWithTheirRun(s *stage) {
	for name, end := range map[string]func(string){"continued": func(name string) { s.signal(name, "one", nil) }, "terminated": s.terminate} {
		s.start(name, counter, 0)
		h, err := s.send(s.id(name), "x", 1, time.Hour)
		require.NoError(s, err)
		end(name)
		failure := as[*sdk.ApplicationError](s, h.Get(s.ctx, nil))
		require.Equal(s, "AcceptedUpdateCompletedWorkflow", failure.Type())
		require.Equal(s, "Workflow Update failed because the Workflow completed before the Update completed.", failure.Message())
		unknown := s.GetWorkflowUpdateHandle(client.GetWorkflowUpdateHandleOptions{WorkflowID: s.id(name), UpdateID: "y"})
		fails[*serviceerror.NotFound](s, unknown.Get(s.ctx, nil))
	}
}
