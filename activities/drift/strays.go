package drift

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// addStrays adds the listed machines of some groups that are Ready nodes, and that their groups do not know, as after Temporal has
// gone back in time. A group is asked again after the list was made, so that a machine that it has created in between does not count.
func (d *Drift) addStrays(ctx context.Context, in CompareCloudInput, machines []cloud.Machine, out *CompareCloudResult) {
	known := map[string]bool{}
	for _, m := range in.Members {
		known[m.ID] = true
	}
	for _, group := range in.Groups {
		others := slices.DeleteFunc(slices.Clone(machines), func(m cloud.Machine) bool {
			return m.Ref.Owner.Group != group || m.State != cloud.MachineRunning || known[m.Ref.ID]
		})
		if len(others) == 0 {
			continue
		}
		state, err := d.Kube.Groups.GroupState(ctx, in.Ref, group)
		if err != nil {
			out.Unknown = append(out.Unknown, "the machines of group "+group+": "+err.Error())
			continue
		}
		members := slices.Concat(state.Members, state.Leaving)
		others = slices.DeleteFunc(others, func(m cloud.Machine) bool {
			return slices.ContainsFunc(members, func(has activities.GroupMember) bool { return has.ID == m.Ref.ID })
		})
		if len(others) == 0 {
			continue
		}
		nodes, _ := d.Kube.NodeObjects(ctx, in.Ref) // the comparison of objects says if they cannot be read
		for _, m := range others {
			if nodes[m.Name].Ready {
				out.Strays = append(out.Strays, driftplan.GroupMachine{ID: m.Ref.ID, Name: m.Name, Group: group})
			}
		}
	}
}
