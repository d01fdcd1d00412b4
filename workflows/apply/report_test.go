package apply

import (
	"testing"

	"github.com/ichor-project/ichor/workflows/api"
)

// The report counts each machine once. "older" is of a run whose release did not note what it had done.
func TestChangedNodesText(t *testing.T) {
	got := changedNodesText(&api.UpgradeState{Upgraded: []string{"older", "both", "config", "plane", "worker"}, ChangedNodes: api.ChangedNodes{
		api.NodeUpgraded: {"both"}, api.NodeReconfigured: {"both", "config", "plane"}, api.NodeReplaced: {"worker"},
		api.NodeAdded: {"a", "b", "c"}, api.NodeRemoved: {"plane"},
	}})
	if got != "2 nodes were upgraded; 1 node got a new machine config; 2 nodes were replaced; added 2 control planes" {
		t.Error(got)
	}
}
