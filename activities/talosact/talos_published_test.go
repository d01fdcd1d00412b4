package talosact_test

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// On AWS, an old cluster without extensions in its record may run published images, which have one. Its
// nodes count as up to date. This is not so on other clouds or with other extensions.
func TestNodesOfPublishedImages(t *testing.T) {
	const plain = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	for _, test := range []struct {
		name, provider, recorded string
		behind                   bool
	}{
		{"AWS", "aws", plain, false},
		{"AWS with extensions", "aws", fixture.SchematicA, true},
		{"cloudscale.ch", "cloudscale", plain, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Spec.Cloud.Provider, s.Rec.Pinned.Schematic = test.provider, test.recorded
			for _, n := range s.Nodes {
				n.Facts.Schematic = catalog.AWSPublished
			}
			out, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All})
			fixture.WantType(t, err, "")
			have := activities.VersionsOf(s.Rec.Pinned)
			stage := upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: have, To: have}
			for _, n := range out.Nodes {
				if upgradeplan.NeedsStage(n, stage) != test.behind {
					t.Errorf("%s runs %.12s (%.12s), behind: %t", n.Name, n.Schematic, n.Variant, !test.behind)
				}
			}
		})
	}
}

// A group that gets extensions of its own installs them first, also if Kubernetes changes afterwards.
func TestGroupGetsItsOwnExtensions(t *testing.T) {
	s := fixture.New()
	u, want, from := s.Activities(), s.Rec.Spec, activities.VersionsOf(s.Rec.Pinned)
	want.NodeGroups = slices.Clone(want.NodeGroups)
	want.NodeGroups[0].Extensions, want.Kubernetes.Version = []string{"siderolabs/a", "siderolabs/b"}, "v1.35.2"
	stage, err := fixture.Act(t, u.FreezeLeg, versionact.PinStageInput{Ref: fixture.Ref, Spec: want, To: from})
	fixture.WantType(t, err, "")
	seen, err := fixture.Act(t, u.ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All, Stage: &stage})
	fixture.WantType(t, err, "")
	p := upgradeplan.PlanUpgrade(from, from, seen.Nodes, true, plan.VersionRules{}, upgradeplan.UpgradeStrategy{})
	if len(p.Stages) != 2 || p.Stages[0].Kind != upgradeplan.StageTalos || len(p.Stages[0].Nodes) != len(fixture.Workers) {
		t.Errorf("%+v", p)
	}
	for _, w := range fixture.Workers {
		s.Nodes[w.Node.Address].Facts.Schematic = fixture.SchematicB
	}
	seen, err = fixture.Act(t, u.ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All, Stage: &stage})
	fixture.WantType(t, err, "")
	if p := upgradeplan.PlanUpgrade(from, from, seen.Nodes, false, plan.VersionRules{}, upgradeplan.UpgradeStrategy{}); len(p.Stages) > 0 {
		t.Errorf("afterwards: %+v", p)
	}
}
