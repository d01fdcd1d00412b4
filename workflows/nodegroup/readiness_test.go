package nodegroup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/workflows/api"
)

// readsOfNodes returns the First of each read. The monitor follows the group after the first read, and wakes it at once.
// With cancelAfter, reads last until the run is cancelled.
func readsOfNodes(t *testing.T, r *run, change watch.Change, reads int, cancelAfter time.Duration) (first []*watch.MonitorReport) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
		env.RegisterActivityWithOptions(func(_ context.Context, in watch.WatchNodesInput) (watch.NodesSeen, error) {
			first = append(first, in.First)
			if cancelAfter > 0 {
				return watch.NodesSeen{}, activity.ErrResultPending
			}
			return watch.NodesSeen{Unchanged: true, Monitored: len(first) == 1}, nil
		}, activity.RegisterOptions{Name: api.ActivityWatchNodes})
		env.RegisterActivityWithOptions(func(context.Context, watch.AwaitChangeInput) (watch.Change, error) { return change, nil },
			activity.RegisterOptions{Name: api.ActivityAwaitChange})
		if cancelAfter > 0 {
			env.RegisterDelayedCallback(env.CancelWorkflow, cancelAfter)
		}
		env.ExecuteWorkflow(func(ctx workflow.Context) error {
			for range reads {
				r.readiness.readNodes(ctx, time.Minute)
			}
			return nil
		})
		if err := env.GetWorkflowError(); err != nil {
			t.Fatal(err)
		}
	})
	return first
}

func TestCancelledReadIsNoSilence(t *testing.T) {
	r := workers(1, 1, 1)
	if reads := readsOfNodes(t, r, watch.Change{}, 1, time.Second); len(reads) != 1 || !r.state.Silent.IsZero() {
		t.Errorf("after %d reads, the API is silent since %s", len(reads), r.state.Silent)
	}
}

func TestOnlyTheNextReadConfirmsAMonitorReport(t *testing.T) {
	seen := &watch.MonitorReport{Seen: watch.NodesSeen{Down: []string{"a"}}, At: began, Number: 3}
	got := readsOfNodes(t, workers(1, 1, 1), watch.Change{Nodes: seen}, 3, 0)
	if diff := cmp.Diff([]*watch.MonitorReport{nil, seen, nil}, got); diff != "" {
		t.Error(diff)
	}
}

// The monitor counts its comparisons from the one in the wait. A changed group has compared itself at another time, so it needs a new wait.
func TestChangedGroupHasANewCleanCheck(t *testing.T) {
	r := workers(1, 1, 1)
	r.comparison.noteCleanCheck(cleanCheck{generation: 1, inspected: began}, true)
	first := r.lastCleanCheck
	if r.comparison.noteCleanCheck(cleanCheck{generation: 1, inspected: began.Add(time.Hour)}, true); first == nil || r.lastCleanCheck != first {
		t.Error("a repeated comparison ends the wait")
	}
	r.comparison.noteCleanCheck(cleanCheck{generation: 2, inspected: began.Add(70 * time.Minute)}, true)
	if r.lastCleanCheck == nil || r.lastCleanCheck == first {
		t.Error("the wait goes on with the times from before the change")
	}
}
