package ops

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestOverviewCountsAllNodesOrNone(t *testing.T) {
	now := time.Unix(1000, 0)
	growing := api.GroupStatus{Members: []api.GroupMember{
		{MemberStatus: api.MemberStatus{Phase: api.MemberReady}}, {MemberStatus: api.MemberStatus{Phase: api.MemberBooting}},
	}}
	for why, c := range map[string]struct {
		groups       []api.GroupStatus
		ready, nodes int
	}{
		"is at rest":            {[]api.GroupStatus{growing, {}}, 6, 7},
		"has not answered":      {[]api.GroupStatus{growing}, 0, 0},
		"cannot read its nodes": {[]api.GroupStatus{growing, {Silent: now}}, 0, 0},
	} {
		s := ClusterStatus{Phase: cluster.PhaseReady, record: cluster.Record{GroupWorkflows: []string{"a", "b"}}, Groups: c.groups, unlisted: 5}
		s.Conclude(now)
		if o := s.overview(); o.Ready != c.ready || o.Nodes != c.nodes {
			t.Errorf("a group %s: %d of %d nodes are ready, want %d of %d", why, o.Ready, o.Nodes, c.ready, c.nodes)
		}
	}
}

func TestCancelOfNodeWorkSparesALaterOperation(t *testing.T) {
	ended := &Lifecycle{RunID: "a"}
	seen := forCluster([]Problem{{Actions: actions(ActionCancel)}}, cluster.Ref{Name: "demo"}, ended)[0].Actions[0].Seen
	if err := checkSeenRun(seen, "demo", ended); err != nil {
		t.Errorf("while nothing runs: %v", err)
	}
	if err := checkSeenRun(seen, "demo", &Lifecycle{RunID: "b", Running: true}); !fault.Is(err, fault.Conflict) {
		t.Errorf("after an operation has begun: %v, want a conflict", err)
	}
}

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
