package groupview

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// AddLastRead asks Temporal when the monitor or the group's own watch has last found its nodes unchanged. Without an answer the group's
// own time stays, which is older. It also learns whether those reads are paused.
func AddLastRead(ctx context.Context, m *runs.Monitors, t client.Client, payloads converter.DataConverter, at remedy.Temporal, id string, g *api.GroupStatus) {
	if g.ReadLife, g.MonitorLife = cmp.Or(g.MonitorLife, g.ReadLife), 0; g.Read.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	d, _ := t.DescribeWorkflowExecution(ctx, id, "")
	for _, p := range d.GetPendingActivities() {
		var read time.Time
		switch queue := d.GetWorkflowExecutionInfo().GetTaskQueue(); {
		case !WatchesNodes(p) || p.GetState() == enumspb.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED:
			continue
		case p.GetActivityType().GetName() == api.ActivityAwaitChange:
			v := m.Of(ctx, t, payloads, queue)
			if read = time.Unix(v.Read[id], 0); v.Activity.GetPaused() && api.Running(v.Run.GetStatus()) {
				g.PausedWatch = UnpauseAdvice(at, api.MonitorID(queue), v.Activity.GetActivityId())
			}
		case EndedNotYet(p):
			read = p.GetLastAttemptCompleteTime().AsTime()
		}
		if g.Silent.IsZero() && read.After(g.Read) {
			g.Read = read
		}
		if p.GetPaused() {
			g.PausedWatch = UnpauseAdvice(at, id, p.GetActivityId())
		}
	}
}

// WatchesNodes reports whether an activity is one of those that a group has pending at rest.
func WatchesNodes(p *workflowpb.PendingActivityInfo) bool {
	name := p.GetActivityType().GetName()
	return name == api.ActivityWatchNodes || name == api.ActivityAwaitChange
}

// EndedNotYet reports whether the last attempt of an activity has ended without a fault, because what it waits for has not happened.
func EndedNotYet(p *workflowpb.PendingActivityInfo) bool {
	return p.GetLastFailure().GetApplicationFailureInfo().GetType() == string(fault.NotYet)
}

// UnpauseAdvice is the remedy for an activity that is paused in Temporal.
func UnpauseAdvice(at remedy.Temporal, workflowID, activityID string) remedy.Remedy {
	return "unpause it in the Temporal UI, or with: " + remedy.UnpauseActivity(at, workflowID, activityID)
}

// NodesUnknown reports whether nodes that were ready may not be so any more, without the group knowing it.
func NodesUnknown(g api.GroupStatus, now time.Time) bool {
	return !g.Silent.IsZero() || g.PausedWatch != "" || g.ReadTooOld(now)
}

// AsKnown returns a group for display: its nodes are ready only while that is known, and new machines have their deadlines in their notes.
func AsKnown(g api.GroupStatus, now time.Time) api.GroupStatus {
	g.Members = slices.Clone(g.Members)
	for i := range g.Members {
		switch m := &g.Members[i]; {
		case m.Ready() && NodesUnknown(g, now):
			m.Phase, m.Since = PhaseUnknown, g.Silent
		case m.Deadline.After(now):
			m.Note = strings.TrimSpace(m.Note + " [deadline " + m.Deadline.Local().Format(time.TimeOnly) + "]")
		}
	}
	return g
}
