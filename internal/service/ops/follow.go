package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Run is something that can be followed until it ends.
type Run struct {
	Cluster string `json:"cluster"`
	// Type is the workflow type. That of a backup does not hold the cluster's lock.
	Type  string `json:"type"`
	RunID string `json:"runID"`
	// Replacing is the node that a waiting change replaces. The run then ends, for its watcher, with the replacement.
	Replacing string `json:"replacing,omitempty"`
}

func (r *Run) subject() Subject { return Subject{Cluster: r.Cluster} }

func (r Run) isBackup() bool { return r.Type == api.TypeBackupCluster }

// WorkflowID is that of the run.
func (r Run) WorkflowID() string {
	if r.isBackup() {
		return cluster.SnapshotID(r.Cluster)
	}
	return cluster.LifecycleID(r.Cluster)
}

// Started is a run that a request has started, or has found.
type Started struct {
	Run Run `json:"run"`
	report.Warned
}

// LatestRun has the latest run under a cluster's lock; nil if Temporal has none.
type LatestRun struct {
	Lifecycle *runs.Lifecycle `json:"lifecycle,omitempty"`
	report.Warned
}

// RunProgress is how far a run is, or the reason why it has not said that.
type RunProgress struct {
	Progress   *api.Progress `json:"progress,omitempty"`
	Unanswered string        `json:"unanswered,omitempty"`
	report.Warned
}

// OutcomeQuery asks how a run ends.
type OutcomeQuery struct {
	Run Run `json:"run"`
	// Wait limits the wait for its end; zero for no limit.
	Wait cluster.Duration `json:"wait,omitempty"`
	// Refusals asks a change that has failed for all reasons of its refusal.
	Refusals bool `json:"refusals,omitempty"`
}

func (r *OutcomeQuery) subject() Subject { return r.Run.subject() }

// RunOutcome is the end of a run: its result, which has the type of package api for its workflow, or its failure.
type RunOutcome struct {
	Done     bool            `json:"done"`
	Result   json.RawMessage `json:"result,omitempty"`
	Failure  *report.Failure `json:"failure,omitempty"`
	Refusals []plan.Refusal  `json:"refusals,omitempty"`
	report.Warned
}

// GroupProgress is a node group, or the reason why it has not answered.
type GroupProgress struct {
	Group      *api.GroupStatus `json:"group,omitempty"`
	Unanswered string           `json:"unanswered,omitempty"`
	// Done says that it has nothing in progress, and Failure why it lacks its size then.
	Done    bool            `json:"done"`
	Failure *report.Failure `json:"failure,omitempty"`
	report.Warned
}

// ObstaclesQuery asks what keeps a node group, or else a run, from going on.
type ObstaclesQuery struct {
	Group string `json:"group,omitempty"`
	Run   Run    `json:"run,omitzero"`
	// Unanswered is that of its progress. With it, the one obstacle is the cause of the silence.
	Unanswered string `json:"unanswered,omitempty"`
}

func (r *ObstaclesQuery) subject() Subject {
	if r.Group != "" {
		return ofGroup(r.Group, nil)
	}
	return r.Run.subject()
}

// Obstacles are what keeps something from going on. An error instead says that waiting is useless.
type Obstacles struct {
	Texts []string `json:"texts,omitempty"`
	report.Warned
}

// NodeWorkQuery has the work of a Cancellation.
type NodeWorkQuery struct {
	Cluster string                 `json:"cluster"`
	Work    []clusterview.NodeWork `json:"work"`
}

func (r *NodeWorkQuery) subject() Subject { return Subject{Cluster: r.Cluster} }

// NodeWorkOutcome says what has become of each node.
type NodeWorkOutcome struct {
	Texts []string `json:"texts,omitempty"`
	report.Warned
}

// temporalFor returns Temporal for a call that names a cluster.
func (a follower) temporalFor(ctx context.Context, name string) (client.Client, error) {
	if !runs.DNSLabel.MatchString(name) {
		return nil, report.BadRequest{Err: fmt.Errorf("%q is not the name of a cluster", name)}
	}
	return a.in.Temporal(ctx)
}

