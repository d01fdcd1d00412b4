package temporal_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/testsuite/lives/temporal"
)

const queue = "queue"

// stage is a server with a client and a worker.
type stage struct {
	*testing.T
	client.Client
	server *temporal.Server
	worker *temporal.Worker
}

func play(t *testing.T, f func(context.Context, *stage)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{T: t, server: temporal.New(t)}
		s.Client = s.server.Dial(client.Options{})
		s.startWorker()
		ctx, cancel := context.WithTimeout(t.Context(), 30*24*time.Hour)
		defer cancel()
		f(ctx, s)
	})
}

func (s *stage) startWorker() {
	s.worker = s.server.StartWorker(client.Options{}, func(c client.Client, life context.Context) worker.Worker {
		w := worker.New(c, queue, worker.Options{BackgroundActivityContext: life, WorkerStopTimeout: time.Second})
		for _, f := range []any{call, counter, parent, scheduled, busy} {
			w.RegisterWorkflow(f)
		}
		w.RegisterActivity(work)
		return w
	})
}

func (s *stage) start(ctx context.Context, id string, f any, args ...any) client.WorkflowRun {
	run, err := s.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: id, TaskQueue: queue}, f, args...)
	require.NoError(s, err)
	return run
}

func (s *stage) status(ctx context.Context, id string) enumspb.WorkflowExecutionStatus {
	d, err := s.DescribeWorkflow(ctx, id, "")
	require.NoError(s, err)
	return d.Status
}

func (s *stage) count(ctx context.Context, id string) (n int) {
	v, err := s.QueryWorkflow(ctx, id, "", "count")
	require.NoError(s, err)
	require.NoError(s, v.Get(&n))
	return n
}

func (s *stage) add(ctx context.Context, id, updateID string, n int) (sum int, err error) {
	h, err := s.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: id, UpdateID: updateID, UpdateName: "add", Args: []any{n}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = h.Get(ctx, &sum)
	}
	return sum, err
}

// job tells the activity how many attempts fail, and for how many seconds the others work.
type job struct{ Failures, Seconds int }

func work(ctx context.Context, j job) (string, error) {
	attempt, done := int(activity.GetInfo(ctx).Attempt), 0
	if attempt <= j.Failures {
		return "", errors.New("not yet")
	}
	_ = activity.GetHeartbeatDetails(ctx, &done)
	for i := done; i < j.Seconds; i++ {
		activity.RecordHeartbeat(ctx, i)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return fmt.Sprintf("attempt %d, resumed: %t", attempt, done > 0), nil
}

func call(ctx workflow.Context, j job) (out string, err error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		ScheduleToCloseTimeout: 10 * time.Minute, HeartbeatTimeout: 10 * time.Second, WaitForCancellation: true,
	})
	err = workflow.ExecuteActivity(ctx, work, j).Get(ctx, &out)
	return out, err
}

// counter counts signals and updates, and continues as new after each signal and each day. An update takes as many minutes as it adds.
func counter(ctx workflow.Context, n int) error {
	workflow.GetVersion(ctx, "change", workflow.DefaultVersion, 1)
	err := errors.Join(
		workflow.UpsertMemo(ctx, map[string]any{"began": n}),
		workflow.UpsertTypedSearchAttributes(ctx, sdk.NewSearchAttributeKeyKeyword("IchorKind").ValueSet("counter")),
		workflow.SetQueryHandler(ctx, "count", func() (int, error) { return n, nil }),
		workflow.SetUpdateHandlerWithOptions(ctx, "add", func(ctx workflow.Context, more int) (int, error) {
			n += more
			return n, workflow.Sleep(ctx, time.Duration(more)*time.Minute)
		}, workflow.UpdateHandlerOptions{Validator: func(more int) error {
			if more < 0 {
				return errors.New("negative")
			}
			return nil
		}}))
	signals := workflow.GetSignalChannel(ctx, "one")
	if _, ended := workflow.AwaitWithTimeout(ctx, 24*time.Hour, func() bool { return signals.Len() > 0 }); ended != nil || err != nil {
		return errors.Join(ended, err)
	}
	return workflow.NewContinueAsNewError(ctx, counter, n+signals.Len())
}

