// Package runs reaches an installation: it starts, finds and awaits runs, and knows the workers of the task queue.
package runs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// TaskQueue finds out which workers run, and which runs have no worker. It starts runs and sends requests to them.
type TaskQueue struct {
	Installation Installation
	Monitors     Monitors
	// Compared are comparisons without nodes, Members the nodes of groups, Applied the result of the last apply, and Typos problems of documents.
	Compared ResultCache[preview.Documents]
	Members  ResultCache[[]api.MemberStatus]
	Applied  ResultCache[api.ApplyResult]
	Typos    ResultCache[[]report.Problem]
}

// Name is that of the task queue.
func (q *TaskQueue) Name() string { return q.Installation.TaskQueue() }

// Stranded is a run that no worker continues. Temporal takes any task queue and any workflow type for a start.
type Stranded struct {
	ID, runID, kind, queue string
	// foreign says that the task queue is another than that of this command.
	foreign bool
	// start starts a worker for the run, and terminate ends it.
	start, terminate remedy.Remedy
	// refused says that the task queue has workers, which cannot begin the run.
	refused bool
	// unbegun says that the history proves that the workflow has done nothing.
	unbegun bool
	// older says that no worker can replay the run.
	older bool
}

// StrandedRuns are runs that would answer no query.
type StrandedRuns []*Stranded

// Has reports whether one of the runs has a workflow id.
func (all StrandedRuns) Has(id string) bool {
	return slices.ContainsFunc(all, func(s *Stranded) bool { return s.ID == id })
}

// StrandedRun returns the open run of a workflow id if no worker continues it. It is nil also if Temporal does not say.
func (q *TaskQueue) StrandedRun(ctx context.Context, t client.Client, id string) *Stranded {
	return q.StrandedOn(ctx, t, id, true)
}

// StrandedOn is strandedRun. Without own it does not ask for the workers of this command's task queue.
func (q *TaskQueue) StrandedOn(ctx context.Context, t client.Client, id string, own bool) *Stranded {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	d, err := t.DescribeWorkflowExecution(ctx, id, "")
	info := d.GetWorkflowExecutionInfo()
	if err != nil || !api.Running(info.GetStatus()) {
		return nil
	}
	s := &Stranded{ID: id, runID: info.GetExecution().GetRunId(), kind: info.GetType().GetName(), queue: info.GetTaskQueue()}
	s.foreign = s.queue != q.Name()
	s.start, s.terminate = q.Installation.StartWorker(s.queue), remedy.Terminate(q.Installation.TemporalCLI(), id)
	if s.older, _ = api.IsOlderRun(ctx, t, info); s.older {
		return s
	}
	idle := (own || s.foreign) && IsIdle(ctx, t, s.queue)
	if !idle && d.GetPendingWorkflowTask().GetAttempt() <= 1 {
		return nil
	}
	began := beginningOf(ctx, t, id, s.runID)
	s.unbegun, s.refused = began.never, !idle
	if s.refused && (!began.never || !began.failed) {
		return nil
	}
	return s
}

// beginning is what the history of a run proves, up to its first completed workflow task.
type beginning struct {
	// never says that there is none, and that the run continues no earlier one; failed that a task has failed.
	never, failed bool
	// reset says that the history is a copy of another run's.
	reset bool
}

func beginningOf(ctx context.Context, t client.Client, id, runID string) beginning {
	var b beginning
	for events := t.GetWorkflowHistory(ctx, id, runID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		if err != nil || e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_COMPLETED {
			return beginning{reset: b.reset}
		}
		if start := e.GetWorkflowExecutionStartedEventAttributes(); start != nil {
			b.reset = start.GetOriginalExecutionRunId() != runID
			b.never = start.GetContinuedExecutionRunId() == "" && !b.reset
		}
		b.failed = b.failed || e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_TASK_FAILED
	}
	return b
}

// Misplaced reports whether a worker on the task queue of this command would not help.
func (s *Stranded) Misplaced() bool { return s != nil && (s.foreign || s.refused || s.older) }

// HasWrongQueue reports whether waiting for the run is useless: it is older, or its task queue was mistyped. One that has begun there had a worker,
// which may return.
func (s *Stranded) HasWrongQueue() bool { return s != nil && (s.foreign && s.unbegun || s.older) }

