package runbook

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	simulator "github.com/ichor-project/ichor/testsuite/lives/temporal"
)

// noRelease is that of workers from before the gate.
const noRelease = Release(workflow.DefaultVersion)

// tally is what the workflow endless knows.
type tally struct {
	Signals        int
	Since1, Since2 bool
}

// endless counts signals as a worker of a release does. Its safe point is a minute after the decision to continue as new.
func endless(code Release) func(workflow.Context, int) error {
	return func(ctx workflow.Context, signals int) error {
		gated := code != noRelease
		if gated {
			ctx = learnRelease(ctx, code)
		}
		err := workflow.SetQueryHandler(ctx, "tally", func() (tally, error) {
			return tally{signals, gated && Since(ctx, Release1), gated && Since(ctx, Release2)}, nil
		})
		ch := workflow.GetSignalChannel(ctx, "count")
		for err == nil && (!gated || !NewRunDue(ctx)) {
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
		{"a run of the same release stays", []Release{Release1, Release1, Release1}, outcome{tally{3, true, false}, []int{1}}},
		{"a run from before the gate", []Release{noRelease, noRelease, Release1}, outcome{tally{3, true, false}, []int{1, 1}}},
		{"the decision replays", []Release{noRelease, Release1, Release1}, outcome{tally{3, true, false}, []int{1, 1}}},
		{"the next release", []Release{Release1, Release1, Release2, Release2}, outcome{tally{4, true, true}, []int{2, 1}}},
		{"the next release replays the decision", []Release{noRelease, Release1, Release2}, outcome{tally{3, true, true}, []int{1, 1}}},
		{"a worker from before the gate ignores the marker", []Release{Release1, noRelease, Release1}, outcome{tally{3, true, false}, []int{1}}},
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

// asking is a workflow of a release that asks an old gate and waits.
func asking(code Release, bars bool) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		if code != noRelease {
			ctx = learnRelease(ctx, code)
		}
		if bars {
			BarOlderWorkers(ctx, "change")
		} else {
			workflow.GetVersion(ctx, "change", workflow.DefaultVersion, 1)
		}
		return workflow.Sleep(ctx, time.Minute)
	}
}

// TestOlderWorkersAreBarred replays runs with the code from before the gate, and with the current one.
func TestOlderWorkersAreBarred(t *testing.T) {
	for _, c := range []struct {
		name string
		code Release
		bars bool
	}{{"an older run", noRelease, false}, {"the marker of the release alone", Release1, false}, {"a run that bars them", Release1, true}} {
		t.Run(c.name, func(t *testing.T) {
			options, history := workflow.RegisterOptions{Name: "asking"}, &historypb.History{}
			synctest.Test(t, func(t *testing.T) {
				server := simulator.New(t)
				server.StartWorker(client.Options{}, func(temporal client.Client, _ context.Context) worker.Worker {
					w := worker.New(temporal, "queue", worker.Options{DeadlockDetectionTimeout: time.Hour})
					w.RegisterWorkflowWithOptions(asking(c.code, c.bars), options)
					return w
				})
				run, err := server.Dial(client.Options{}).ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: "a", TaskQueue: "queue"}, "asking")
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour)
				history.Events = server.History(run.GetRunID())
			})
			replay := func(code func(workflow.Context) error) error {
				replayer, err := worker.NewWorkflowReplayerWithOptions(worker.WorkflowReplayerOptions{DisableDeadlockDetection: true})
				if err != nil {
					t.Fatal(err)
				}
				replayer.RegisterWorkflowWithOptions(code, options)
				return replayer.ReplayWorkflowHistory(slog.New(slog.DiscardHandler), history)
			}
			if err := replay(asking(noRelease, false)); (err != nil) != c.bars {
				t.Errorf("an older worker replays it with the error %v", err)
			}
			if err := replay(asking(Release1, true)); err != nil {
				t.Errorf("a current worker cannot replay it: %v", err)
			}
		})
	}
}
