package nodegroup

import (
	"cmp"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// leavesFor sets why a member leaves, and waives the drain and the check for local volumes if they do not bind that reason.
func (g *group) leavesFor(m *api.Member, reason plan.DisruptionReason) {
	binding := reason.Limits()
	m.Reason, m.Drain = reason, m.Drain && binding.Budgets
	if !binding.LocalVolumes || reason.IsByHand() && !g.asksConsent {
		m.PendingVolumeCheck = nil
		if !reason.IsByHand() { // nothing takes the other removals back
			m.PendingResetCheck = nil
		}
	}
}

// removalOf is the removal of a member. One that cannot be taken back any more is finished.
func (g *group) removalOf(m *api.Member) *runbook.Disruption {
	reason := cmp.Or(m.Reason, plan.ForScaleDown) // an older release has removed it
	if m.PendingVolumeCheck == nil {
		return g.Continued(reason)
	}
	return g.Disruption(reason).Under(changePause{g})
}

// ending is the deletion of all machines, which the sender of the signal end has admitted.
func (r *run) ending() *runbook.Disruption {
	if r.endsWithCluster {
		return r.Continued(plan.ForDeletion)
	}
	return r.Continued(plan.ForChange)
}

// changePause is the pause of the cluster's changes, which outlives their runs. A change asks for a removal only with its approval and
// within a window, and the removal is finished when that closes.
type changePause struct{ group *group }

// Hold implements runbook.Limits.
func (p changePause) Hold(ctx workflow.Context, binding plan.DisruptionLimits) (bool, error) {
	if !binding.Pause {
		return false, nil
	}
	g := p.group
	holder, err := runbook.Call(ctx, &g.Caller, g.Short("check whether the change is paused"), runbook.A.Locks.FindHolder,
		temporalact.FindHolderInput{WorkflowID: cluster.LifecycleID(g.in.Cluster.Name), PauseOf: g.in.Cluster.Name})
	return holder.Paused, err
}

// Await implements runbook.Limits. It fails instead of waiting, and the group tries the removal again from its beginning.
func (p changePause) Await(workflow.Context, plan.DisruptionLimits) error {
	return runbook.Fail(fault.Conflict, "the change that removes it is paused; continue with: %s", remedy.EndPause(p.group.in.Cluster.Name))
}
