package temporal_test

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// busy runs activities in several coroutines, with timers that it cancels.
func busy(ctx workflow.Context, each int, j job) (done int, err error) {
	wg := workflow.NewWaitGroup(ctx)
	for range 5 {
		wg.Go(ctx, func(ctx workflow.Context) {
			for range each {
				timer, cancel := workflow.WithCancel(ctx)
				workflow.NewTimer(timer, 10*time.Millisecond)
				workflow.NewTimer(timer, 24*time.Hour)
				if _, err := call(ctx, j); err == nil {
					done++
				}
				cancel()
			}
		})
	}
	wg.Wait(ctx)
	return done, nil
}

// impatient returns options for a workflow whose worker may be killed during a task.
func (s *stage) impatient(name string) client.StartWorkflowOptions {
	o := s.options(name)
	o.WorkflowTaskTimeout = 10 * s.unit
	return o
}

// watched returns a job whose worker may be killed.
func (s *stage) watched() job {
	return job{All: 24 * time.Hour, Heartbeat: 10 * s.unit, Retry: &sdk.RetryPolicy{InitialInterval: s.unit, BackoffCoefficient: 1}}
}

func (s *stage) pollers(queue string) int {
	s.Helper()
	q, err := s.DescribeTaskQueue(s.ctx, queue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	require.NoError(s, err)
	return len(q.GetPollers())
}

func anotherWorkerContinues(s *stage, end func(process)) {
	j := s.watched()
	j.Beat = s.unit
	run := s.startWith(s.impatient("a"), call, j)
	s.pending("a", beats)
	end(s.worker)
	require.Equal(s, 1, s.pollers(s.queue), "a worker that is gone is still listed")
	require.Zero(s, s.pollers(s.queue+"-unserved"))
	s.startWorker()
	var out string
	require.NoError(s, run.Get(s.ctx, &out))
	require.Equal(s, "worker 2 after 1", out)
}

func workersAreKilledAtAnyMoment(s *stage) {
	run := s.startWith(s.impatient("a"), busy, s.size, s.watched())
	for i := 0; i < 5*s.size && s.status("a") == running; i++ {
		time.Sleep(time.Duration(i) * 10 * time.Millisecond)
		s.worker.Kill()
		s.startWorker()
	}
	var done int
	require.NoError(s, run.Get(s.ctx, &done))
	require.Equal(s, 5*s.size, done)
	require.GreaterOrEqual(s, strings.Count(s.story("a"), "TimerCanceled"), done)
}
