package ops

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// member is one machine of a fake group.
func member(name string, phase api.MemberPhase, failure *api.Failure) api.GroupMember {
	return api.GroupMember{
		MemberStatus: api.MemberStatus{ID: name[len(name)-5:], Name: name, Phase: phase, Since: time.Now()}, Failure: failure,
	}
}

func workerGroup(clusterName, group string, ready int) api.GroupStatus {
	s := api.GroupStatus{
		GroupFacts: api.GroupFacts{
			Cluster: cluster.Ref{Name: clusterName, UID: "0123456789ab"}, Group: group, Role: cluster.RoleWorker,
			Cloud: cluster.Cloud{Provider: "cloudscale"}, Zone: "lpg1", Flavor: "flex-4-1", Min: 1, Max: 5,
		},
		Target: ready,
	}
	for i := range ready {
		s.Members = append(s.Members, member(fmt.Sprintf("%s-%s-aaaa%d", clusterName, group, i), api.MemberReady, nil))
	}
	return s
}
