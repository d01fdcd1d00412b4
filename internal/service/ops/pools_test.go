package ops

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPoolsListEachMachineOnce(t *testing.T) {
	const used, second, unused, dropped = "02:00:00:00:00:01", "02:00:00:00:00:02", "02:00:00:00:00:03", "02:00:00:00:00:04"
	pool := func(mac string) cluster.Pool {
		return cluster.Pool{Spec: cluster.PoolSpec{Machines: []cluster.PoolMachine{{Name: "a", MAC: mac}, {Name: "b", MAC: unused}}}}
	}
	got := mergePools([]cluster.Claim{
		{Identity: cluster.Identity{MAC: used}, MACs: []string{used, second}, Name: "a", State: cluster.ClaimMember},
		{Identity: cluster.Identity{MAC: dropped}, Name: "c", State: cluster.ClaimDirty},
	}, map[string]cluster.Pool{"edge": pool(used), "lab": pool(second)})
	want := Pools{Clusters: map[string][]string{used: {"edge", "lab"}, unused: {"edge", "lab"}}, MachineList: MachineList{Machines: []ListedMachine{
		{Name: "a", MAC: used, State: cluster.ClaimMember},
		{Name: "b", MAC: unused, State: cluster.ClaimFree},
		{Name: "c", MAC: dropped, State: cluster.ClaimDirty},
	}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
