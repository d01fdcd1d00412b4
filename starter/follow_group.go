package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// followGroup shows a group until every member is ready, or until the others have failed or are
// paused, which is an error. When ctx ends first, the group continues.
func followGroup(ctx context.Context, rc *cli.RunControl, g runs.GroupName, what string, begun time.Time) (api.GroupStatus, error) {
	via, query := rc.Operations(), ops.GroupQuery{Group: g.String()}
	v := rc.UI.NewView(g.String(), what)
	var s api.GroupStatus
	seen := members{}
	err := cli.Watch(ctx, func(ctx context.Context) cli.Answer {
		now, err := cli.Invoke(ctx, rc.UI, via, ops.GetGroupProgress, query)
		switch {
		case err != nil:
			return cli.Answer{Err: err}
		case now.Done && now.Group == nil:
			return cli.Answer{Err: now.Failure.Err(), Last: true}
		case now.Group == nil:
			return cli.Answer{Err: errors.New(now.Unanswered)}
		}
		s = *now.Group
		p := seen.progress(s, what, begun)
		return cli.Answer{Progress: &p, Err: now.Failure.Err(), Last: now.Done}
	}, nil, v, cli.ObstacleQuery{Via: via, Query: ops.ObstaclesQuery{Group: g.String()}})
	v.End()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(rc.UI.Err, "\nStopped watching; the group continues.\n  watch it again:  %s\n", remedy.Watch(g.String()))
		return api.GroupStatus{}, report.InterruptedError{}
	}
	return s, err
}

// members has the last members of a group, so that those that are missing in the next answer are shown as gone.
type members struct{ rows []api.MemberStatus }

// progress is a group in the form in which runs are shown.
func (m *members) progress(s api.GroupStatus, what string, begun time.Time) api.Progress {
	rows := groupview.MemberRows(s)
	for _, old := range m.rows {
		if !slices.ContainsFunc(rows, func(r api.MemberStatus) bool { return r.ID == old.ID }) {
			if old.Phase != api.MemberGone {
				old.Phase, old.Since, old.Note = api.MemberGone, time.Now(), ""
			}
			rows = append(rows, old)
		}
	}
	if rows == nil {
		rows = []api.MemberStatus{}
	}
	m.rows = rows
	detail := groupview.CountMembers(s).Describe(s.Target)
	for _, text := range groupview.Obstacles(api.GroupStatus{Ending: s.Ending, Paused: s.Paused, Backoff: s.Backoff}, time.Now()) {
		detail += "; " + text
	}
	return api.Progress{
		Cluster: s.Cluster, Kind: api.TypeScaleNodeGroup, Nodes: rows, Blocked: s.Blocked, Waits: s.Waits,
		Steps: []api.StepStatus{{Name: what, State: api.StepDoing, Started: begun, Detail: detail}},
	}
}
