// Package groupview reads node groups, also without a worker, and concludes their problems.
package groupview

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupReader reads node groups.
type GroupReader struct{ queue *runs.TaskQueue }

// GroupView is the answer of a group or, while no worker runs, the content of its memo.
type GroupView struct {
	Name string `json:"name"` // CLUSTER/GROUP
	api.GroupStatus
	Counts Counts `json:"counts"`
	// Stale is why the group did not answer. Its latest requests are missing then.
	Stale string `json:"stale,omitempty"`
	// Lost says that the cluster has this group, but its workflow does not run. Only the name is known then.
	Lost     bool             `json:"lost,omitempty"`
	Problems []report.Problem `json:"troubles,omitempty"`
	// Notes are those of report.Findings.
	Notes []report.Problem `json:"notes,omitempty"`
	report.Warned
}

// Conclude sets the conditions and the problems of the group.
func (v *GroupView) Conclude(now time.Time) {
	if !v.Lost {
		c := Cluster{Stale: v.Stale}.Conclude([]api.GroupStatus{v.GroupStatus}, now)
		v.GroupStatus, v.Problems, v.Notes = c.Groups[0], runs.ForCluster(c.Problems, v.Cluster, nil), c.Notes
	}
}

// NewGroupReader reads node groups for a command that has a connection.
func NewGroupReader(q *runs.TaskQueue) GroupReader { return GroupReader{q} }

// WithMisplaced adds the groups that wait on another task queue. One that has not begun lacks the attributes by which groups are listed.
func (a GroupReader) WithMisplaced(ctx context.Context, t client.Client, only string, names []runs.GroupName) []runs.GroupName {
	prefix := "cluster/"
	if only != "" {
		prefix = cluster.GroupID(only, "")
	}
	for _, s := range a.queue.MisplacedRuns(ctx, t, []string{prefix}) {
		if g := (runs.GroupName{Cluster: runs.ClusterOfID(s.ID), Group: path.Base(s.ID)}); g.WorkflowID() == s.ID && !slices.Contains(names, g) {
			names = append(names, g)
		}
	}
	return names
}

// QueriesAtOnce limits concurrent queries. Each takes about 2 ms of a worker.
const QueriesAtOnce = 16

// QueryGroups queries groups concurrently. Those that have ended since they were listed are left out.
func (a GroupReader) QueryGroups(ctx context.Context, t client.Client, names []runs.GroupName) []GroupView {
	answers := make([]*GroupView, len(names))
	free := make(chan struct{}, QueriesAtOnce)
	var wg sync.WaitGroup
	for i, g := range names {
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			v, err := a.QueryGroup(ctx, t, g)
			switch {
			case err == nil:
				answers[i] = &v
			case !fault.Is(err, fault.NotFound):
				answers[i] = &GroupView{Name: g.String(), Stale: err.Error()}
			}
		})
	}
	wg.Wait()
	out := []GroupView{}
	for _, v := range answers {
		if v != nil {
			out = append(out, *v)
		}
	}
	return out
}

// QueryGroup queries a group, and reads its memo if it does not answer.
func (a GroupReader) QueryGroup(ctx context.Context, t client.Client, g runs.GroupName) (GroupView, error) {
	v := GroupView{Name: g.String()}
	if s := a.queue.StrandedRun(ctx, t, g.WorkflowID()); s.Misplaced() {
		saved, err := a.GroupFromMemo(ctx, t, g)
		if err != nil {
			return v, s.Err(fault.Unavailable, "ask group "+g.String())
		}
		saved.Stale = s.Problem().String()
		return saved, nil
	}
	s, err := runs.GroupOf(ctx, t, g.WorkflowID())
	if err == nil {
		AddLastRead(ctx, &a.queue.Monitors, t, a.queue.Installation.Payloads(), a.queue.Installation.TemporalCLI(), g.WorkflowID(), &s)
		v.GroupStatus, v.Counts = s, CountMembers(AsKnown(s, time.Now()))
		return v, nil
	}
	if runs.Ended(err) {
		return v, g.NotRunning()
	}
	if errors.Is(err, context.Canceled) {
		return v, err
	}
	v, merr := a.GroupFromMemo(ctx, t, g)
	if merr != nil {
		return v, connect.CLI.Fault("ask group "+g.String(), err)
	}
	v.Stale = "the group does not answer: " + a.queue.NoAnswerReason(ctx, t, g.WorkflowID(), err)
	return v, nil
}

// GroupFromMemo returns a group according to its memo.
func (a GroupReader) GroupFromMemo(ctx context.Context, t client.Client, g runs.GroupName) (GroupView, error) {
	v := GroupView{Name: g.String()}
	facts, memo, err := a.Memo(ctx, t, g)
	if err != nil {
		return v, err
	}
	v.GroupFacts, v.Target, v.Generation, v.Ending, v.Counts = facts, memo.Target, memo.Generation, memo.Ending, countMemo(memo)
	if memo.Paused {
		v.Paused = &api.PauseStatus{}
	}
	for _, o := range memo.Others {
		m := api.GroupMember{MemberStatus: api.MemberStatus{ID: o.ID, Name: o.ID, Phase: o.Phase, ProviderID: o.ProviderID}, Instance: o.Instance}
		if o.Kind != "" {
			m.Failure = &api.Failure{Kind: o.Kind, Message: o.Message}
		}
		v.Members = append(v.Members, m)
	}
	return v, nil
}

// Memo reads the state that a group saves for readers without a worker.
func (a GroupReader) Memo(ctx context.Context, t client.Client, g runs.GroupName) (api.GroupFacts, api.GroupMemo, error) {
	var facts api.GroupFacts
	var state api.GroupMemo
	d, err := t.DescribeWorkflow(ctx, g.WorkflowID(), "")
	if err != nil {
		return facts, state, err
	}
	for name, to := range map[string]any{api.MemoFacts: &facts, api.MemoState: &state} {
		p := d.Memo.GetFields()[name]
		if p == nil {
			return facts, state, fault.New(fault.NotFound, "read the memo of group "+g.String(), "it has no field %s", name)
		}
		if err := a.queue.Installation.Payloads().FromPayload(p, to); err != nil {
			return facts, state, err
		}
	}
	return facts, state, nil
}

// countMemo counts the members in a memo.
func countMemo(m api.GroupMemo) Counts {
	c := Counts{Ready: m.Ready}
	for _, r := range m.Wanted {
		c.Creating += r.To - r.From + 1
	}
	for _, o := range m.Others {
		c.add(o.Phase)
	}
	return c
}
