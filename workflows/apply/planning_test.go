package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// plannerWith knows of one group.
func plannerWith(name string, group runbook.GroupView) *planner {
	group.Full = true
	s := &upgrade.Scope{Book: &runbook.Runbook{Groups: map[string]*runbook.GroupView{name: &group}}, Cluster: &upgrade.Cluster{}}
	s.Cluster.Resolved.Spec.NodeGroups = []cluster.NodeGroup{{Name: "worker"}}
	return &planner{scope: &scope{Scope: s}}
}

func TestHasNoControlPlane(t *testing.T) {
	lost, ready := api.MemberStatus{Phase: api.MemberFailed}, api.MemberStatus{Phase: api.MemberReady}
	for name, tc := range map[string]struct {
		group runbook.GroupView
		want  bool
	}{
		"none":                      {want: true},
		"all have failed":           {runbook.GroupView{Members: []api.MemberStatus{lost, lost, lost}}, true},
		"two have failed":           {group: runbook.GroupView{Members: []api.MemberStatus{lost, lost, ready}}},
		"the cloud does not answer": {group: runbook.GroupView{Failure: &api.Failure{Message: "no answer"}}},
	} {
		if got := plannerWith(cluster.ControlPlaneGroup, tc.group).hasNoControlPlane(); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestGroupProblems(t *testing.T) {
	for want, group := range map[string]runbook.GroupView{
		"the group is paused (maintenance)":    {Paused: "maintenance"},
		"the group is blocked: token revoked":  {Blocked: "token revoked"},
		"the group fails: sold out (Capacity)": {Failure: &api.Failure{Kind: fault.Capacity, Message: "sold out"}},
	} {
		if got := fmt.Sprint(plannerWith("worker", group).groupProblems()); !strings.Contains(got, want) {
			t.Errorf("%q is not in: %s", want, got)
		}
		if got := plannerWith("removed", group).groupProblems(); len(got) > 0 {
			t.Errorf("a group that the spec lacks: %v", got)
		}
	}
}
