package temporal_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"

	"github.com/ichor-project/ichor/testsuite/lives/temporal"
)

// Only the simulator runs this: the server remembers a worker for minutes and a run for days.
func TestWhatIsGoneIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := temporal.New(t)
		s := simulate(t, server)
		require.NoError(t, s.createSchedule(s.scheduleOptions(time.Hour, 0)).Delete(s.ctx))
		first := s.start("a", counter, 3).GetRunID()
		time.Sleep(7*24*time.Hour + time.Hour)
		require.Equal(t, 3, s.count("a"))
		_, err := s.DescribeWorkflow(s.ctx, s.id("a"), first)
		fails[*serviceerror.NotFound](s, err)
		require.Len(t, server.Runs(), 8)
		require.NotEmpty(t, server.History(first))

		s.worker.Kill()
		time.Sleep(4 * time.Minute)
		require.Equal(t, 1, s.pollers(s.queue))
		time.Sleep(2 * time.Minute)
		require.Zero(t, s.pollers(s.queue))
	})
}

// Only the simulator has this control.
func TestResultsAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := temporal.New(t)
		s := simulate(t, server)
		attempt := func() (out string) {
			require.NoError(t, s.start("a", call, s.watched()).Get(s.ctx, &out))
			return out
		}
		end := server.LoseResults()
		require.Equal(t, "attempt 2", attempt())
		require.Equal(t, map[string]bool{"work": true}, end())
		require.Equal(t, "attempt 1", attempt())
	})
}

// complaints is a test that notes its errors instead of failing.
type complaints struct {
	testing.TB
	texts []string
}

func (c *complaints) Error(args ...any)                 { c.texts = append(c.texts, fmt.Sprint(args...)) }
func (c *complaints) Errorf(format string, args ...any) { c.Error(fmt.Sprintf(format, args...)) }

// Only the simulator runs this: the server has these calls, and repeats a failed workflow task for ever.
func TestWhatIsMissingOrBrokenFailsTheTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := &complaints{TB: t}
		s := simulate(t, temporal.New(seen))
		_, err := s.CountWorkflow(s.ctx, &api.CountWorkflowExecutionsRequest{})
		require.Error(t, err)
		_, err = s.ListWorkflow(s.ctx, &api.ListWorkflowExecutionsRequest{Query: "StartTime < '1'"})
		require.Error(t, err)
		require.Error(t, s.start("a", "unknown").Get(s.ctx, nil))
		require.Len(t, seen.texts, 3)
	})
}
