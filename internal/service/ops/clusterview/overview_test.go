package clusterview

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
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
