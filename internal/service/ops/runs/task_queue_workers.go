package runs

import (
	"cmp"
	"context"
	"fmt"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/process/installation"
)

// NoWorkers returns that no worker runs and what to do, or nothing while one runs.
func NoWorkers(ctx context.Context, t client.Client, taskQueue string) string {
	workers, err := listWorkers(ctx, t, taskQueue)
	if err != nil {
		return "Temporal does not answer (" + connect.Message(err).Error() + ")"
	}
	if len(workers) > 0 {
		return ""
	}
	return "no worker runs on task queue " + taskQueue + "; all work waits until ichor-worker is started"
}

// listWorkers asks Temporal for the active workers of a task queue.
func listWorkers(ctx context.Context, t client.Client, taskQueue string) ([]*taskqueue.PollerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	q, err := t.DescribeTaskQueue(ctx, taskQueue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	return installation.ActiveWorkers(q), err
}

// IsIdle reports whether Temporal says that no worker runs on a task queue.
func IsIdle(ctx context.Context, t client.Client, taskQueue string) bool {
	workers, err := listWorkers(ctx, t, taskQueue)
	return err == nil && len(workers) == 0
}

// NeedWorker returns an error (Unavailable) if no worker runs.
func (q *TaskQueue) NeedWorker(ctx context.Context, t client.Client, op string) error {
	if why := NoWorkers(ctx, t, q.Name()); why != "" {
		return fault.New(fault.Unavailable, op, "%s", why)
	}
	return nil
}

// RequireUpdatedWorkers is installation.RequireUpdatedWorkers. Start calls it; a command that writes or cancels something before calls it earlier.
func (q *TaskQueue) RequireUpdatedWorkers(ctx context.Context, t client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	return installation.RequireUpdatedWorkers(ctx, t, q.Name())
}

// NoAnswerReason returns why a workflow gives no answer, as far as that is known.
func (q *TaskQueue) NoAnswerReason(ctx context.Context, t client.Client, id string, err error) string {
	if s := q.StrandedRun(ctx, t, id); s.Misplaced() {
		return s.Problem().String()
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	d, _ := t.DescribeWorkflowExecution(ctx, id, "")
	queue := cmp.Or(d.GetWorkflowExecutionInfo().GetTaskQueue(), q.Name())
	if why := NoWorkers(ctx, t, queue); why != "" {
		return why
	}
	return fmt.Sprintf("a worker runs on task queue %s, but there was no answer (%s)", queue, connect.Message(err))
}

// Watched is the workflow for which a command waits.
type Watched struct {
	queue *TaskQueue
	t     client.Client
	id    string
}

// Silence returns why a query got no answer.
func (w Watched) Silence(ctx context.Context, err error) string {
	asking, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	if _, err := w.t.DescribeWorkflowExecution(asking, w.id, ""); err != nil && !Ended(err) {
		why := "Temporal does not answer (" + connect.Message(err).Error() + ")"
		if w.queue.Installation.Stopped() {
			why = "Ichor is stopped; the operation continues after: " + string(remedy.Up())
		}
		return why + "; this command waits until it is back, and Ctrl-C only stops waiting"
	}
	return w.queue.NoAnswerReason(ctx, w.t, w.id, err)
}

// Obstacles returns the runs without a worker: the watched one, and others of its cluster, for which it may wait. The error says
// that waiting is useless.
func (w Watched) Obstacles(ctx context.Context) ([]string, error) {
	var out []string
	switch s := w.queue.StrandedRun(ctx, w.t, w.id); {
	case s.HasWrongQueue():
		return nil, s.Err(fault.Unavailable, "wait for "+w.id)
	case s.Misplaced():
		out = append(out, s.Problem().String())
	case s != nil && s.unbegun && s.ID == cluster.LifecycleID(ClusterOfID(s.ID)): // the task queue of this command may be the wrong one
		out = append(out, "no worker runs on task queue "+s.queue+"; the run has changed nothing; "+string(s.Problem().Do))
	}
	for _, s := range w.queue.MisplacedRuns(ctx, w.t, IDsOf(ClusterOfID(w.id))) {
		if s.ID != w.id {
			out = append(out, s.Problem().String())
		}
	}
	return out, nil
}

// Watching returns a workflow for which a command waits.
func (q *TaskQueue) Watching(t client.Client, id string) Watched {
	return Watched{queue: q, t: t, id: id}
}