func parent(ctx workflow.Context, id string, policy enumspb.ParentClosePolicy) error {
	child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
		WorkflowID: id, ParentClosePolicy: policy, WaitForCancellation: true,
	}), counter, 0)
	if err := child.GetChildWorkflowExecution().Get(ctx, nil); err != nil {
		return err
	}
	if workflow.SignalExternalWorkflow(ctx, "nobody", "", "one", nil).Get(ctx, nil) == nil {
		return errors.New("a signal has reached no run")
	}
	if err := workflow.SignalExternalWorkflow(ctx, id, "", "one", nil).Get(ctx, nil); err != nil {
		return err
	}
	return child.Get(ctx, nil)
}

func scheduled(ctx workflow.Context, takes time.Duration) (n int, err error) {
	_ = workflow.GetLastCompletionResult(ctx, &n)
	return n + 1, workflow.Sleep(ctx, takes)
}

// busy runs activities in several coroutines, with timers that it cancels.
func busy(ctx workflow.Context, each int) (done int, err error) {
	wg := workflow.NewWaitGroup(ctx)
	for range 5 {
		wg.Go(ctx, func(ctx workflow.Context) {
			for range each {
				timer, cancel := workflow.WithCancel(ctx)
				workflow.NewTimer(timer, 10*time.Millisecond)
				if _, err := call(ctx, job{}); err == nil {
					done++
				}
				cancel()
			}
		})
	}
	wg.Wait(ctx)
	return done, nil
}

func TestActivitiesAreRetriedUntilTheirTimeIsUp(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		var out string
		began := time.Now()
		require.NoError(s, s.start(ctx, "a", call, job{Failures: 3}).Get(ctx, &out))
		require.Equal(s, "attempt 4, resumed: false", out)
		require.Equal(s, (1+2+4)*time.Second, time.Since(began).Round(time.Second))

		require.ErrorContains(s, s.start(ctx, "a", call, job{Failures: 1000}).Get(ctx, nil), "not yet")

		var late *sdk.TimeoutError
		require.ErrorAs(s, s.start(ctx, "a", call, job{Failures: 1, Seconds: 1000}).Get(ctx, nil), &late)
		require.Equal(s, enumspb.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, late.TimeoutType())
		require.True(s, late.HasLastHeartbeatDetails())
		require.ErrorContains(s, late.Unwrap(), "not yet")
	})
}

func TestAnotherWorkerContinues(t *testing.T) {
	for name, end := range map[string]func(*temporal.Worker){"killed": (*temporal.Worker).Kill, "stopped": (*temporal.Worker).Stop} {
		t.Run(name, func(t *testing.T) {
			play(t, func(ctx context.Context, s *stage) {
				run := s.start(ctx, "a", call, job{Seconds: 60})
				time.Sleep(30 * time.Second)
				end(s.worker)
				time.Sleep(6 * time.Minute)
				q, err := s.DescribeTaskQueue(ctx, queue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
				require.NoError(s, err)
				require.Empty(s, q.GetPollers())
				s.startWorker()
				var out string
				require.NoError(s, run.Get(ctx, &out))
				require.Equal(s, "attempt 2, resumed: true", out)
			})
		})
	}
}

func TestWorkersAreKilledAtAnyMoment(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		run := s.start(ctx, "a", busy, 20)
		for i := 0; s.status(ctx, "a") == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING; i++ {
			time.Sleep(time.Duration(i) * 10 * time.Millisecond)
			s.worker.Kill()
			s.startWorker()
		}
		var done int
		require.NoError(s, run.Get(ctx, &done))
		require.Equal(s, 100, done)
	})
}

func TestACancelReachesTheActivity(t *testing.T) {
	for _, j := range []job{{Seconds: 300}, {Failures: 1000}} {
		play(t, func(ctx context.Context, s *stage) {
			run := s.start(ctx, "a", call, j)
			time.Sleep(time.Minute)
			require.NoError(s, s.CancelWorkflow(ctx, "a", ""))
			require.True(s, sdk.IsCanceledError(run.Get(ctx, nil)))
			require.NoError(s, s.CancelWorkflow(ctx, "a", ""))
			require.ErrorAs(s, s.SignalWorkflow(ctx, "a", "", "one", nil), new(*serviceerror.NotFound))
		})
	}
}