// Problem says why the run waits, and what to do.
func (s *Stranded) Problem() report.Problem {
	if name := ClusterOfID(s.ID); s.older {
		p := report.Problem{What: fmt.Sprintf("%s (workflow %s) %s", s.kind, s.ID, api.OlderRunText)}
		if s.ID == cluster.LifecycleID(name) {
			p.Do = "end it with: " + s.terminate + "; then see what is left to do: " + remedy.Status(name)
		} else {
			p.What += "; a worker ends it within minutes, unless its cluster has such an operation"
		}
		return p
	}
	what := fmt.Sprintf("%s (workflow %s) waits on task queue %s, where no worker runs", s.kind, s.ID, s.queue)
	if s.refused {
		what = fmt.Sprintf("%s (workflow %s) waits on task queue %s, whose workers cannot run it", s.kind, s.ID, s.queue)
	}
	start, end := "start a worker with: "+s.start, s.terminate
	if !s.unbegun {
		return report.Problem{What: what + "; it may have changed something", Do: start + "; or end it with: " + end}
	}
	if name := ClusterOfID(s.ID); s.ID == cluster.LifecycleID(name) {
		end = remedy.Cancel(name)
	}
	p := report.Problem{What: what + "; it has changed nothing", Do: "end it with: " + end}
	if name := ClusterOfID(s.ID); s.ID == cluster.LifecycleID(name) {
		p.Actions = []report.Action{{Kind: report.ActionCancel, Seen: report.Seen{RunID: s.runID}}}
	}
	if !s.Misplaced() {
		p.Do = start + "; or " + p.Do
	}
	return p
}

// Err is the error of a command that the run keeps from working.
func (s *Stranded) Err(kind fault.Kind, op string) error {
	return fault.New(kind, op, "%s", phrase.Printable(s.Problem().String()))
}

// ClusterOfID returns the cluster that a workflow id belongs to; empty if there is none.
func ClusterOfID(id string) string {
	if parts := strings.SplitN(id, "/", 3); len(parts) == 3 && parts[0] == "cluster" {
		return parts[1]
	}
	return ""
}

// IDsOf returns the beginnings of the workflow ids of a cluster, and of the images for which its operations may wait.
func IDsOf(name string) []string { return []string{"cluster/" + name + "/", "image/"} }

// MisplacedRuns returns the misplaced runs with the known ids, and those on other task queues whose ids begin with one of the prefixes.
func (q *TaskQueue) MisplacedRuns(ctx context.Context, t client.Client, prefixes []string, known ...string) StrandedRuns {
	return q.MisplacedOf(ctx, t, append(q.ForeignRuns(ctx, t, prefixes), known...))
}

// MisplacedOf returns the misplaced runs with these workflow ids.
func (q *TaskQueue) MisplacedOf(ctx context.Context, t client.Client, ids []string) StrandedRuns {
	var out StrandedRuns
	for _, id := range phrase.Distinct(ids) {
		if s := q.StrandedOn(ctx, t, id, false); s.Misplaced() {
			out = append(out, s)
		}
	}
	return out
}

// ForeignRuns lists the workflow ids of open runs on other task queues, one page of them. Temporal lists a run a moment after
// its start; servers without such lists return none.
func (q *TaskQueue) ForeignRuns(ctx context.Context, t client.Client, prefixes []string) []string {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	var begins []string
	for _, p := range prefixes {
		begins = append(begins, fmt.Sprintf("WorkflowId STARTS_WITH %q", p))
	}
	r, _ := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		Query: fmt.Sprintf("TaskQueue != %q AND %s AND (%s)", q.Name(), api.StillRuns, strings.Join(begins, " OR ")),
	})
	var ids []string
	for _, e := range r.GetExecutions() {
		ids = append(ids, e.GetExecution().GetWorkflowId())
	}
	return ids
}

// RefuseWrongQueue fails if a node group of a cluster is a run with HasWrongQueue. Every operation would wait for it, and hold the lock.
func (q *TaskQueue) RefuseWrongQueue(ctx context.Context, t client.Client, name string) error {
	for _, s := range q.MisplacedRuns(ctx, t, []string{cluster.GroupID(name, "")}) {
		if s.HasWrongQueue() {
			return s.Err(fault.Conflict, "work on cluster "+name)
		}
	}
	return nil
}

// EndUnbegun ends the run under a cluster's lock, whose cancellation was requested, if it has not begun and has no worker to
// begin it. A worker that arrives meanwhile finds the cancellation first. It returns what it has done; empty if nothing.
func (q *TaskQueue) EndUnbegun(ctx context.Context, t client.Client, name, runID string) (string, error) {
	s := q.StrandedRun(ctx, t, cluster.LifecycleID(name))
	if s == nil || !s.unbegun || s.runID != runID {
		return "", nil
	}
	if err := t.TerminateWorkflow(ctx, s.ID, s.runID, "canceled before it began"); err != nil && !Ended(err) {
		return "", connect.CLI.Fault("end "+s.kind, err)
	}
	return phrase.Printable(fmt.Sprintf("%s waited on task queue %s, where no worker started it; it changed nothing and was terminated", s.kind, s.queue)), nil
}
