package ops

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupReader reads node groups.
type GroupReader struct{ queue *TaskQueue }

// GroupView is the answer of a group or, while no worker runs, the content of its memo.
type GroupView struct {
	Name string `json:"name"` // CLUSTER/GROUP
	api.GroupStatus
	Counts Counts `json:"counts"`
	// Stale is why the group did not answer. Its latest requests are missing then.
	Stale string `json:"stale,omitempty"`
	// Lost says that the cluster has this group, but its workflow does not run. Only the name is known then.
	Lost     bool      `json:"lost,omitempty"`
	Problems []Problem `json:"troubles,omitempty"`
	Warned
}

// GroupQuery names a node group, as CLUSTER/GROUP.
type GroupQuery struct {
	Group string `json:"group"`
}

func (r *GroupQuery) subject() Subject { return ofGroup(r.Group, nil) }

// GroupList has node groups. Those whose workflows do not run come first.
type GroupList struct {
	Groups []GroupView `json:"groups"`
	Warned
}

func (a reader) Groups(ctx context.Context, r ClusterQuery) (out GroupList, err error) {
	only := r.Cluster
	if only != "" && !dnsLabel.MatchString(only) {
		return out, badRequest{fmt.Errorf("%q is not the name of a cluster", only)}
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	names, err := runningGroups(ctx, t, only)
	if err != nil {
		return out, err
	}
	groups := GroupReader{a.queue}
	views := groups.QueryGroups(ctx, t, groups.withMisplaced(ctx, t, only, names))
	out.Groups = append(a.unlisted(ctx, t, only, views), views...)
	for i := range out.Groups {
		out.Groups[i].conclude(time.Now())
	}
	return out, nil
}

func (a reader) Group(ctx context.Context, r GroupQuery) (GroupView, error) {
	g, err := ParseGroup(r.Group)
	if err != nil {
		return GroupView{}, err
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return GroupView{}, err
	}
	v, err := GroupReader{a.queue}.queryGroup(ctx, t, g)
	v.conclude(time.Now())
	return v, err
}

func (v *GroupView) conclude(now time.Time) {
	v.Problems = forCluster(GroupProblems(v.GroupStatus, now), v.Cluster, nil)
}

// NewGroupReader reads node groups for a command that has a connection.
func NewGroupReader(q *TaskQueue) GroupReader { return GroupReader{q} }

// runningGroups lists the groups that run or have just ended, of one cluster or of all, by name.
func runningGroups(ctx context.Context, t client.Client, only string) ([]GroupName, error) {
	query := "IchorKind = 'group' AND " + api.ListedGroups(time.Now())
	if only != "" {
		query += " AND IchorCluster = '" + only + "'"
	}
	out := []GroupName{}
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, NextPageToken: page})
		if err != nil {
			return nil, connect.CLI.Fault("list node groups", err)
		}
		for _, e := range r.GetExecutions() {
			parts := strings.Split(e.GetExecution().GetWorkflowId(), "/")
			if len(parts) == 4 && !slices.Contains(out, GroupName{Cluster: parts[1], Group: parts[3]}) {
				out = append(out, GroupName{Cluster: parts[1], Group: parts[3]})
			}
		}
		if page = r.GetNextPageToken(); len(page) == 0 {
			break
		}
	}
	slices.SortFunc(out, func(a, b GroupName) int { return strings.Compare(a.String(), b.String()) })
	return out, nil
}

// withMisplaced adds the groups that wait on another task queue. One that has not begun lacks the attributes by which groups are listed.
func (a GroupReader) withMisplaced(ctx context.Context, t client.Client, only string, names []GroupName) []GroupName {
	prefix := "cluster/"
	if only != "" {
		prefix = cluster.GroupID(only, "")
	}
	for _, s := range a.queue.MisplacedRuns(ctx, t, []string{prefix}) {
		if g := (GroupName{Cluster: ClusterOfID(s.id), Group: path.Base(s.id)}); g.WorkflowID() == s.id && !slices.Contains(names, g) {
			names = append(names, g)
		}
	}
	return names
}

// unlisted returns the groups that the records of ready clusters have and views lack. While an operation runs, it may be starting or
// removing them. If the store cannot be read there are none, since this command also serves installations without one.
func (a reader) unlisted(ctx context.Context, t client.Client, only string, views []GroupView) []GroupView {
	var out []GroupView
	for _, rec := range a.readyRecords(ctx, only) {
		for _, g := range GroupsOf(rec.Ref.Name, rec) {
			if slices.ContainsFunc(views, func(v GroupView) bool { return v.Name == g.String() }) {
				continue
			}
			v, err := GroupReader{a.queue}.queryGroup(ctx, t, g)
			if err == nil { // Temporal has not indexed it yet
				out = append(out, v)
			} else if l, lerr := DescribeRun(ctx, t, g.Cluster); fault.Is(err, fault.NotFound) && lerr == nil && (l == nil || !l.Running) {
				out = append(out, GroupView{Name: g.String(), Lost: true})
			}
		}
	}
	return out
}

// queriesAtOnce limits concurrent queries. Each takes about 2 ms of a worker.
const queriesAtOnce = 16

// QueryGroups queries groups concurrently. Those that have ended since they were listed are left out.
func (a GroupReader) QueryGroups(ctx context.Context, t client.Client, names []GroupName) []GroupView {
	answers := make([]*GroupView, len(names))
	free := make(chan struct{}, queriesAtOnce)
	var wg sync.WaitGroup
	for i, g := range names {
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			v, err := a.queryGroup(ctx, t, g)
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

// queryGroup queries a group, and reads its memo if it does not answer.
func (a GroupReader) queryGroup(ctx context.Context, t client.Client, g GroupName) (GroupView, error) {
	v := GroupView{Name: g.String()}
	if s := a.queue.StrandedRun(ctx, t, g.WorkflowID()); s.misplaced() {
		saved, err := a.groupFromMemo(ctx, t, g)
		if err != nil {
			return v, s.err(fault.Unavailable, "ask group "+g.String())
		}
		saved.Stale = s.Problem().String()
		return saved, nil
	}
	s, err := GroupOf(ctx, t, g.WorkflowID())
	if err == nil {
		addLastRead(ctx, &a.queue.monitors, t, a.queue.in.Payloads(), a.queue.in.TemporalCLI(), g.WorkflowID(), &s)
		v.GroupStatus, v.Counts = s, CountMembers(AsKnown(s, time.Now()))
		return v, nil
	}
	if Ended(err) {
		return v, g.notRunning()
	}
	if errors.Is(err, context.Canceled) {
		return v, err
	}
	v, merr := a.groupFromMemo(ctx, t, g)
	if merr != nil {
		return v, connect.CLI.Fault("ask group "+g.String(), err)
	}
	v.Stale = "the group does not answer: " + a.queue.noAnswerReason(ctx, t, g.WorkflowID(), err)
	return v, nil
}

// groupFromMemo returns a group according to its memo.
func (a GroupReader) groupFromMemo(ctx context.Context, t client.Client, g GroupName) (GroupView, error) {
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
func (a GroupReader) Memo(ctx context.Context, t client.Client, g GroupName) (api.GroupFacts, api.GroupMemo, error) {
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
		if err := a.queue.in.Payloads().FromPayload(p, to); err != nil {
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

// GroupsOf are the names of a cluster's groups, from the ids of their workflows.
func GroupsOf(name string, rec cluster.Record) []GroupName {
	var out []GroupName
	for _, id := range rec.GroupWorkflows {
		if _, g, ok := strings.Cut(id, "/group/"); ok {
			out = append(out, GroupName{Cluster: name, Group: g})
		}
	}
	return out
}
