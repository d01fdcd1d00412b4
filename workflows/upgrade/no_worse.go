package upgrade

import (
	"slices"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// HasTurns reports whether this change has disturbed nodes, or an earlier operation has left one worse.
func (s *Scope) HasTurns(ctx workflow.Context) bool {
	return runbook.Since(ctx, runbook.Release3) && len(s.State.Baselines)+len(s.State.Skipped)+len(s.Cluster.Resolved.Record.NodeBaselines) > 0
}

// TurnKind is that of the change.
func (s *Scope) TurnKind() cluster.TurnKind {
	if s.State.Fix == upgradeplan.Reverts {
		return cluster.TurnOfRevert
	}
	return cluster.TurnOfChange
}

// keepBaselines keeps the first baseline of each node that has passed its turn, since a fault may show later.
func (s *Scope) keepBaselines(passed ...cluster.NodeBaseline) {
	for _, b := range passed {
		if !slices.ContainsFunc(s.State.Baselines, func(o cluster.NodeBaseline) bool { return o.Node.MachineID == b.Node.MachineID }) {
			b.Node = cluster.NodeAddress{MachineID: b.Node.MachineID} // its group knows the rest
			s.State.Baselines = append(s.State.Baselines, b)
		}
	}
}

// AwaitOthers is AwaitNoWorse before a change goes on to the nodes with some machine ids. It does not wait for those, since their turn may be
// their cure, nor for nodes that the pre-flight has accepted as broken. A revert waits for none.
func (c *Control) AwaitOthers(ctx workflow.Context, next []string) error {
	if c.State.Fix == upgradeplan.Reverts || !runbook.Since(ctx, runbook.Release3) {
		return nil
	}
	for _, n := range c.Cluster.Observed {
		if n.Broken() && c.State.Fix != "" {
			next = append(next, n.Machine)
		}
	}
	return c.AwaitNoWorse(ctx, next)
}

// AwaitNoWorse blocks while a node whose turn is past is worse than before it, unless it is skipped. spared is that of VerifyNodes.
func (c *Control) AwaitNoWorse(ctx workflow.Context, spared []string) error {
	for _, name := range c.State.Unreachable {
		spared = append(spared, c.Cluster.FindObserved(name).Machine)
	}
	for {
		out, err := runbook.Call(ctx, &c.Book.Caller, c.Book.Waiting("conditions of the changed nodes", c.Book.Timing().Joined/3), runbook.A.Watch.VerifyNodes,
			watch.VerifyNodesInput{
				Ref: c.Book.Ref(), Baselines: c.State.Baselines, Earlier: true, Corrective: c.State.Fix != "", Spared: spared,
				Accepted: slices.Concat(c.State.Skipped, c.PlanProgress.accepted),
			})
		switch kind := runbook.KindOf(err); {
		case kind != fault.NotYet && kind != fault.Unavailable && kind != fault.Ambiguous:
			c.keepBaselines(out.Successors...)
			c.PlanProgress.accepted = nil // the record has forgotten them, and their next turns count again
			return err
		case c.Book.Cancelled():
			return temporal.NewCanceledError()
		}
		for _, name := range c.Book.GroupNames() { // new machines can be skipped, too
			c.Cluster.Awaited = append(c.Cluster.Awaited, slices.DeleteFunc(slices.Clone(c.Book.Groups[name].Members), func(m api.MemberStatus) bool {
				id, _ := c.Cluster.identify(m.ID)
				return id != ""
			})...)
		}
		c.PlanProgress.worse = true
		err = c.WaitForOperator(ctx, "worse than before: "+runbook.MessageOf(err))
		if c.PlanProgress.worse = false; err != nil {
			return err
		}
	}
}

// awaitEarlier is AwaitOthers before a rollout starts nodes.
func (r *rollout) awaitEarlier(ctx workflow.Context) error {
	if !r.HasTurns(ctx) {
		return nil
	}
	var next []string
	for _, n := range r.PlanProgress.nodes {
		if n.State == upgradeplan.RolloutPending {
			next = append(next, n.Machine)
		}
	}
	return r.control.AwaitOthers(ctx, next)
}

// worseFirst moves the nodes that an earlier operation has left worse before the others of their role, so that a fix proves itself on them.
func worseFirst(items []upgradeplan.RolloutNode, worse []cluster.NodeBaseline) {
	rank := func(n upgradeplan.RolloutNode) (at int) {
		if n.Role != cluster.RoleControlPlane {
			at += 2
		}
		if !slices.ContainsFunc(worse, func(b cluster.NodeBaseline) bool { return b.Node.MachineID == n.Machine }) {
			at++
		}
		return at
	}
	if len(worse) > 0 {
		slices.SortStableFunc(items, func(a, b upgradeplan.RolloutNode) int { return rank(a) - rank(b) })
	}
}
