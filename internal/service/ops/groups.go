package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupQuery names a node group, as CLUSTER/GROUP.
type GroupQuery struct {
	Group string `json:"group"`
}

func (r *GroupQuery) subject() Subject { return ofGroup(r.Group, nil) }

// GroupList has node groups. Those whose workflows do not run come first.
type GroupList struct {
	Groups []groupview.GroupView `json:"groups"`
	report.Warned
}

func (a reader) Groups(ctx context.Context, r ClusterQuery) (out GroupList, err error) {
	only := r.Cluster
	if only != "" && !runs.DNSLabel.MatchString(only) {
		return out, report.BadRequest{Err: fmt.Errorf("%q is not the name of a cluster", only)}
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	names, err := runningGroups(ctx, t, only)
	if err != nil {
		return out, err
	}
	groups := groupview.NewGroupReader(a.queue)
	views := groups.QueryGroups(ctx, t, groups.WithMisplaced(ctx, t, only, names))
	out.Groups = append(a.unlisted(ctx, t, only, views), views...)
	for i := range out.Groups {
		out.Groups[i].Conclude(time.Now())
	}
	return out, nil
}

func (a reader) Group(ctx context.Context, r GroupQuery) (groupview.GroupView, error) {
	g, err := runs.ParseGroup(r.Group)
	if err != nil {
		return groupview.GroupView{}, err
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return groupview.GroupView{}, err
	}
	v, err := groupview.NewGroupReader(a.queue).QueryGroup(ctx, t, g)
	v.Conclude(time.Now())
	return v, err
}

// runningGroups lists the groups that run or have just ended, of one cluster or of all, by name.
func runningGroups(ctx context.Context, t client.Client, only string) ([]runs.GroupName, error) {
	query := "IchorKind = 'group' AND " + api.ListedGroups(time.Now())
	if only != "" {
		query += " AND IchorCluster = '" + only + "'"
	}
	out := []runs.GroupName{}
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, NextPageToken: page})
		if err != nil {
			return nil, connect.CLI.Fault("list node groups", err)
		}
		for _, e := range r.GetExecutions() {
			parts := strings.Split(e.GetExecution().GetWorkflowId(), "/")
			if len(parts) == 4 && !slices.Contains(out, runs.GroupName{Cluster: parts[1], Group: parts[3]}) {
				out = append(out, runs.GroupName{Cluster: parts[1], Group: parts[3]})
			}
		}
		if page = r.GetNextPageToken(); len(page) == 0 {
			break
		}
	}
	slices.SortFunc(out, func(a, b runs.GroupName) int { return strings.Compare(a.String(), b.String()) })
	return out, nil
}

// unlisted returns the groups that the records of ready clusters have and views lack. While an operation runs, it may be starting or
// removing them. If the store cannot be read there are none, since this command also serves installations without one.
func (a reader) unlisted(ctx context.Context, t client.Client, only string, views []groupview.GroupView) []groupview.GroupView {
	var out []groupview.GroupView
	for _, rec := range a.readyRecords(ctx, only) {
		for _, g := range runs.GroupsOf(rec.Ref.Name, rec) {
			if slices.ContainsFunc(views, func(v groupview.GroupView) bool { return v.Name == g.String() }) {
				continue
			}
			v, err := groupview.NewGroupReader(a.queue).QueryGroup(ctx, t, g)
			if err == nil { // Temporal has not indexed it yet
				out = append(out, v)
			} else if l, lerr := runs.DescribeRun(ctx, t, g.Cluster); fault.Is(err, fault.NotFound) && lerr == nil && (l == nil || !l.Running) {
				out = append(out, groupview.GroupView{Name: g.String(), Lost: true})
			}
		}
	}
	return out
}
