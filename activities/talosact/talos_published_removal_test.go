package talosact_test

import (
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Nodes of the official AMI are upgraded when its only extension is removed, also in a cluster of an early release.
func TestLastExtensionIsRemovedOnAWS(t *testing.T) {
	for name, tc := range map[string]struct {
		repair string
		staged bool
		former []cluster.FormerImage
	}{
		"planned":                     {repair: cluster.RepairAuto, staged: true},
		"recorded without an upgrade": {repair: cluster.RepairAuto},
		"planned in an old cluster":   {staged: true},
		"continued in an old cluster": {former: []cluster.FormerImage{{Image: "official", Schematic: catalog.AWSPublished}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Spec.Cloud.Provider, s.Rec.Repair, s.Rec.Former.Images = "aws", tc.repair, tc.former
			s.Rec.Pinned.Schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
			in, want := talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All}, activities.VersionsOf(s.Rec.Pinned)
			if tc.staged {
				in.Stage = &wire.PinnedStage{Spec: s.Rec.Spec, Pinned: s.Rec.Pinned}
				s.Rec.Pinned.Image, s.Rec.Pinned.Schematic = "official", catalog.AWSPublished
			}
			for _, n := range s.Nodes {
				n.Facts.Schematic = catalog.AWSPublished
			}
			seen, err := fixture.Act(t, s.Activities().ObserveNodes, in)
			fixture.WantType(t, err, "")
			p := upgradeplan.PlanUpgrade(activities.VersionsOf(s.Rec.Pinned), want, seen.Nodes, false, plan.VersionRules{}, upgradeplan.UpgradeStrategy{})
			if len(p.Stages) == 0 || p.Stages[0].Kind != upgradeplan.StageTalos || len(p.Stages[0].Nodes) != len(fixture.All) {
				t.Errorf("not all nodes get the image: %+v", p.Stages)
			}
		})
	}
}
