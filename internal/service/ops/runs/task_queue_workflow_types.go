package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/workflows/api"
)

// WorkerAnswerTimeout is how long workers that name no store may take to say which workflow types they have. Those of the first
// release fail the question's workflow task instead, since they lack its type.
const WorkerAnswerTimeout = 10 * time.Second

// workerTypesLife is how long an answer of the workers counts: they may be updated.
const workerTypesLife = time.Minute

// askedTypes are the workflow types that workers have named.
type askedTypes struct {
	types []string
	at    time.Time
}

// WorkerHas reports whether a worker has one of api.LaterTypes. No answer is an error: it does not mean that the workers are of an
// older release.
func (q *TaskQueue) WorkerHas(ctx context.Context, t client.Client, kind string) (bool, error) {
	if last := q.workerTypes.Load(); last != nil && time.Since(last.at) < workerTypesLife {
		return slices.Contains(last.types, kind), nil
	}
	limit, canAnswer := WorkerAnswerTimeout, !q.noWorkerNamesStore(ctx, t)
	if canAnswer {
		limit = accountCheckTimeout
	}
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := q.AskAccount(asking, t, "", cluster.Spec{})
	switch {
	case err == nil:
		q.workerTypes.Store(&askedTypes{answer.Workflows, time.Now()})
		return slices.Contains(answer.Workflows, kind), nil
	case !errors.Is(asking.Err(), context.DeadlineExceeded):
		return false, fmt.Errorf("ask the workers for their workflows: %w", err)
	case !canAnswer && workerHasFailed(ctx, t, answer.id):
		q.workerTypes.Store(&askedTypes{at: time.Now()})
		return false, nil
	}
	return false, fault.New(fault.Unavailable, "ask the workers for their workflows",
		"none has answered within %s; check that ichor-worker runs, then run the command again", limit)
}

// workerHasFailed reports whether the history of a workflow shows that a worker got a task of it, and could not run it.
func workerHasFailed(ctx context.Context, t client.Client, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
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
func (q *TaskQueue) noWorkerNamesStore(ctx context.Context, t client.Client) bool {
	workers, err := listWorkers(ctx, t, q.Name())
	return err == nil && len(workers) > 0 &&
		!slices.ContainsFunc(workers, func(p *taskqueue.PollerInfo) bool { return installation.NamesStore(p.GetIdentity()) })
}

// ListsNoWorker reports whether Temporal has answered, and lists no worker.
func (q *TaskQueue) ListsNoWorker(ctx context.Context, t client.Client) bool {
	workers, err := listWorkers(ctx, t, q.Name())
	return err == nil && len(workers) == 0
}

// WorkersLack reports whether workers run and none has one of api.LaterTypes.
func (q *TaskQueue) WorkersLack(ctx context.Context, t client.Client, kind string) (bool, error) {
	if !slices.Contains(api.LaterTypes, kind) || q.ListsNoWorker(ctx, t) {
		return false, nil
	}
	has, err := q.WorkerHas(ctx, t, kind)
	return !has && err == nil, err
}

// Served returns an error if the workers lack a type. Its run would never begin, and hold the lock of the cluster. Without workers it
// waits for them, and the command says so.
func (q *TaskQueue) Served(ctx context.Context, t client.Client, kind string) error {
	if lack, err := q.WorkersLack(ctx, t, kind); !lack {
		return err
	}
	return fault.New(fault.Unavailable, "start "+kind, "the workers are of an older release, which has no such workflow; start ichor-worker of this one")
}

// ServesWaves returns an error if a source has waves and the workers could not read it.
func (q *TaskQueue) ServesWaves(ctx context.Context, t client.Client, src gitops.GitSource) error {
	if src.Waves == "" {
		return nil
	}
	if lack, err := q.WorkersLack(ctx, t, api.FeatureWaves); !lack {
		return err
	}
	return fault.New(fault.Unavailable, "use the waves of source "+src.Name,
		"the workers are of an older release, which cannot read a source with waves; start ichor-worker of this one")
}

// NeedWorker returns why no worker can run a workflow type now; nil if one can.
func (q *TaskQueue) NeedWorker(ctx context.Context, t client.Client, kind string) error {
	if why := NoWorkers(ctx, t, q.Name()); why != "" {
		return errors.New(why)
	}
	has, err := q.WorkerHas(ctx, t, kind)
	if err == nil && !has {
		return errors.New("the workers are of an earlier release")
	}
	return err
}
