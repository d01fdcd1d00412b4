package clusterview

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// knowsNodes reports whether all groups of the record have answered, and know their nodes.
func (s ClusterStatus) knowsNodes(now time.Time) bool {
	return !s.unasked && len(s.Groups) >= len(s.record.GroupWorkflows) &&
		!slices.ContainsFunc(s.Groups, func(g api.GroupStatus) bool { return groupview.NodesUnknown(g, now) })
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
	addConditions(s, now)
	s.Problems, s.PhaseText, s.Nodes = s.bindResumes(runs.ForCluster(s.problems(now), s.Cluster, s.Lifecycle)), s.phaseText(now), s.nodes(now)
	s.WaitsForPerson = slices.ContainsFunc(s.Problems, report.Problem.WaitsForPerson)
	s.uncounted = s.Phase == cluster.PhaseReady && !s.knowsNodes(now)
	switch {
	case s.uncounted:
		s.Health = report.StateUnknown
	case len(s.Problems) > 0:
		s.Health = report.StateProblem
	case len(s.Unknown) > 0:
		s.Health = report.StateUnknown
	default:
		s.Health = report.StateOK
	}
	failed := s.failedBackups(true)
	s.State, s.Changing, s.Notes = clusterState(s.Phase, s.Health, s.Problems), versionChange(*s), append(s.Notes, failed...)
	if s.State == report.Healthy && len(failed)+len(s.Conditions.Notices()) > 0 {
		s.State = report.Degraded
	}
	if l := s.Lifecycle; l != nil && l.Running {
		l.State = runningState(*s)
	}
}

// ReadAgo says how old the state of a group's nodes is, to follow their count; empty if they count as unknown, or none is ready.
func ReadAgo(g api.GroupStatus, now time.Time) string {
	if g.Read.IsZero() || groupview.NodesUnknown(g, now) {
		return ""
	}
	return ", read " + max(now.Sub(g.Read), 0).Round(time.Second).String() + " ago"
}
