package runbook

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	simulator "github.com/ichor-project/ichor/testsuite/lives/temporal"
)

// tally is what the workflow endless knows.
type tally struct {
	Signals int
	Since3  bool
}

// endless counts signals as a worker of a release does. Its safe point is a minute after the decision to continue as new.
func endless(code Release) func(workflow.Context, int) error {
	return func(ctx workflow.Context, signals int) error {
		ctx = learnRelease(ctx, code)
		err := workflow.SetQueryHandler(ctx, "tally", func() (tally, error) {
			return tally{signals, Since(ctx, Release3)}, nil
		})
		ch := workflow.GetSignalChannel(ctx, "count")
		for err == nil && !NewRunDue(ctx) {
			ch.Receive(ctx, nil)
			signals++
			workflow.NewTimer(ctx, 24*time.Hour) // a command that must replay
		}
		if err := workflow.Sleep(ctx, time.Minute); err != nil {
			return err
		}
		for ch.ReceiveAsync(nil) {
			signals++
		}
		return workflow.NewContinueAsNewError(ctx, "endless", signals)
	}
}

// TestRunsTakeUpNewerReleases lets workers follow each other. Each replays the history and gets one signal, and the last one an hour.
func TestRunsTakeUpNewerReleases(t *testing.T) {
	type outcome struct {
		Tally tally
		// Markers are those of each run.
		Markers []int
	}
	for _, c := range []struct {
		name    string
		workers []Release
		want    outcome
	}{
		{"a run of the same release stays", []Release{Release2, Release2, Release2}, outcome{tally{3, false}, []int{1}}},
		{"the next release", []Release{Release2, Release2, Release3, Release3}, outcome{tally{4, true}, []int{2, 1}}},
		{"a later release replays the decision", []Release{Release2, Release3, Release3 + 1}, outcome{tally{3, true}, []int{2, 1}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := simulator.New(t)
				temporal := server.Dial(client.Options{})
				for i, code := range c.workers {
					w := server.StartWorker(client.Options{}, func(c client.Client, _ context.Context) worker.Worker {
						w := worker.New(c, "queue", worker.Options{DeadlockDetectionTimeout: time.Hour})
						w.RegisterWorkflowWithOptions(endless(code), workflow.RegisterOptions{Name: "endless"})
						return w
					})
					// The first signal arrives with the first task.
					_, err := temporal.SignalWithStartWorkflow(t.Context(), "a", "count", nil, client.StartWorkflowOptions{TaskQueue: "queue"}, "endless", 0)
					if err != nil {
						t.Fatal(err)
					}
					if time.Sleep(time.Second); i < len(c.workers)-1 {
						w.Kill()
					}
				}
				time.Sleep(time.Hour)
				var got outcome
				answer, err := temporal.QueryWorkflow(t.Context(), "a", "", "tally")
				if err != nil {
					t.Fatal(err)
				}
				if err := answer.Get(&got.Tally); err != nil {
					t.Fatal(err)
				}
				for i, run := range server.Runs() {
					got.Markers = append(got.Markers, 0)
					for _, e := range server.History(run.RunID) {
						if e.GetMarkerRecordedEventAttributes() != nil {
							got.Markers[i]++
						}
					}
				}
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}