func (a follower) LatestRun(ctx context.Context, r ClusterQuery) (out LatestRun, err error) {
	if err = runs.ValidName(r.Cluster); err == nil {
		_, out.Lifecycle, err = a.withRun(ctx, r.Cluster, report.Seen{})
	}
	return out, err
}

func (a follower) Progress(ctx context.Context, r Run) (RunProgress, error) {
	t, err := a.temporalFor(ctx, r.Cluster)
	if err != nil {
		return RunProgress{}, err
	}
	if r.isBackup() { // it has no steps
		if why := runs.NoWorkers(ctx, t, a.queue.Name()); why != "" {
			return RunProgress{Unanswered: why}, nil
		}
		return RunProgress{Progress: &api.Progress{}}, nil
	}
	p, err := clusterview.ProgressQuery(t, r.Cluster, r.Type, r.RunID)(ctx)
	if err != nil {
		return RunProgress{Unanswered: connect.Message(err).Error()}, nil
	}
	return RunProgress{Progress: &p}, nil
}

func (a follower) Outcome(ctx context.Context, q OutcomeQuery) (out RunOutcome, err error) {
	r, waiting := q.Run, ctx
	t, err := a.temporalFor(ctx, r.Cluster)
	if err != nil {
		return out, err
	}
	if q.Wait > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, time.Duration(q.Wait))
		defer cancel()
	}
	run := t.GetWorkflow(waiting, r.WorkflowID(), r.RunID)
	if r.Replacing != "" {
		run = replacingRun{run, t, r.Cluster, r.Replacing}
	}
	err = report.RunFailure(runs.AwaitOutcome(waiting, run, &out.Result))
	_, failed := errors.AsType[*report.RunError](err)
	switch {
	case err != nil && waiting.Err() != nil:
		return RunOutcome{}, ctx.Err()
	case err != nil && !failed:
		return out, err
	case failed && q.Refusals:
		s, _ := runs.UpgradeOf(ctx, t, r.Cluster, "") // only a run that changes a cluster answers
		out.Refusals = s.Plan.Refusals
	}
	out.Done, out.Failure = true, report.FailureOf(err)
	return out, nil
}

func (a follower) GroupProgress(ctx context.Context, r GroupQuery) (GroupProgress, error) {
	g, err := runs.ParseGroup(r.Group)
	if err != nil {
		return GroupProgress{}, err
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return GroupProgress{}, err
	}
	s, err := runs.GroupOf(ctx, t, g.WorkflowID())
	switch {
	case runs.Ended(err):
		return GroupProgress{Done: true, Failure: report.FailureOf(fault.New(fault.NotFound, "watch group "+g.String(), "it has ended"))}, nil
	case err != nil:
		return GroupProgress{Unanswered: connect.Message(err).Error()}, nil
	}
	done, err := groupview.GroupDone(g, s, time.Now())
	return GroupProgress{Group: &s, Done: done, Failure: report.FailureOf(err)}, nil
}

func (a follower) Obstacles(ctx context.Context, r ObstaclesQuery) (out Obstacles, err error) {
	name, id := r.Run.Cluster, r.Run.WorkflowID()
	if r.Group != "" {
		g, err := runs.ParseGroup(r.Group)
		if err != nil {
			return out, err
		}
		name, id = g.Cluster, g.WorkflowID()
	}
	t, err := a.temporalFor(ctx, name)
	switch {
	case err != nil:
	case r.Unanswered != "":
		out.Texts = []string{a.queue.Watching(t, id).Silence(ctx, errors.New(r.Unanswered))}
	default:
		out.Texts, err = a.queue.Watching(t, id).Obstacles(ctx)
	}
	return out, err
}

func (a follower) NodeWorkOutcome(ctx context.Context, r NodeWorkQuery) (out NodeWorkOutcome, err error) {
	t, err := a.temporalFor(ctx, r.Cluster)
	if err != nil {
		return out, err
	}
	if slices.ContainsFunc(r.Work, func(w clusterview.NodeWork) bool { return w.Workflow != cluster.NodeWorkID(r.Cluster, w.Node) }) {
		return out, report.BadRequest{Err: fmt.Errorf("the work is not on nodes of cluster %s", r.Cluster)}
	}
	out.Texts, err = clusterview.AwaitNodeWork(ctx, t, r.Work)
	return out, err
}
