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
	return m.add(detached, key, plan.ZoneForControlPlane(m.Cluster.Resolved.Spec.ControlPlane.Zones, all))
}
