package activities

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/plan"
)

// On AWS, a cluster without extensions in its record may run published images, which have one. Its
// nodes count as up to date. This is not so on other clouds or with other extensions.
func TestNodesOfPublishedImages(t *testing.T) {
	const plain = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	for _, test := range []struct {
		name, provider, recorded string
		behind                   bool
	}{
		{"AWS", "aws", plain, false},
		{"AWS with extensions", "aws", schematicA, true},
		{"cloudscale.ch", "cloudscale", plain, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFixture()
			s.rec.Spec.Cloud.Provider, s.rec.Pinned.Schematic = test.provider, test.recorded
			for _, n := range s.nodes {
				n.facts.Schematic = catalog.AWSPublished
			}
			out, err := act(t, s.upgrades().ObserveNodes, ObserveNodesInput{Ref: testRef, Nodes: all})
			wantType(t, err, "")
			have := VersionsOf(s.rec.Pinned)
			stage := plan.Stage{Kind: plan.StageTalos, From: have, To: have}
			for _, n := range out.Nodes {
				if plan.NeedsStage(n, stage) != test.behind {
					t.Errorf("%s runs %.12s (%.12s), behind: %t", n.Name, n.Schematic, n.Variant, !test.behind)
				}
			}
		})
	}
}

// A group that gets extensions of its own installs them first, also if Kubernetes changes afterwards.
func TestGroupGetsItsOwnExtensions(t *testing.T) {
	s := newFixture()
	u, want, from := s.upgrades(), s.rec.Spec, VersionsOf(s.rec.Pinned)
	want.NodeGroups = slices.Clone(want.NodeGroups)
	want.NodeGroups[0].Extensions, want.Kubernetes.Version = []string{"siderolabs/a", "siderolabs/b"}, "v1.35.2"
	stage, err := act(t, u.FreezeLeg, PinStageInput{Ref: testRef, Spec: want, To: from})
	wantType(t, err, "")
	seen, err := act(t, u.ObserveNodes, ObserveNodesInput{Ref: testRef, Nodes: all, Stage: &stage})
	wantType(t, err, "")
	p := plan.PlanUpgrade(from, from, seen.Nodes, true, plan.VersionRules{}, plan.UpgradeStrategy{})
	if len(p.Stages) != 2 || p.Stages[0].Kind != plan.StageTalos || len(p.Stages[0].Nodes) != len(workers) {
		t.Errorf("%+v", p)
	}
	for _, w := range workers {
		s.nodes[w.Node.Address].facts.Schematic = schematicB
	}
	seen, err = act(t, u.ObserveNodes, ObserveNodesInput{Ref: testRef, Nodes: all, Stage: &stage})
	wantType(t, err, "")
	if p := plan.PlanUpgrade(from, from, seen.Nodes, false, plan.VersionRules{}, plan.UpgradeStrategy{}); len(p.Stages) > 0 {
		t.Errorf("afterwards: %+v", p)
	}
}
