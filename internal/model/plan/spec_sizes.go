package plan

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// withSizes says in a list of changes which groups have more machines than their wanted max, and how many of them
// are deleted. A group is added to the list when its max is the same: an earlier change may have left the machines.
func withSizes(changes []FieldChange, want cluster.Spec, sizes map[string]int) []FieldChange {
	for _, g := range want.NodeGroups {
		n := sizes[g.Name]
		if n <= g.Max {
			continue
		}
		c := FieldChange{SettingChange: SettingChange{Field: "spec.nodeGroups[" + g.Name + "].max", From: fmt.Sprint(g.Max), To: fmt.Sprint(g.Max)}}
		i := slices.IndexFunc(changes, func(o FieldChange) bool { return o.Field == c.Field })
		if i < 0 {
			i, changes = len(changes), append(changes, c)
		}
		changes[i].Effect, changes[i].Machines = EffectDelete, new(n-g.Max)
		changes[i].Note = fmt.Sprintf("the group has %d; ichor upgrade keeps them", n)
	}
	return changes
}

// withControlPlanes corrects the change of the number of control planes by how many there are: a run that was stopped may
// have added or removed some, and the record says so only in the end.
func withControlPlanes(changes []FieldChange, was, want cluster.Spec, sizes map[string]int) []FieldChange {
	const field = "spec.controlPlane.replicas"
	n, to := sizes[cluster.ControlPlaneGroup], want.ControlPlane.Replicas
	i := slices.IndexFunc(changes, func(o FieldChange) bool { return o.Field == field })
	if n == 0 || to == 0 || n == was.ControlPlane.Replicas || i < 0 && n == to {
		return changes
	}
	c := FieldChange{
		SettingChange: SettingChange{Field: field, From: fmt.Sprint(n), To: fmt.Sprint(to)},
		Effect:        EffectCreate, Machines: new(max(to-n, 0)), Note: fmt.Sprintf("the cluster has %d", n),
	}
	if n > to {
		c.Effect, c.Machines = EffectDelete, new(n-to)
	}
	if i < 0 {
		return append(changes, c)
	}
	changes[i] = c
	return changes
}
