package talosact_test

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A group whose image is the official AMI is up to date in a cluster without extensions.
func TestGroupKeepsTheOfficialAMIThatItNames(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec.Cloud.Provider, s.Rec.Repair = "aws", cluster.RepairAuto
	s.Rec.Pinned.Schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	s.Rec.Spec.NodeGroups = slices.Clone(s.Rec.Spec.NodeGroups)
	s.Rec.Spec.NodeGroups[0].Image = "ami-official"
	for _, n := range s.Nodes {
		n.Facts.Schematic = catalog.AWSPublished
	}
	seen, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All})
	fixture.WantType(t, err, "")
	have := activities.VersionsOf(s.Rec.Pinned)
	for _, n := range seen.Nodes {
		if behind := upgradeplan.NeedsStage(n,
			upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: have, To: have}); behind != (n.Role == cluster.RoleControlPlane) {
			t.Errorf("%s is reinstalled: %t", n.Name, behind)
		}
	}
}
