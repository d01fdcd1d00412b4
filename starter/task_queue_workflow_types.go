package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/installation"
	"github.com/ichor-project/ichor/workflows/api"
)

// workerAnswerTimeout is how long workers that name no store may take to say which workflow types they have. Those of the first
// release fail the question's workflow task instead, since they lack its type.
const workerAnswerTimeout = 10 * time.Second

// workerHas reports whether a worker has one of api.LaterTypes. No answer is an error: it does not mean that the workers are of an
// older release.
func (q *taskQueue) workerHas(ctx context.Context, t client.Client, kind string) (bool, error) {
	if q.workerTypes != nil {
		return slices.Contains(*q.workerTypes, kind), nil
	}
	limit, canAnswer := workerAnswerTimeout, !q.noWorkerNamesStore(ctx, t)
	if canAnswer {
		limit = accountCheckTimeout
	}
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := q.askAccount(asking, t, "", cluster.Spec{})
	switch {
	case err == nil:
		q.workerTypes = &answer.Workflows
		return slices.Contains(answer.Workflows, kind), nil
	case !errors.Is(asking.Err(), context.DeadlineExceeded):
		return false, fmt.Errorf("ask the workers for their workflows: %w", err)
	case !canAnswer && workerHasFailed(ctx, t, answer.id):
		q.workerTypes = new([]string)
		return false, nil
	}
	return false, fault.New(fault.Unavailable, "ask the workers for their workflows",
		"none has answered within %s; check that ichor-worker runs, then run the command again", limit)
}

// workerHasFailed reports whether the history of a workflow shows that a worker got a task of it, and could not run it.
func workerHasFailed(ctx context.Context, t client.Client, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for events := t.GetWorkflowHistory(ctx, id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		if err != nil {
			return false
		}
		if e.GetWorkflowTaskFailedEventAttributes().GetCause() == enumspb.WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE {
			return true
		}
	}
	return false
}

// noWorkerNamesStore reports whether Temporal lists workers, and none of them names its store.
func (q *taskQueue) noWorkerNamesStore(ctx context.Context, t client.Client) bool {
	workers, err := listWorkers(ctx, t, q.name())
	return err == nil && len(workers) > 0 &&
		!slices.ContainsFunc(workers, func(p *taskqueue.PollerInfo) bool { return installation.NamesStore(p.GetIdentity()) })
}

// listsNoWorker reports whether Temporal has answered, and lists no worker.
func (q *taskQueue) listsNoWorker(ctx context.Context, t client.Client) bool {
	workers, err := listWorkers(ctx, t, q.name())
	return err == nil && len(workers) == 0
}

// workersLack reports whether workers run and none has one of api.LaterTypes.
func (q *taskQueue) workersLack(ctx context.Context, t client.Client, kind string) (bool, error) {
	if !slices.Contains(api.LaterTypes, kind) || q.listsNoWorker(ctx, t) {
		return false, nil
	}
	has, err := q.workerHas(ctx, t, kind)
	return !has && err == nil, err
}

// served returns an error if the workers lack a type. Its run would never begin, and hold the lock of the cluster. Without workers it
// waits for them, and the command says so.
func (q *taskQueue) served(ctx context.Context, t client.Client, kind string) error {
	if lack, err := q.workersLack(ctx, t, kind); !lack {
		return err
	}
	return fault.New(fault.Unavailable, "start "+kind, "the workers are of an older release, which has no such workflow; start ichor-worker of this one")
}

// servesWaves returns an error if a source has waves and the workers could not read it.
func (q *taskQueue) servesWaves(ctx context.Context, t client.Client, src cluster.GitSource) error {
	if src.Waves == "" {
		return nil
	}
	if lack, err := q.workersLack(ctx, t, api.FeatureWaves); !lack {
		return err
	}
	return fault.New(fault.Unavailable, "use the waves of source "+src.Name,
		"the workers are of an older release, which cannot read a source with waves; start ichor-worker of this one")
}
