package clusterview

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// lockOut returns the problem of a worker that the nodes refuse, and the status without what follows from that: the failure of the last
// run, and groups that cannot be started.
func lockOut(s ClusterStatus) (ClusterStatus, []report.Problem) {
	planes := groupview.ControlPlanesIn(s.Groups)
	if isLockedOutWithoutGroups(s.record, s.lost) {
		s.lost = nil
	} else if !planes.LockedOut {
		return s, nil
	}
	var p report.Problem
	if p.What, p.Do = plan.LockOut(s.record); !planes.Silent.IsZero() { // dead machines look the same
		p.Do += "; if its address has not changed, " + groupview.NodesUnreadable(planes).Do
	}
	if s.Lifecycle != nil && s.Lifecycle.Failed() {
		s.Lifecycle, s.Failure = nil, ""
	}
	return s, []report.Problem{p}
}

// isLockedOutWithoutGroups reports whether a worker has seen a lock-out in the place of the control planes' lost group.
func isLockedOutWithoutGroups(rec cluster.Record, lost []string) bool {
	return rec.Temporal.LockedOut && slices.Contains(lost, cluster.ControlPlaneGroup)
}
