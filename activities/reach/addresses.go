package reach

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MovedMembers tells node groups of new addresses.
type MovedMembers interface {
	activities.GroupStates
	// TellMoved gives members of a group their addresses. Whatever asks the group afterwards gets these.
	TellMoved(ctx context.Context, ref cluster.Ref, group string, moved []cluster.NodeAddress) error
}

// Addresses corrects the two copies of the addresses of a cluster's machines: that of its record, and that of its node groups.
type Addresses struct {
	Store  activities.Store
	Clouds activities.Clouds
	Groups MovedMembers
}

// Refresh reads the addresses of a ready cluster from its cloud, and corrects the copies that differ. A pool has no such list: its
// groups search for machines that have moved. Safe to repeat.
func (a Addresses) Refresh(ctx context.Context, name string) error {
	rec, _, err := a.Store.Record(ctx, name)
	if err != nil || rec.Phase != cluster.PhaseReady || rec.Spec.Cloud.HasPool() {
		return err
	}
	p, _, err := a.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return err
	}
	if err := RecordMoved(ctx, a.Store, rec.Ref, cloud.Moved(rec.ControlPlanes, machines)); err != nil {
		return err
	}
	var groups []string
	for _, m := range machines {
		groups = append(groups, m.Ref.Owner.Group)
	}
	return attempt.Each(slices.Compact(slices.Sorted(slices.Values(groups))), func(_ int, group string) error {
		state, err := a.Groups.GroupState(ctx, rec.Ref, group)
		var known []cluster.NodeAddress
		for _, m := range slices.Concat(state.Members, state.Leaving) {
			known = append(known, cluster.NodeAddress{MachineID: m.ID, Name: m.Name, Address: m.Address, Private: m.Private})
		}
		if moved := cloud.Moved(known, machines); len(moved) > 0 {
			return a.Groups.TellMoved(ctx, rec.Ref, group, moved)
		}
		return err
	})
}

// RecordMoved gives the control planes of a record their new addresses. It ignores other nodes. Safe to repeat.
func RecordMoved(ctx context.Context, s activities.Store, ref cluster.Ref, moved []cluster.NodeAddress) error {
	if len(moved) == 0 {
		return nil
	}
	_, err := activities.SwapRecord(ctx, s, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		planes := slices.Clone(rec.ControlPlanes)
		for i, n := range planes {
			if at := slices.IndexFunc(moved, func(m cluster.NodeAddress) bool { return m.MachineID == n.MachineID }); at >= 0 {
				planes[i].Address, planes[i].Private = moved[at].Address, moved[at].Private
			}
		}
		changed := !slices.Equal(planes, rec.ControlPlanes)
		rec.ControlPlanes = planes
		return changed, nil
	})
	return err
}
