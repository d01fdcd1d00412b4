package upgrade

import (
	"slices"
	"time"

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

// IsWorse reports whether an earlier turn has left the node of a machine worse, or has not compared it.
func (s *Scope) IsWorse(machine string) bool {
	return slices.ContainsFunc(s.Cluster.Resolved.Record.NodeBaselines, func(b cluster.NodeBaseline) bool { return b.Node.MachineID == machine })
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
// their cure. Nor does a fix wait for nodes that the pre-flight has accepted as broken, or that it replaces later.
// A revert waits only for those that a revert has left worse.
func (c *Control) AwaitOthers(ctx workflow.Context, next []string) error {
	return awaitOthers(ctx, c, next, watch.VerifyNodesInput{})
}

// awaitOthers is AwaitOthers with what else an input asks for.
func awaitOthers(ctx workflow.Context, c *Control, next []string, in watch.VerifyNodesInput) error {
	if !runbook.Since(ctx, runbook.Release3) {
		return nil
	}
	for _, n := range c.Cluster.Observed {
		if c.State.Fix != "" && (n.Broken() || n.Former) {
			next = append(next, n.Machine)
		}
	}
	in.Spared, in.OnlyReverts = next, c.State.Fix == upgradeplan.Reverts
	return awaitNodes(ctx, c, in)
}

// AwaitNoWorse blocks while a node whose turn is past is worse than before it, unless it is skipped.
func (c *Control) AwaitNoWorse(ctx workflow.Context) error {
	return awaitNodes(ctx, c, watch.VerifyNodesInput{})
}

// awaitNodes is AwaitNoWorse with the exceptions that an input has.
func awaitNodes(ctx workflow.Context, c *Control, in watch.VerifyNodesInput) error {
	in.Ref, in.Earlier, in.Corrective = c.Book.Ref(), true, c.State.Fix != ""
	for _, name := range c.State.Unreachable {
		in.Spared = append(in.Spared, c.Cluster.FindObserved(name).Machine)
	}
	for {
		since := workflow.Now(ctx)
		if in.Soak != nil && slices.Contains(c.State.Approved, soakKey(c.Holds.soak)) {
			in.Soak = nil // the nodes still count
		}
		in.Baselines, in.Accepted = c.State.Baselines, slices.Concat(c.State.Skipped, c.PlanProgress.accepted)
		out, err := runbook.Call(ctx, &c.Book.Caller, c.Book.Waiting("conditions of the changed nodes", c.Book.Timing().Joined/3),
			runbook.A.Watch.VerifyNodes, in)
		switch kind := runbook.KindOf(err); {
		case kind != fault.NotYet && kind != fault.Unavailable && kind != fault.Ambiguous:
			if c.keepBaselines(out.Successors...); in.NotesFaults {
				c.Holds.faults = out.Faults
			}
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
		why := "worse than before: " + runbook.MessageOf(err)
		var soak cluster.Soak
		if in.Soak != nil {
			soak, why = c.Holds.soak, "after the soak of "+c.Holds.soak.Canary+", the cluster is "+why
		}
		err = c.whileIdle(ctx, func() error {
			blocked, stop := workflow.WithCancel(ctx)
			defer func() { stop(); c.PlanProgress.worse, c.PlanProgress.soak = false, cluster.Soak{} }()
			c.PlanProgress.worse, c.PlanProgress.soak = true, soak
			workflow.GoNamed(blocked, "cure", func(ctx workflow.Context) { awaitCure(ctx, c, in, since) })
			return c.WaitForOperator(ctx, why)
		})
		if err == nil {
			err = c.replanIfStale(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// awaitCure ends the block when the nodes, or those that were requested in their place since a time, are seen to be as good as before.
// It looks ever more seldom, since a block may last for weeks and each look adds to the history.
func awaitCure(ctx workflow.Context, c *Control, in watch.VerifyNodesInput, since time.Time) {
	caller := &runbook.Caller{CloudContext: c.Book.CloudContext} // its failure leaves the block as it is
	in.WorseSince, in.Corrective = since, false
	for runbook.Sleep(ctx, min(max(workflow.Now(ctx).Sub(since)/4, 5*time.Minute), time.Hour), "look at the nodes again") == nil {
		out, err := runbook.Call(ctx, caller, caller.Waiting("look at the nodes again", time.Minute), runbook.A.Watch.VerifyNodes, in)
		if err == nil && ctx.Err() == nil {
			c.keepBaselines(out.Successors...)
			c.PlanProgress.worse = false
			return
		}
	}
}

// awaitEarlier is AwaitOthers before a rollout starts nodes. It also notes how the cluster is before a canary, and compares that after its soak.
// A fix does neither.
func (r *rollout) awaitEarlier(ctx workflow.Context) error {
	judges := r.State.Fix == "" && (r.soaked || r.Strategy.Canary && r.Strategy.Soak > 0) && runbook.Since(ctx, runbook.Release3)
	if !r.HasTurns(ctx) && !judges {
		return nil
	}
	var next []string
	for _, n := range r.PlanProgress.nodes {
		if n.State == upgradeplan.RolloutPending {
			next = append(next, n.Machine)
		}
	}
	if err := awaitOthers(ctx, r.control, next, watch.VerifyNodesInput{NotesFaults: judges && !r.soaked}); err != nil || !judges || !r.soaked {
		return err
	}
	check := watch.SoakCheck{Before: r.control.Holds.soak.Faults, DueAddons: r.Cluster.Resolved.DueAddons, Gates: r.Strategy.Gates}
	r.control.Holds.faults = check.Before // for the next canary, if this one is gone
	return awaitOthers(ctx, r.control, next, watch.VerifyNodesInput{Soak: &check})
}

// soakKey is in UpgradeState.Approved once people have accepted what a soak has led to.
func soakKey(s cluster.Soak) string { return "soak of " + s.Canary + ": " + s.Stage }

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
