package runbook

import (
	"testing"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestNameOfAMemberReturns(t *testing.T) {
	book := &Runbook{Groups: map[string]*GroupView{
		"cp":     {Members: []api.MemberStatus{{ID: "aaaaa", Name: "node1", Group: "cp", Phase: api.MemberDeleting}}},
		"worker": {Members: []api.MemberStatus{{ID: "bbbbb", Name: "node1", Group: "worker", Phase: api.MemberBooting}}},
	}}
	book.Progress.Cluster.Name = "demo"
	for name, want := range map[string]string{"node1": "bbbbb", "aaaaa": "aaaaa", "demo-worker-bbbbb": "bbbbb", "demo-cp-bbbbb": "", "": ""} {
		if m, _ := book.FindMember(name); m.ID != want {
			t.Errorf("%q finds %q, want %q", name, m.ID, want)
		}
	}
	if got := CurrentName(book, "demo-worker-bbbbb"); got != "node1" {
		t.Errorf("the new member is called %q", got)
	}
	// Without a context, it could not call an activity.
	var none workflow.Context
	if err := (ControlPlanes{Runbook: book}).DeleteNodeObject(none, cluster.NodeAddress{MachineID: "aaaaa", Name: "node1"}); err != nil {
		t.Error(err)
	}
}
