package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// oldestReplayed is the oldest release whose runs the workflows replay, and firstRelease the one whose workers name no version.
const oldestReplayed, firstRelease = "0.6.0", "0.1.0"

// olderRun is a run that has to be taken over.
type olderRun struct {
	id, runID string
	// release is the version of its worker.
	release string
}

// find returns the older runs that Temporal lists, and holds them. One that cannot be read does not hide the others.
func (r *Runs) find(ctx context.Context) (found []olderRun, failed error) {
	list := &workflowservice.ListWorkflowExecutionsRequest{Query: "ExecutionStatus = 'Running'"}
	for {
		page, err := r.Temporal.ListWorkflow(ctx, list)
		if err != nil {
			return found, fmt.Errorf("list the workflows: %w", err)
		}
		for _, info := range page.GetExecutions() {
			if info.GetTaskQueue() != r.Queue || runbook.ReleaseIn(info.GetSearchAttributes()) >= runbook.Release1 {
				continue
			}
			run := olderRun{id: info.GetExecution().GetWorkflowId(), runID: info.GetExecution().GetRunId()}
			events, err := history(ctx, r.Temporal, run.id, run.runID)
			if err == nil {
				run.release, err = r.olderRelease(run, events)
			}
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("read %s: %w", run.id, err))
			} else if run.release != "" {
				found = append(found, run)
				r.held.Store(run.runID, nil)
			}
		}
		if list.NextPageToken = page.GetNextPageToken(); len(list.NextPageToken) == 0 {
			return found, failed
		}
	}
}

// history returns all events of a run, at least one.
func history(ctx context.Context, temporal client.Client, id, runID string) (out []*historypb.HistoryEvent, err error) {
	for events := temporal.GetWorkflowHistory(ctx, id, runID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	if len(out) == 0 {
		return nil, errors.New("its history is empty")
	}
	return out, nil
}

// olderRelease returns the version of a worker for which a run has to be taken over, or nothing. A history names the workers of its
// tasks. A build between two releases cannot be placed, and two workflows keep their older code: for those a replay decides.
func (r *Runs) olderRelease(run olderRun, events []*historypb.HistoryEvent) (string, error) {
	kind := events[0].GetWorkflowExecutionStartedEventAttributes().GetWorkflowType().GetName()
	doubted := ""
	for _, e := range events {
		task := e.GetWorkflowTaskCompletedEventAttributes()
		if task == nil {
			continue
		}
		version := cmp.Or(installation.ParseIdentity(task.GetIdentity()).Version, firstRelease)
		switch older, released := build.Precedes(version, oldestReplayed); {
		case older && !keepsOlderCode(kind):
			return version, nil
		case older || !released:
			doubted = cmp.Or(doubted, version)
		}
	}
	if doubted == "" {
		return "", nil
	}
	if replays, err := r.replays(run, events); replays || err != nil {
		return "", err
	}
	return doubted, nil
}

// keepsOlderCode reports whether a workflow still has its version gates; its versions.go says why.
func keepsOlderCode(kind string) bool {
	return kind == api.TypeRotateSecrets || kind == api.TypeSendNotices
}

// replays reports whether this worker can continue a run, or it is none of its workflows. Without the key of its payloads that is not known.
func (r *Runs) replays(run olderRun, events []*historypb.HistoryEvent) (bool, error) {
	started := events[0].GetWorkflowExecutionStartedEventAttributes()
	for _, input := range started.GetInput().GetPayloads() {
		if _, err := decode(r.Payloads, input); err != nil {
			return false, err
		}
	}
	replayer, err := worker.NewWorkflowReplayerWithOptions(worker.WorkflowReplayerOptions{DataConverter: r.Payloads, DisableDeadlockDetection: true})
	if err != nil {
		return false, err
	}
	known := &replayRegistry{WorkflowReplayer: replayer, types: map[string]bool{}}
	workflows.Register(known, workflows.Activities{})
	if !known.types[started.GetWorkflowType().GetName()] {
		return true, nil
	}
	err = replayer.ReplayWorkflowHistoryWithOptions(log.NewStructuredLogger(slog.New(slog.DiscardHandler)), &historypb.History{Events: events},
		worker.ReplayWorkflowHistoryOptions{OriginalExecution: workflow.Execution{ID: run.id, RunID: run.runID}})
	return err == nil, nil
}

// replayRegistry passes workflows on to a replayer, which runs no activities.
type replayRegistry struct {
	worker.WorkflowReplayer
	types map[string]bool
}

func (r *replayRegistry) RegisterWorkflowWithOptions(run any, o workflow.RegisterOptions) {
	r.types[o.Name] = true
	r.WorkflowReplayer.RegisterWorkflowWithOptions(run, o)
}

func (*replayRegistry) RegisterActivity(any)                                         {}
func (*replayRegistry) RegisterActivityWithOptions(any, activity.RegisterOptions)    {}
func (*replayRegistry) RegisterDynamicActivity(any, activity.DynamicRegisterOptions) {}
