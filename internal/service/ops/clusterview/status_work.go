package clusterview

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Work is a step or an activity that is under way.
type Work struct {
	// Node or Group is what it belongs to. Without them it belongs to the operation as a whole.
	Node  string    `json:"node,omitempty"`
	Group string    `json:"group,omitempty"`
	What  string    `json:"what"`
	Since time.Time `json:"since,omitzero"`
	// Until is when an activity gives up.
	Until time.Time `json:"until,omitzero"`
	// Waits is how far it is and what it waits for, as it was at the time Seen.
	Waits string    `json:"waits,omitempty"`
	Seen  time.Time `json:"seen,omitzero"`
	// Retried is why the last attempt of an activity has failed.
	Retried string `json:"retried,omitempty"`
	// Paused says that a person has paused the activity in Temporal.
	Paused bool `json:"paused,omitempty"`
	// Do is what a person can do if the wait does not end by itself.
	Do remedy.Remedy `json:"do,omitempty"`
}

// QueryWork adds what is under way: the steps of the running operation, and the activities of it, of its
// nodes and images, and of groups whose machines change. Temporal knows the activities without a worker.
func (s *ClusterStatus) QueryWork(ctx context.Context, t client.Client, payloads converter.DataConverter) {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	r := workReader{t, payloads, s.cli, s.brief}
	type owner struct {
		id string
		of Work
	}
	var owners []owner
	if l := s.Lifecycle; l != nil && l.Running {
		if s.Progress != nil {
			for _, step := range s.Progress.Steps {
				if step.State == api.StepDoing {
					s.Doing = append(s.Doing, Work{What: step.Name, Since: step.Started, Waits: step.Detail})
				}
			}
		}
		owners = append(owners, owner{id: cluster.LifecycleID(s.Cluster.Name)})
		for _, child := range l.Children {
			switch id := child.GetWorkflowId(); child.GetWorkflowTypeName() {
			case api.TypeUpgradeNode:
				owners = append(owners, owner{id, Work{Node: path.Base(id)}})
			case api.TypeHoldImage:
				owners = append(owners, owner{id: id})
			}
		}
	}
	for _, w := range s.NodeWork {
		owners = append(owners, owner{w.Workflow, Work{Node: w.Node}})
	}
	for _, g := range s.Groups {
		if slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady && m.Phase != api.MemberFailed }) {
			owners = append(owners, owner{runs.GroupName{Cluster: s.Cluster.Name, Group: g.Group}.WorkflowID(), Work{Group: g.Group}})
		}
	}
	found, errs := make([][]Work, len(owners)), make([]error, len(owners))
	var wg sync.WaitGroup
	for i, o := range owners {
		wg.Go(func() { found[i], errs[i] = r.activities(ctx, o.id, o.of) })
	}
	wg.Wait()
	for i, err := range errs {
		s.Doing = append(s.Doing, found[i]...)
		if err != nil && !runs.Ended(err) {
			s.Unknown = append(s.Unknown, connect.CLI.Fault("ask what "+owners[i].id+" does", err).Error())
		}
	}
}

// workReader reads the activities of workflows from Temporal.
type workReader struct {
	t        client.Client
	payloads converter.DataConverter
	cli      remedy.Temporal
	// onlyPaused leaves out the others, and so reads hardly any history.
	onlyPaused bool
}

// activities returns the pending activities of a workflow, each as a copy of the given work. Their summaries and
// first starts are in the history only; if that cannot be read, they are returned without, along with the error.
func (r workReader) activities(ctx context.Context, id string, of Work) ([]Work, error) {
	d, err := r.t.DescribeWorkflowExecution(ctx, id, "")
	if err != nil || !api.Running(d.GetWorkflowExecutionInfo().GetStatus()) {
		return nil, err
	}
	pending := slices.DeleteFunc(slices.Clone(d.GetPendingActivities()), func(p *workflowpb.PendingActivityInfo) bool {
		return groupview.WatchesNodes(p) || r.onlyPaused && !p.GetPaused() // addLastRead reads the former
	})
	scheduled := map[string]*historypb.HistoryEvent{}
	history := r.t.GetWorkflowHistory(ctx, id, d.GetWorkflowExecutionInfo().GetExecution().GetRunId(), false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for err == nil && len(scheduled) < len(pending) && history.HasNext() {
		var e *historypb.HistoryEvent
		e, err = history.Next()
		activity := e.GetActivityTaskScheduledEventAttributes().GetActivityId()
		if slices.ContainsFunc(pending, func(p *workflowpb.PendingActivityInfo) bool { return p.GetActivityId() == activity }) {
			scheduled[activity] = e
		}
	}
	var out []Work
	for _, p := range pending {
		w := r.describe(of, p, scheduled[p.GetActivityId()])
		if w.Paused = p.GetPaused(); w.Paused {
			w.Do = groupview.UnpauseAdvice(r.cli, id, p.GetActivityId())
		}
		out = append(out, w)
	}
	slices.SortFunc(out, func(a, b Work) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.What, b.What)) })
	return out, err
}

// describe completes work by a pending activity. Payloads that cannot be decoded are left out: they may be
// encrypted with a key that this command does not have.
func (r workReader) describe(w Work, p *workflowpb.PendingActivityInfo, scheduled *historypb.HistoryEvent) Work {
	w.What = p.GetActivityType().GetName()
	if scheduled != nil {
		w.Since = scheduled.GetEventTime().AsTime()
	}
	if summary := scheduled.GetUserMetadata().GetSummary(); summary != nil {
		_ = r.payloads.FromPayload(summary, &w.What)
	}
	if until := p.GetExpirationTime().AsTime(); until.After(p.GetScheduledTime().AsTime()) && p.GetActivityType().GetName() != api.ActivityWatchGroup {
		w.Until = until
	}
	var last api.Observation
	if details := p.GetHeartbeatDetails(); details != nil && r.payloads.FromPayloads(details, &last) == nil && last.String() != "" {
		w.Waits, w.Seen, w.Do = last.String(), p.GetLastHeartbeatTime().AsTime(), last.Advice()
	}
	if failure := p.GetLastFailure(); failure != nil {
		w.Retried = "its worker did not report in time"
		if app, ok := errors.AsType[*temporal.ApplicationError](codec.FailureConverter(r.payloads, false).FailureToError(failure)); ok {
			w.Retried = app.Message()
		}
		if groupview.EndedNotYet(p) {
			w.Waits, w.Retried = cmp.Or(w.Waits, w.Retried), ""
		}
	}
	return w
}

// pausedWork returns the activities that go on only when a person unpauses them.
func pausedWork(all []Work) []report.Problem {
	var out []report.Problem
	for _, w := range all {
		if w.Paused {
			out = append(out, report.Problem{Group: w.Group, Node: w.Node, What: "an activity is paused in Temporal: " + w.What, Do: w.Do})
		}
	}
	return out
}
