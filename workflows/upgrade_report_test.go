package workflows

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/workflows/api"
)

// The report counts each machine once, with those of the runs before a continue-as-new.
func TestReportCountsEarlierRuns(t *testing.T) {
	f := newFleet(3, 2, v13, v13)
	f.tellAll()
	f.wanted = largerWorkers
	state := &api.UpgradeState{Begun: true, Upgraded: []string{"older", "both", "config", "plane"}, Applied: []string{"cni"}, ChangedNodes: api.ChangedNodes{
		api.NodeUpgraded: {"both"}, api.NodeReconfigured: {"both", "config", "plane"}, api.NodeAdded: {"a", "b", "c"}, api.NodeRemoved: {"plane"},
	}}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", State: state}, nil)
	const want = "2 nodes were upgraded; 1 node got a new machine config; 3 nodes were replaced; added 2 control planes; manifest cni applied"
	if err != nil || !strings.Contains(out.Message, want) {
		t.Errorf("%q, %v", out.Message, err)
	}
}
