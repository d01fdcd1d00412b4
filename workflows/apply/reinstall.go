package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// reinstalledGroups are the groups that have nodes to replace, and no free machine for that.
func reinstalledGroups(c *upgrade.Cluster) []string {
	return slices.DeleteFunc(slices.Clone(c.Resolved.InPlace), func(group string) bool { return len(c.FormerMachines(group)) == 0 })
}

// reinstallsPlane reports whether the next control plane to add is to get the machine of the one that it replaces.
func reinstallsPlane(c *upgrade.Cluster, all []plan.ControlPlane, want int) bool {
	return len(all) >= want && slices.Contains(c.Resolved.InPlace, cluster.ControlPlaneGroup)
}

// addOrReinstall adds a control plane. If it needs the machine of the one that it replaces, that one is removed first, and nothing waits between the
// two. detached outlasts a cancellation.
func (m *membership) addOrReinstall(ctx, detached workflow.Context, x *runbook.Disruption, key string, all []plan.ControlPlane, want int) error {
	zone := plan.ZoneForControlPlane(m.Cluster.Resolved.Spec.ControlPlane.Zones, all)
	if err := beginPlanesTurn(ctx, m.scope, all, want, zone); err != nil {
		return err
	}
	if reinstallsPlane(m.Cluster, all, want) {
		old, _ := m.Book.FindMember(plan.ControlPlaneToRemove(all))
		source, err := runbook.PrepareReplacement(ctx, &m.Book.Caller, m.Book.Ref(), old.Group, runbook.AddressOf(old))
		switch {
		case err != nil:
		case source.Lacks != "":
			err = runbook.NoReplacement(old.Group, old.Name, source.Lacks)
		case source.InPlace:
			err = x.Run(ctx, func() error { return m.remove(detached, x, old.ID) })
		}
		if err != nil {
			return err
		}
	}
	return m.add(detached, key, zone)
}

// beginPlanesTurn records the conditions of the control plane that a new one in a zone will replace, if any. The new one is compared with
// them before the next one leaves, or at the end of the change.
func beginPlanesTurn(ctx workflow.Context, s *scope, all []plan.ControlPlane, want int, zone string) error {
	if len(all) < want {
		return nil
	}
	if !reinstallsPlane(s.Cluster, all, want) {
		all = append(slices.Clip(all), plan.ControlPlane{State: plan.ControlPlaneServes, Zone: zone})
	}
	old, _ := s.Book.FindMember(plan.ControlPlaneToRemove(all))
	turn, err := s.Book.BeginTurn(ctx, s.Book.Ref(), runbook.TargetOf(old), s.TurnKind())
	if err != nil {
		return err
	}
	turn.Replaces(ctx)
	return turn.Postpone(ctx)
}

// awaitEarlierTurns waits until no node is worse than before, if a control plane is about to be replaced or removed. That one does not count, nor
// do the nodes of later stages. Two members of etcd become one even after a cancellation, unless the new one is worse.
func awaitEarlierTurns(ctx workflow.Context, s *scope, all []plan.ControlPlane, leaves bool) error {
	if !leaves {
		return nil
	}
	next := []string{plan.ControlPlaneToRemove(all)}
	for _, stage := range s.PlanProgress.Plan.Stages[s.PlanProgress.Done:] {
		for _, n := range stage.Nodes {
			next = append(next, n.Machine)
		}
	}
	err := s.control.AwaitOthers(ctx, next)
	if err != nil && ctx.Err() != nil && len(all) == 2 {
		detached, cancel := workflow.NewDisconnectedContext(ctx)
		defer cancel()
		return s.control.AwaitOthers(detached, next)
	}
	return err
}
