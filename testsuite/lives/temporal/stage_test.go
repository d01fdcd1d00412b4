package temporal_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	api "go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
)

const (
	running    = enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	completed  = enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	canceled   = enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED
	terminated = enumspb.WORKFLOW_EXECUTION_STATUS_TERMINATED
	continued  = enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW
)

// process is a worker.
type process interface {
	Kill()
	Stop()
}

type build = func(client.Client, context.Context) worker.Worker

// stage is a client and a worker of the simulator or of the server. The cases share the server, so each has its own queue and ids.
type stage struct {
	*testing.T
	client.Client
	ctx   context.Context
	queue string

	simulated bool
	unit      time.Duration // of the times that a case waits for
	size      int           // of the cases that repeat something

	launch  func(build) process
	worker  process
	workers int // how many were started
	gate    gate
}

// workerNumber is the key by which an activity learns which worker runs it.
type workerNumber struct{}

func (s *stage) startWorker() {
	s.workers++
	s.worker = s.launch(func(c client.Client, life context.Context) worker.Worker {
		w := worker.New(c, s.queue, worker.Options{
			BackgroundActivityContext: context.WithValue(life, workerNumber{}, s.workers), WorkerStopTimeout: s.unit,
			MaxHeartbeatThrottleInterval: s.unit, StickyScheduleToStartTimeout: time.Second, DeadlockDetectionTimeout: time.Hour,
		})
		for _, f := range []any{call, busy, counter, obey, relay, long, parent, hasty, reach, scheduled, s.gate.held} {
			w.RegisterWorkflow(f)
		}
		w.RegisterActivity(work)
		return w
	})
}

func (s *stage) id(name string) string { return s.queue + "/" + name }

func (s *stage) options(name string) client.StartWorkflowOptions {
	return client.StartWorkflowOptions{ID: s.id(name), TaskQueue: s.queue, WorkflowExecutionErrorWhenAlreadyStarted: true}
}

// unserved returns options with a queue that no worker polls.
func (s *stage) unserved(name string) client.StartWorkflowOptions {
	o := s.options(name)
	o.TaskQueue += "-unserved"
	return o
}

func (s *stage) start(name string, f any, args ...any) client.WorkflowRun {
	s.Helper()
	return s.startWith(s.options(name), f, args...)
}

func (s *stage) startWith(o client.StartWorkflowOptions, f any, args ...any) client.WorkflowRun {
	s.Helper()
	run, err := s.ExecuteWorkflow(s.ctx, o, f, args...)
	require.NoError(s, err)
	return run
}

func (s *stage) signal(name, signal string, arg any) {
	s.Helper()
	require.NoError(s, s.SignalWorkflow(s.ctx, s.id(name), "", signal, arg))
}

func (s *stage) terminate(name string) {
	s.Helper()
	require.NoError(s, s.TerminateWorkflow(s.ctx, s.id(name), "", "enough"))
}

func (s *stage) describe(name string) *api.DescribeWorkflowExecutionResponse {
	s.Helper()
	d, err := s.DescribeWorkflowExecution(s.ctx, s.id(name), "")
	require.NoError(s, err)
	return d
}

func (s *stage) status(name string) enumspb.WorkflowExecutionStatus {
	s.Helper()
	return s.describe(name).GetWorkflowExecutionInfo().GetStatus()
}

// history returns the events of a run; of the last one without its id.
func (s *stage) history(name, runID string) (out []*historypb.HistoryEvent) {
	s.Helper()
	for events := s.GetWorkflowHistory(s.ctx, s.id(name), runID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		require.NoError(s, err)
		out = append(out, e)
	}
	return out
}

// story returns the types of the events of the last run, without those of workflow tasks, whose number depends on timing.
func (s *stage) story(name string) string {
	s.Helper()
	var out []string
	for _, e := range s.history(name, "") {
		if typ := e.GetEventType().String(); !strings.HasPrefix(typ, "WorkflowTask") {
			out = append(out, typ)
		}
	}
	return strings.Join(out, " ")
}

// until waits for a state that lasts. Its limit only ends a hang.
func (s *stage) until(what string, reached func() bool) {
	s.Helper()
	for i := 0; !reached(); i++ {
		require.Less(s, i, 2400, "waiting until %s", what)
		time.Sleep(s.unit / 2)
	}
}

// olderServer reports whether the server is the one that tools/temporal compiles. The simulator follows 1.31, which conda-forge has.
func (s *stage) olderServer() bool {
	s.Helper()
	info, err := s.WorkflowService().GetSystemInfo(s.ctx, &api.GetSystemInfoRequest{})
	require.NoError(s, err)
	return strings.HasPrefix(info.GetServerVersion(), "1.29.")
}

// undisturbed runs a step that a stall of the machine can spoil, and that reports whether it went as planned. Only the server gets
// further tries.
func (s *stage) undisturbed(step func() bool) {
	s.Helper()
	for i := 0; !step(); i++ {
		require.True(s, !s.simulated && i < 30, "the step did not go as planned")
	}
}

// took checks a duration, which only in simulated time has an upper bound.
func (s *stage) took(want, got time.Duration) {
	s.Helper()
	require.GreaterOrEqual(s, got, want)
	if s.simulated {
		require.Less(s, got, want+100*time.Millisecond)
	}
}

// as returns the error of a type in the chain of err.
func as[E error](s *stage, err error) (out E) {
	s.Helper()
	require.ErrorAs(s, err, &out)
	return out
}

// fails checks that the chain of err has an error of a type.
func fails[E error](s *stage, err error) {
	s.Helper()
	require.ErrorAs(s, err, new(E))
}
