package watch

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// FindDepartedInput names worker nodes.
type FindDepartedInput struct {
	Ref   cluster.Ref          `json:"ref"`
	Nodes []wire.UpgradeTarget `json:"nodes"`
}

// FindDepartedResult has the machine ids of nodes that have left their cluster.
type FindDepartedResult struct {
	// Gone are those that their group does not have any more, and those whose machine the cloud deletes or has deleted.
	Gone []string `json:"gone,omitempty"`
	// Leaving are those that their group removes. Their machines may still run, and the removal may be taken back.
	Leaving []string `json:"leaving,omitempty"`
}

// FindDeparted asks groups and cloud which of some nodes have left. A node that does not answer has not left for that reason,
// and neither has one whose group or cloud does not answer. It changes nothing. Errors: those of groups and cloud, unless a node is found.
func (w *Watch) FindDeparted(ctx context.Context, in FindDepartedInput) (out FindDepartedResult, err error) {
	defer attempt.Heartbeat(ctx, "checking which nodes have left")()
	var groups []string
	ids := map[string][]string{}
	for _, t := range in.Nodes {
		if ids[t.Group] == nil {
			groups = append(groups, t.Group)
		}
		ids[t.Group] = append(ids[t.Group], t.Node.MachineID)
	}
	for _, group := range groups {
		err = cmp.Or(w.departedOf(ctx, cloud.Owner{Cluster: in.Ref, Group: group}, ids[group], &out), err)
	}
	if len(out.Gone)+len(out.Leaving) > 0 {
		return out, nil
	}
	return out, err
}

// departedOf adds the machines of one group that have left.
func (w *Watch) departedOf(ctx context.Context, owner cloud.Owner, ids []string, out *FindDepartedResult) error {
	s, err := w.States.GroupState(ctx, owner.Cluster, owner.Group)
	if err != nil {
		return err
	}
	all := slices.Concat(s.Members, s.Leaving)
	if s.Kind == fault.Conflict && len(all) == 0 {
		return nil // the workflow belongs to another cluster
	}
	var known []activities.GroupMember
	for _, id := range ids {
		if at := slices.IndexFunc(all, func(m activities.GroupMember) bool { return m.ID == id }); at < 0 {
			out.Gone = append(out.Gone, id)
		} else {
			known = append(known, all[at])
		}
	}
	// A group learns of a deleted machine only at its next comparison with the cloud, and not while the machine is leased.
	deleted, err := w.deleted(ctx, owner, known)
	for _, m := range known {
		switch {
		case slices.Contains(deleted, m.ID):
			out.Gone = append(out.Gone, m.ID)
		case slices.ContainsFunc(s.Leaving, func(o activities.GroupMember) bool { return o.ID == m.ID }):
			out.Leaving = append(out.Leaving, m.ID)
		}
	}
	return err
}

// deleted returns the ids of the members whose machines are proven absent, or are being deleted.
func (w *Watch) deleted(ctx context.Context, owner cloud.Owner, members []activities.GroupMember) (ids []string, err error) {
	if len(members) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*attempt.FactsTimeout) // what the group has said counts without the cloud
	defer cancel()
	rec, _, err := w.Kube.Store.Record(ctx, owner.Cluster.Name)
	if err != nil {
		return nil, err
	}
	p, account, err := w.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return nil, err
	}
	machines, err := p.ListMachines(ctx, owner)
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		at := slices.IndexFunc(machines, func(o cloud.Machine) bool { return o.Ref.Cloud == m.CloudID })
		gone := at >= 0 && machines[at].State == cloud.MachineDeleting
		if at < 0 {
			if gone, _, err = absent(ctx, p, owner, wire.MemberFact{ID: m.ID, CloudID: m.CloudID}); err != nil {
				return nil, err
			}
		}
		if gone {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	if err := (activities.Accounts{Store: w.Kube.Store}).Prove(ctx, owner.Cluster, p, account); err != nil {
		return nil, err
	}
	return ids, nil
}
