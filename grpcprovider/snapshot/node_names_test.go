package snapshot

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestMembersOfAMemoGetTheNamesOfTheirMachines(t *testing.T) {
	memo := api.GroupMemo{Target: 1, Others: []api.MemoInstance{{ID: "bbbbb", Phase: api.MemberBooting}, {ID: "aaaaa", Phase: api.MemberDeleting}}}
	machines := []cloud.Machine{{Ref: cloud.MachineRef{ID: "aaaaa"}, Name: "node1"}, {Ref: cloud.MachineRef{ID: "bbbbb"}, Name: "node1"}}
	v := fromMemo(api.GroupFacts{Cluster: cluster.Ref{Name: "demo"}, Group: "worker"}, memo, nil, machines, nil)
	if i, ok := v.member("", "node1"); !ok || v.Members[i].ID != "bbbbb" {
		t.Errorf("node1 is member %d (%t) of %+v", i, ok, v.Members)
	}
}
