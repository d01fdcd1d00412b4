package snapshot

import (
	"testing"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// A machine of a pool has the same name and provider ID in its next group, whichever group is read last.
func TestIndexFindsTheGroupThatHasAMachineNow(t *testing.T) {
	node := provider.NodeRef{Name: "node2", ProviderID: "ichor://node2"}
	member := func(phase api.MemberPhase) []api.GroupMember {
		return []api.GroupMember{{MemberStatus: api.MemberStatus{ID: "aaaaa", Name: node.Name, ProviderID: node.ProviderID, Phase: phase}}}
	}
	keysOf := func(group string, v scaling.State) map[key]nodeOwner {
		v.Facts.Cluster, v.Facts.Group = cluster.Ref{Name: "demo"}, group
		return newGroupState(v).keys()
	}
	has := keysOf("batch", scaling.State{Members: member(api.MemberReady)})
	for name, v := range map[string]scaling.State{
		"deleted":  {Gone: []api.GoneInstance{{ID: "bbbbb", Name: node.Name, ProviderID: node.ProviderID}}},
		"deleting": {Members: member(api.MemberDeleting)},
		"replaced": {Members: []api.GroupMember{{MemberStatus: api.MemberStatus{ID: "ccccc", Phase: api.MemberReady}, Aliases: []string{node.ProviderID}}}},
	} {
		had := keysOf("worker", v)
		for _, x := range []*index{new(index).with(nil, has).with(nil, had), new(index).with(nil, had).with(nil, has)} {
			if got, _ := x.find(node); got != groupID("demo", "batch") {
				t.Errorf("%s: the node is found in %q", name, got)
			}
		}
	}
}
