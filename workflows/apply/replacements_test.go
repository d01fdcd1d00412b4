package apply

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// replacementsOf returns the replacements of a cluster with one group.
func replacementsOf(view *runbook.GroupView) *replacements {
	book := &runbook.Runbook{Groups: map[string]*runbook.GroupView{"worker": view}}
	r := &replacements{&scope{Scope: &upgrade.Scope{Book: book, Cluster: &upgrade.Cluster{Book: book}, State: &api.UpgradeState{}}}}
	r.Cluster.Resolved.Spec.NodeGroups = []cluster.NodeGroup{{Name: "worker"}}
	return r
}

func TestSurgeMachineOfASkippedNodeIsNotAwaited(t *testing.T) {
	r := replacementsOf(&runbook.GroupView{
		Members: []api.MemberStatus{{ID: "new", Surge: true, Phase: api.MemberBooting}}, SurgeFor: map[string]string{"new": "old"},
	})
	for skipped, want := range map[string]int{"other": 1, "old": 0, "new": 0} {
		r.State.Skipped = []string{skipped}
		if _, machines := r.inProgress(r.joining); len(machines) != want {
			t.Errorf("%s is skipped, and %v are awaited", skipped, machines)
		}
	}
}

func TestNewNodeOfARenewedGroupNeedsAPlan(t *testing.T) {
	r := replacementsOf(&runbook.GroupView{Members: []api.MemberStatus{{ID: "new", Group: "worker", Role: cluster.RoleWorker, Phase: api.MemberReady}}})
	for renewed, want := range map[string]bool{"batch": false, "worker": true} {
		r.Cluster.Resolved.Renewed = []string{renewed}
		if got := r.missedNode(); got != want {
			t.Errorf("%s is renewed, and a node is missed: %t", renewed, got)
		}
	}
}
