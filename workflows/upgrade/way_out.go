package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// adviser tells people how to get on with a run that has stopped.
type adviser struct{ *Control }

// wayOut returns the end of the message of a run that has stopped: how to get on if a new version does not work. It is empty where
// that cannot be the cause. n is the node that has stopped the run, or nil. For Talos it reads what the nodes run now.
func (c adviser) wayOut(ctx workflow.Context, n *rollingNode) string {
	if c.PlanProgress.stage >= len(c.PlanProgress.Plan.Stages) {
		return ""
	}
	switch stage := c.PlanProgress.Plan.Stages[c.PlanProgress.stage].Stage; {
	case !stage.RaisesVersions() && (stage.Early == nil || c.State.FixFirst == ""), n == nil && !c.State.RolloutDue, n != nil && n.InDrain:
		return ""
	case n != nil && stage.Kind == upgradeplan.StageTalos:
		nodes := c.Cluster.Targets(func(m api.MemberStatus) bool { return m.Role == cluster.RoleControlPlane || m.ID == n.Machine })
		caller := &runbook.Caller{CloudContext: c.Book.CloudContext} // its failure blocks nothing: no rollback is named then
		out, _ := caller.ObserveNodes(ctx, caller.Short("read what "+n.Name+" runs"), talosact.ObserveNodesInput{Ref: c.Book.Ref(), Nodes: nodes})
		if i := slices.IndexFunc(out.Nodes, func(o upgradeplan.UpgradeNode) bool { return o.Machine == n.Machine }); i > 0 {
			out.Nodes[0], out.Nodes[i] = out.Nodes[i], out.Nodes[0]
		}
		return "; " + string(upgradeplan.WayOut(c.Book.Ref().Name, out.Nodes, stage.From.Talos, true))
	}
	return "; " + string(plan.CorrectTheSpec())
}

// findWayOut notes the wayOut for a node that is blocked, beside the work on the others.
func (c adviser) findWayOut(ctx workflow.Context, n *rollingNode) {
	c.nodeAdvice = ""
	workflow.GoNamed(ctx, "way out", func(ctx workflow.Context) {
		if c.nodeAdvice = c.wayOut(ctx, n); c.nodeAdvice != "" {
			c.Page(ctx)
		}
	})
}

// firstFailed returns the first failed node of the rollout; nil if there is none.
func (c *PlanProgress) firstFailed() *rollingNode {
	if i := slices.IndexFunc(c.nodes, func(n *rollingNode) bool { return n.State == upgradeplan.RolloutFailed }); i >= 0 {
		return c.nodes[i]
	}
	return nil
}
