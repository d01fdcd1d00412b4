package attempt_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// TestLastCheckIsInterrupted checks that the error of a wait has the last observed state, not the
// timeout of the check that the deadline interrupted.
func TestLastCheckIsInterrupted(t *testing.T) {
	checks := 0
	err := fixture.Run(t, func(ctx context.Context) error {
		return attempt.Poll(ctx, "wait", time.Millisecond, func(ctx context.Context) (bool, string, error) {
			if checks++; checks < 3 {
				return false, "two of three", nil
			}
			<-ctx.Done()
			return false, "no answer", fault.Wrap(fault.Unavailable, "ask", ctx.Err())
		})
	})
	fixture.WantType(t, err, fault.NotYet, "still waiting: two of three")
	if checks != 3 {
		t.Errorf("%d checks", checks)
	}
	err = fixture.Run(t, func(ctx context.Context) error {
		return attempt.Poll(ctx, "wait", time.Millisecond, func(ctx context.Context) (bool, string, error) {
			<-ctx.Done()
			return false, "no answer", fault.Wrap(fault.Unavailable, "ask", ctx.Err())
		})
	})
	fixture.WantType(t, err, fault.Unavailable, "no answer")
}

// TestNoTimeForACheck has an attempt that begins just before the deadline of all, after another has ended with what it saw.
func TestNoTimeForACheck(t *testing.T) {
	for _, tc := range []struct {
		before wire.Observation
		want   fault.Kind
		words  string
	}{
		{wire.Observation{Saw: "two of three"}, fault.NotYet, "still waiting: two of three"},
		{wire.Observation{Saw: "two of three", LastError: "refused"}, fault.Unavailable, "no answer"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s testsuite.WorkflowTestSuite
			env := s.NewTestActivityEnvironment()
			env.SetWorkerOptions(worker.Options{Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
			env.SetHeartbeatDetails(tc.before)
			wait := func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				return attempt.Poll(ctx, "wait", time.Millisecond, func(ctx context.Context) (bool, string, error) {
					<-ctx.Done()
					return true, "", fault.New(fault.Unavailable, "ask", "no answer")
				})
			}
			env.RegisterActivity(wait)
			_, err := env.ExecuteActivity(wait)
			fixture.WantType(t, err, tc.want, tc.words)
		})
	}
}

// TestLongCheckSendsHeartbeats has a check that takes longer than the heartbeat timeout, as when
// several nodes do not answer.
func TestLongCheckSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s testsuite.WorkflowTestSuite
		env := s.NewTestWorkflowEnvironment().SetTestTimeout(time.Hour)
		check := func(ctx context.Context) error {
			return attempt.Poll(ctx, "wait", time.Millisecond, func(context.Context) (bool, string, error) {
				time.Sleep(10 * time.Second)
				return true, "all", nil
			})
		}
		env.RegisterActivity(check)
		env.ExecuteWorkflow(func(ctx workflow.Context) error {
			return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
				StartToCloseTimeout: time.Minute, HeartbeatTimeout: 3 * time.Second, RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: 1},
			}), check).Get(ctx, nil)
		})
		if err := env.GetWorkflowError(); !env.IsWorkflowCompleted() || err != nil {
			t.Error(err)
		}
	})
}

func TestPollsThatBeganApartCheckTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const every = 2 * time.Second
		pause := attempt.Together(every)
		want := time.Now().Add(every)
		for range 8 {
			if got := time.Now().Add(pause(1)); !got.Equal(want) {
				t.Errorf("a check at %s is followed by one at %s, want %s", time.Now(), got, want)
			}
			time.Sleep(every / 8)
		}
		if got := pause(2); got != every {
			t.Errorf("the pause after a common check is %s, want %s", got, every)
		}
	})
}

// TestStable checks that the time starts again after an interruption.
func TestStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := attempt.Stable{Need: 10 * time.Second}
		check := func(want bool) {
			t.Helper()
			if done, saw := s.Holds(); done != want {
				t.Errorf("done is %v: %s", done, saw)
			}
		}
		check(false)
		time.Sleep(9 * time.Second)
		check(false)
		s.Broken()
		time.Sleep(9 * time.Second)
		check(false)
		time.Sleep(10 * time.Second)
		check(true)
	})
	if done, _ := (&attempt.Stable{}).Holds(); !done {
		t.Error("nothing to hold for is not enough")
	}
}
