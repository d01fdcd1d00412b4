package ops

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// addLastRead asks Temporal when the monitor or the group's own watch has last found its nodes unchanged. Without an answer the group's
// own time stays, which is older. It also learns whether those reads are paused.
func addLastRead(ctx context.Context, m *monitors, t client.Client, payloads converter.DataConverter, at remedy.Temporal, id string, g *api.GroupStatus) {
	if g.ReadLife, g.MonitorLife = cmp.Or(g.MonitorLife, g.ReadLife), 0; g.Read.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	d, _ := t.DescribeWorkflowExecution(ctx, id, "")
	for _, p := range d.GetPendingActivities() {
		var read time.Time
		switch queue := d.GetWorkflowExecutionInfo().GetTaskQueue(); {
		case !watchesNodes(p) || p.GetState() == enumspb.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED:
			continue
		case p.GetActivityType().GetName() == api.ActivityAwaitChange:
			v := m.of(ctx, t, payloads, queue)
			if read = time.Unix(v.Read[id], 0); v.Activity.GetPaused() && api.Running(v.Run.GetStatus()) {
				g.PausedWatch = unpauseAdvice(at, api.MonitorID(queue), v.Activity.GetActivityId())
			}
		case endedNotYet(p):
			read = p.GetLastAttemptCompleteTime().AsTime()
		}
		if g.Silent.IsZero() && read.After(g.Read) {
			g.Read = read
		}
		if p.GetPaused() {
			g.PausedWatch = unpauseAdvice(at, id, p.GetActivityId())
		}
	}
}

// watchesNodes reports whether an activity is one of those that a group has pending at rest.
func watchesNodes(p *workflowpb.PendingActivityInfo) bool {
	name := p.GetActivityType().GetName()
	return name == api.ActivityWatchNodes || name == api.ActivityAwaitChange
}

// monitors keeps the last answer about a monitor for a moment: it names all groups, and a list asks for each of them.
type monitors struct{ last atomic.Pointer[askedMonitor] }

type askedMonitor struct {
	api.MonitorView
	queue string
	at    time.Time
}

// of returns the monitor of a task queue; without an answer, one that has read nothing.
func (m *monitors) of(ctx context.Context, t client.Client, payloads converter.DataConverter, queue string) api.MonitorView {
	if last := m.last.Load(); last != nil && last.queue == queue && time.Since(last.at) < time.Second {
		return last.MonitorView
	}
	v, err := api.DescribeMonitor(ctx, t, payloads, queue)
	if err == nil {
		m.last.Store(&askedMonitor{v, queue, time.Now()})
	}
	return v
}

// endedNotYet reports whether the last attempt of an activity has ended without a fault, because what it waits for has not happened.
func endedNotYet(p *workflowpb.PendingActivityInfo) bool {
	return p.GetLastFailure().GetApplicationFailureInfo().GetType() == string(fault.NotYet)
}

// unpauseAdvice is the remedy for an activity that is paused in Temporal.
func unpauseAdvice(at remedy.Temporal, workflowID, activityID string) remedy.Remedy {
	return "unpause it in the Temporal UI, or with: " + remedy.UnpauseActivity(at, workflowID, activityID)
}

// readTooOld reports whether the nodes of a group should have been read again long ago.
func readTooOld(g api.GroupStatus, now time.Time) bool {
	return !g.Read.IsZero() && now.Sub(g.Read) > g.ReadLife && now.Sub(g.Watched) > g.ReadLife
}

// nodesUnknown reports whether nodes that were ready may not be so any more, without the group knowing it.
func nodesUnknown(g api.GroupStatus, now time.Time) bool {
	return !g.Silent.IsZero() || g.PausedWatch != "" || readTooOld(g, now)
}

// AsKnown returns a group for display: its nodes are ready only while that is known, and new machines have their deadlines in their notes.
func AsKnown(g api.GroupStatus, now time.Time) api.GroupStatus {
	g.Members = slices.Clone(g.Members)
	for i := range g.Members {
		switch m := &g.Members[i]; {
		case m.Ready() && nodesUnknown(g, now):
			m.Phase, m.Since = phaseUnknown, g.Silent
		case m.Deadline.After(now):
			m.Note = strings.TrimSpace(m.Note + " [deadline " + m.Deadline.Local().Format(time.TimeOnly) + "]")
		}
	}
	return g
}

// knowsNodes reports whether all groups of the record have answered, and know their nodes.
func (s ClusterStatus) knowsNodes(now time.Time) bool {
	return !s.unasked && len(s.Groups) >= len(s.record.GroupWorkflows) &&
		!slices.ContainsFunc(s.Groups, func(g api.GroupStatus) bool { return nodesUnknown(g, now) })
}

// phaseText is the phase for people. The record says ready from the creation until the deletion, whatever becomes of the nodes.
func (s ClusterStatus) phaseText(now time.Time) string {
	if s.Phase == cluster.PhaseReady && !s.knowsNodes(now) {
		return "unknown (recorded as ready)"
	}
	if at := s.record.Released.At; !at.IsZero() {
		return "unmanaged since " + at.Local().Format(time.DateOnly)
	}
	return string(s.Phase)
}

// Conclude sets the problems, the health and what else is derived, when all has been asked.
func (s *ClusterStatus) Conclude(now time.Time) {
	s.Problems, s.PhaseText, s.Nodes = s.bindResumes(forCluster(s.problems(now), s.Cluster, s.Lifecycle)), s.phaseText(now), s.nodes(now)
	s.WaitsForPerson = waitsForPerson(s.Problems) || s.Owner != nil && s.Owner.State == gitops.FollowApproval
	s.uncounted = s.Phase == cluster.PhaseReady && !s.knowsNodes(now)
	switch {
	case s.uncounted:
		s.Health = StateUnknown
	case len(s.Problems) > 0:
		s.Health = StateProblem
	case len(s.Unknown) > 0:
		s.Health = StateUnknown
	default:
		s.Health = StateOK
	}
}

// ReadAgo says how old the state of a group's nodes is, to follow their count; empty if they count as unknown, or none is ready.
func ReadAgo(g api.GroupStatus, now time.Time) string {
	if g.Read.IsZero() || nodesUnknown(g, now) {
		return ""
	}
	return ", read " + max(now.Sub(g.Read), 0).Round(time.Second).String() + " ago"
}