func TestNoSignalIsLostBetweenRuns(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		for range 200 {
			_, err := s.SignalWithStartWorkflow(ctx, "a", "one", nil, client.StartWorkflowOptions{TaskQueue: queue}, counter, 0)
			require.NoError(s, err)
			time.Sleep(5 * time.Millisecond) // some come during a workflow task
		}
		time.Sleep(7 * 24 * time.Hour)
		require.Equal(s, 200, s.count(ctx, "a"))
		_, err := s.DescribeWorkflow(ctx, "a", s.server.Runs()[0].RunID)
		require.ErrorAs(s, err, new(*serviceerror.NotFound), "after the retention")
	})
}

func TestOneRunOfAWorkflowIsOpen(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		first := s.start(ctx, "a", counter, 0).GetRunID()
		o := client.StartWorkflowOptions{
			ID: "a", TaskQueue: queue, WorkflowExecutionErrorWhenAlreadyStarted: true, WorkflowExecutionTimeout: 30 * time.Hour,
		}
		_, err := s.ExecuteWorkflow(ctx, o, counter, 0)
		require.ErrorAs(s, err, new(*serviceerror.WorkflowExecutionAlreadyStarted))
		require.ErrorAs(s, s.start(ctx, "b", parent, "a", enumspb.PARENT_CLOSE_POLICY_ABANDON).Get(ctx, nil), new(*sdk.ChildWorkflowExecutionError))
		o.WorkflowIDConflictPolicy = enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING
		run, err := s.ExecuteWorkflow(ctx, o, counter, 0)
		require.NoError(s, err)
		require.Equal(s, first, run.GetRunID())

		require.NoError(s, s.TerminateWorkflow(ctx, "a", "", "enough"))
		require.True(s, sdk.IsTerminatedError(run.Get(ctx, nil)))
		began := time.Now()
		run, err = s.ExecuteWorkflow(ctx, o, counter, 0)
		require.NoError(s, err)
		require.True(s, sdk.IsTimeoutError(run.Get(ctx, nil)))
		require.Equal(s, 30*time.Hour, time.Since(began))
	})
}

func TestUpdates(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		s.start(ctx, "a", counter, 0)
		_, err := s.add(ctx, "a", "x", -1)
		require.ErrorContains(s, err, "negative")
		for range 2 {
			sum, err := s.add(ctx, "a", "x", 2)
			require.NoError(s, err)
			require.Equal(s, 2, sum)
		}
		s.worker.Kill()
		s.startWorker()
		require.Equal(s, 2, s.count(ctx, "a"))
		_, err = s.add(ctx, "a", "", 48*60)
		require.ErrorContains(s, err, "completed before the Update completed")
		require.NoError(s, s.TerminateWorkflow(ctx, "a", "", ""))
		_, err = s.add(ctx, "a", "", 1)
		require.ErrorAs(s, err, new(*serviceerror.NotFound))
	})
}

func TestChildrenFollowTheirPolicy(t *testing.T) {
	for policy, want := range map[enumspb.ParentClosePolicy]enumspb.WorkflowExecutionStatus{
		enumspb.PARENT_CLOSE_POLICY_UNSPECIFIED:    enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED,
		enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL: enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED,
		enumspb.PARENT_CLOSE_POLICY_ABANDON:        enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING,
	} {
		play(t, func(ctx context.Context, s *stage) {
			s.start(ctx, "parent", parent, "child", policy)
			time.Sleep(time.Minute)
			require.Equal(s, 1, s.count(ctx, "child"))
			require.NoError(s, s.TerminateWorkflow(ctx, "parent", "", ""))
			time.Sleep(time.Minute)
			require.Equal(s, want, s.status(ctx, "child"))
		})
	}
}

func TestACancelReachesTheChild(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		run := s.start(ctx, "parent", parent, "child", enumspb.PARENT_CLOSE_POLICY_ABANDON)
		time.Sleep(time.Minute)
		require.NoError(s, s.CancelWorkflow(ctx, "parent", ""))
		require.True(s, sdk.IsCanceledError(run.Get(ctx, nil)))
		require.Equal(s, enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED, s.status(ctx, "child"))
	})
}

