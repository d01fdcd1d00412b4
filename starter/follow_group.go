package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// followGroup shows a group until every member is ready, or until the others have failed or are
// paused, which is an error. When ctx ends first, the group continues.
func (a groupCommands) followGroup(ctx context.Context, t client.Client, g groupName, what string, begun time.Time) (api.GroupStatus, error) {
	v := a.newView(g.String(), what)
	var s api.GroupStatus
	seen := members{}
	err := watch(ctx, func(ctx context.Context) answer {
		now, err := groupOf(ctx, t, g.workflowID())
		switch {
		case ended(err):
			return answer{err: fault.New(fault.NotFound, "watch group "+g.String(), "it has ended"), last: true}
		case err != nil:
			return answer{err: err}
		}
		s = now
		p := seen.progress(s, what, begun)
		done, err := groupDone(g, s, time.Now())
		return answer{&p, err, done}
	}, nil, v, watched{a.queue, t, g.workflowID()})
	v.end()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(a.err, "\nStopped watching; the group continues.\n  watch it again:  %s\n", remedy.Watch(g.String()))
		return api.GroupStatus{}, interrupted{}
	}
	return s, err
}

// groupDone reports whether a group has no operation in progress, with an error unless it has its
// size.
func groupDone(g groupName, s api.GroupStatus, now time.Time) (bool, error) {
	c := countMembers(s)
	stop := func(kind fault.Kind, format string, args ...any) (bool, error) {
		return true, failRun(kind, "%s: %s: "+format, append([]any{g, c.describe(s.Target)}, args...)...)
	}
	var doing, waiting int
	var failed, sick []string
	for _, m := range s.Members {
		switch m.Phase {
		case api.MemberWanted:
			waiting++
		case api.MemberCreating, api.MemberBooting, api.MemberJoined, api.MemberDraining, api.MemberDeleting:
			doing++
		case api.MemberFailed:
			failed = append(failed, failureText(m))
		case api.MemberReady:
			if m.Degraded() {
				sick = append(sick, m.Name+": "+m.Note)
			}
		case api.MemberGone:
		}
	}
	waiting += max(0, s.Target-c.Ready-c.NotReady-c.Creating-c.Failed) // not listed yet
	switch {
	case s.Ending:
		return stop("", "the group is being deleted")
	case doing > 0:
		return false, nil
	case s.Paused != nil && waiting > 0:
		return stop(fault.Conflict, "%s; resume it with: %s", strings.Join(groupConditions(api.GroupStatus{Paused: s.Paused}, now), ""),
			remedy.ResumeGroup(g.cluster, g.group))
	case s.Blocked != "":
		return false, nil // it continues after ichor resume
	case waiting > 0 && (s.Backoff == nil || !s.Backoff.Until.After(now)):
		return false, nil
	case len(failed) > 0 || len(sick) > 0 || waiting > 0:
		return stop("", "%s", strings.Join(append(append(failed, sick...), groupConditions(api.GroupStatus{Backoff: s.Backoff, Failure: s.Failure}, now)...),
			"; "))
	}
	return true, nil
}

func failureText(m api.GroupMember) string {
	name := m.Name
	if name == "" {
		name = m.ID
	}
	if m.Failure == nil {
		return name + ": " + m.Note
	}
	return fmt.Sprintf("%s: %s (%s)", name, m.Failure.Message, m.Failure.Kind)
}

// members has the last members of a group, so that those that are missing in the next answer are shown as gone.
type members struct{ rows []api.MemberStatus }

// progress is a group in the form in which runs are shown.
func (m *members) progress(s api.GroupStatus, what string, begun time.Time) api.Progress {
	rows := memberRows(s)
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
	detail := countMembers(s).describe(s.Target)
	for _, text := range groupConditions(api.GroupStatus{Ending: s.Ending, Paused: s.Paused, Backoff: s.Backoff}, time.Now()) {
		detail += "; " + text
	}
	return api.Progress{
		Cluster: s.Cluster, Kind: api.TypeScaleNodeGroup, Nodes: rows, Blocked: s.Blocked, Waits: s.Waits,
		Steps: []api.StepStatus{{Name: what, State: api.StepDoing, Started: begun, Detail: detail}},
	}
}

// watchGroupOf is `ichor watch CLUSTER/GROUP`.
func (a groupCommands) watchGroupOf(ctx context.Context, name string) error {
	g, err := parseGroup(name)
	if err != nil {
		return err
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	return a.followAndReport(ctx, t, g, "watch", time.Now(), nil)
}
