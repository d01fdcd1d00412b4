package clusterview

import (
	"cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// clusterState is Healthy only for a ready cluster of which all is known.
func clusterState(phase cluster.Phase, health string, problems []report.Problem) report.State {
	switch state := report.StateOf(problems); {
	case state != "":
		return state
	case phase == cluster.PhaseFailed:
		return report.Failed
	case phase == cluster.PhaseDeleted:
		return report.Deleted
	case phase == cluster.PhaseReleased:
		return report.Unmanaged
	case health != report.StateOK:
		return report.Unknown
	}
	return cmp.Or(map[cluster.Phase]report.State{
		cluster.PhaseReady: report.Healthy, cluster.PhaseCreating: report.Creating, cluster.PhaseDeleting: report.Deleting,
	}[phase], report.Unknown)
}

// runningState says whether the running operation goes on by itself.
func runningState(s ClusterStatus) report.State {
	switch u := s.Upgrade; {
	case u != nil && u.Blocked != "", u == nil && s.Progress != nil && s.Progress.Blocked != "", len(s.cutOff) > 0:
		return report.Blocked
	case u != nil && u.Paused, len(pausedWork(s.Doing)) > 0:
		return report.Paused
	case u != nil && u.PendingApproval != "":
		return report.NeedsApproval
	case s.Workers != "", s.misplaced.Has(cluster.LifecycleID(s.Cluster.Name)):
		return report.Waiting
	}
	return report.Running
}

// VersionChange is a change that has not reached all nodes. The record has the versions of a stage from its first node on.
type VersionChange struct {
	// Oldest are the versions of the nodes that it has not reached; empty if no running upgrade says that.
	Oldest plan.Versions `json:"oldest,omitzero"`
}

func versionChange(s ClusterStatus) *VersionChange {
	switch u := s.Upgrade; {
	case s.Phase != cluster.PhaseReady:
	case u != nil && len(u.Plan.Stages) > 0:
		return &VersionChange{Oldest: u.Plan.Stages[min(max(u.Stage, 1), len(u.Plan.Stages))-1].From}
	case len(s.Unfinished) > 0:
		return &VersionChange{}
	}
	return nil
}

// Describe returns the recorded versions, each with what nodes may run instead. c may be nil.
func (c *VersionChange) Describe(talos, kubernetes string) (string, string) {
	if c == nil {
		return talos, kubernetes
	}
	text := func(oldest, recorded string) string {
		switch oldest {
		case recorded:
			return recorded
		case "":
			return recorded + " in the spec"
		}
		return oldest + " to " + recorded
	}
	return text(c.Oldest.Talos, talos), text(c.Oldest.Kubernetes, kubernetes)
}
