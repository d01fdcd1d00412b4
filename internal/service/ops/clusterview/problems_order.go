package clusterview

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// Ranks of problems. The remedy of each works only without those before it: nothing is replaced while the Kubernetes API is down, and no
// change goes on with a node that is.
const (
	rankOutage = iota
	rankLostNode
	rankOther
)

// mayReboot is for how long what is down may just be rebooting for an operation.
const mayReboot = 2 * time.Minute

func rankOf(s ClusterStatus, p report.Problem, now time.Time) int {
	has := func(kind report.ActionKind) bool {
		return slices.ContainsFunc(p.Actions, func(a report.Action) bool { return a.Kind == kind })
	}
	down := !p.Down.IsZero() && now.Sub(p.Down) >= mayReboot
	switch {
	case p.Node == "" && (down || has(report.ActionRestore)):
		return rankOutage
	case down:
		return rankLostNode
	case has(report.ActionReplace) && p.Group == cluster.ControlPlaneGroup && s.Lifecycle != nil && s.Lifecycle.Type == api.TypeReplaceNode:
		return rankLostNode // repair may have begun that run, and then nobody has a command to repeat
	}
	return rankOther
}

// causesFirst orders problems so that the first remedy works. Other unfinished work than a change or a replacement, such as a rotation,
// explains nodes that are down, and an operation that replaces no node has to end first.
func causesFirst(s ClusterStatus, all []report.Problem, now time.Time) {
	switch l := s.Lifecycle; {
	case s.Phase != cluster.PhaseReady, s.record.Rotation != nil:
	case l != nil && l.Failed() && !slices.Contains([]string{api.TypeApplyCluster, api.TypeRollingUpgrade, api.TypeReplaceNode}, l.Type):
	case l != nil && l.Running && (s.Upgrade == nil || !s.Upgrade.TakesReplacement || isHeldByLoss(s, now)):
	default:
		slices.SortStableFunc(all, func(a, b report.Problem) int { return rankOf(s, a, now) - rankOf(s, b, now) })
	}
}

// isHeldByLoss reports whether something is down that cannot be repaired while the upgrade runs.
func isHeldByLoss(s ClusterStatus, now time.Time) bool {
	return slices.ContainsFunc(s.ofGroups, func(p report.Problem) bool {
		rank := rankOf(s, p, now)
		return rank == rankOutage || rank == rankLostNode && !s.Upgrade.TakesReplacement
	})
}