func TestLists(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		s.start(ctx, "a/1", counter, 0)
		s.start(ctx, "a/2", call, job{})
		s.start(ctx, "b", counter, 0)
		time.Sleep(time.Minute)
		for query, want := range map[string][]string{
			"":                      {"b", "a/1", "a/2"},
			"IchorKind = 'counter'": {"b", "a/1"},
			`WorkflowId STARTS_WITH "a/" AND ExecutionStatus NOT IN ('Completed', 'Failed')`:          {"a/1"},
			"TaskQueue != 'x' AND (WorkflowId = 'b' OR WorkflowType IN ('call') AND CloseTime > '1')": {"b", "a/2"},
		} {
			var ids []string
			for in, more := (&workflowservice.ListWorkflowExecutionsRequest{Query: query, PageSize: 2}), true; more; more = in.NextPageToken != nil {
				page, err := s.ListWorkflow(ctx, in)
				require.NoError(s, err)
				for _, e := range page.GetExecutions() {
					ids = append(ids, e.GetExecution().GetWorkflowId())
				}
				in.NextPageToken = page.GetNextPageToken()
			}
			require.Equal(s, want, ids, query)
		}
	})
}

func TestSchedules(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		o := client.ScheduleOptions{
			ID: "s", Spec: client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: time.Hour, Offset: time.Minute}}}, TriggerImmediately: true,
			Action: &client.ScheduleWorkflowAction{ID: "s", Workflow: scheduled, TaskQueue: queue, Args: []any{90 * time.Minute}},
		}
		h, err := s.ScheduleClient().Create(ctx, o)
		require.NoError(s, err)
		_, err = s.ScheduleClient().Create(ctx, o)
		require.ErrorIs(s, err, sdk.ErrScheduleAlreadyRunning)
		time.Sleep(5 * time.Hour)
		require.NoError(s, h.Pause(ctx, client.SchedulePauseOptions{}))
		require.NoError(s, h.Update(ctx, client.ScheduleUpdateOptions{DoUpdate: func(in client.ScheduleUpdateInput) (*client.ScheduleUpdate, error) {
			return &client.ScheduleUpdate{Schedule: &in.Description.Schedule}, nil
		}}))
		time.Sleep(5 * time.Hour)
		var n int
		require.NoError(s, s.GetWorkflow(ctx, "s-2000-01-01T04:01:00Z", "").Get(ctx, &n))
		require.Equal(s, 3, n)
		require.NoError(s, h.Unpause(ctx, client.ScheduleUnpauseOptions{}))
		require.NoError(s, h.Delete(ctx))
		time.Sleep(5 * time.Hour)
		require.Len(s, s.server.Runs(), 3)
	})
}

// complaints is a test that notes its errors instead of failing.
type complaints struct {
	testing.TB
	texts []string
}

func (c *complaints) Error(args ...any)                 { c.texts = append(c.texts, fmt.Sprint(args...)) }
func (c *complaints) Errorf(format string, args ...any) { c.Error(fmt.Sprintf(format, args...)) }

func TestWhatIsMissingOrBrokenFailsTheTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := &complaints{TB: t}
		s := &stage{T: t, server: temporal.New(seen)}
		s.Client = s.server.Dial(client.Options{})
		s.startWorker()
		_, err := s.CountWorkflow(t.Context(), &workflowservice.CountWorkflowExecutionsRequest{})
		require.Error(t, err)
		_, err = s.ListWorkflow(t.Context(), &workflowservice.ListWorkflowExecutionsRequest{Query: "StartTime < '1'"})
		require.Error(t, err)
		require.Error(t, s.start(t.Context(), "a", "unknown").Get(t.Context(), nil))
		require.Len(t, seen.texts, 3)
	})
}

func TestALongHistorySuggestsANewRun(t *testing.T) {
	play(t, func(ctx context.Context, s *stage) {
		run := s.start(ctx, "a", busy, 200)
		require.NoError(s, run.Get(ctx, nil))
		for _, e := range s.server.History(run.GetRunID()) {
			if task := e.GetWorkflowTaskStartedEventAttributes(); task != nil {
				require.Equal(s, e.GetEventId() > 4096, task.GetSuggestContinueAsNew())
			}
		}
	})
}
