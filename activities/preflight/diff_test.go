package preflight

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestDiffUpgradeManifests(t *testing.T) {
	s := fixture.NewRendering()
	s.Nodes[fixture.Planes[0].Node.Address].Err = fault.New(fault.Unavailable, "dial", "refused")
	var images map[string]string
	s.OnBootstrap = func(manifest string, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
		if !strings.HasPrefix(manifest, "objects by demo-cp-2") || !opts.DryRun {
			t.Errorf("applied %q with %+v", manifest, opts)
		}
		images = opts.Images
		return fixture.SomeChanges(), nil
	}
	in := DiffUpgradeManifestsInput{
		Ref: fixture.Ref, Stage: s.Stage("v1.14.1", "v1.36.3"), Nodes: fixture.Planes, ConfigChanged: true,
		Before: []cluster.Manifest{s.Rec.Spec.Manifests[0], {Name: "ccm", Source: fixture.Source("m0", "s0")}},
	}
	got, err := fixture.Act(t, activitiesOf(s).DiffUpgradeManifests, in)
	fixture.WantType(t, err, "")
	changes := slices.DeleteFunc(fixture.SomeChanges(), func(c live.ObjectChange) bool { return c.Change == live.ChangeUnchanged && c.Kept == nil })
	want := wire.DiffUpgradeManifestsResult{
		Changes:   []live.ObjectChange{{Kind: "DaemonSet", Name: "ccm", Change: live.ChangeChanged, Fields: []string{"spec.ccm"}}},
		Bootstrap: changes, Unchanged: 2,
		Notes: []string{
			"The manifests of Talos are those of demo-cp-2, which runs Talos v1.13.5, with the images of kube-proxy, CoreDNS after this upgrade.",
			"Other changes in the manifests of Talos v1.14.1 are shown only when a control plane runs it.",
			"The changed machine configs may change more in the manifests of Talos; that is not compared.",
		},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(map[string]string{"registry:5000/kube-proxy": "registry:5000/kube-proxy:v1.36.3", "registry:5000/coredns": "registry:5000/coredns:v9"},
		images); d != "" {
		t.Error(d)
	}
	if len(s.Applied) != 0 {
		t.Errorf("applied %v", s.Applied)
	}
}

// The notes of a diff name its limits.
func TestDiffUpgradeManifestsSaysWhatItCannotTell(t *testing.T) {
	none := func(string, live.BootstrapOptions) ([]live.ObjectChange, error) { return nil, nil }
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Rendering, *DiffUpgradeManifestsInput)
		want  fault.Kind
		words []string
	}{
		{
			name: "defaults of an unknown release",
			set:  func(s *fixture.Rendering, in *DiffUpgradeManifestsInput) { in.Stage = s.Stage("v1.15.0", "v1.36.3") },
			words: []string{
				"the images of kube-proxy after", "Other changes in the manifests of Talos v1.15.0",
				"including the versions of CoreDNS and flannel",
			},
		},
		{
			name: "no control plane tells", set: func(s *fixture.Rendering, _ *DiffUpgradeManifestsInput) { s.Rendered = "" },
			words: []string{"the manifests of Talos are not compared", "rendered none yet"},
		},
		{
			name: "the API refuses an object", set: func(s *fixture.Rendering, _ *DiffUpgradeManifestsInput) {
				s.OnBootstrap = func(string, live.BootstrapOptions) ([]live.ObjectChange, error) {
					return fixture.SomeChanges()[:1], fault.New(fault.Invalid, "apply bootstrap manifests", "1 of 2 objects: field is immutable")
				}
			}, words: []string{"not all manifests of Talos are compared", "field is immutable"},
		},
		{
			name: "the API is away", set: func(s *fixture.Rendering, _ *DiffUpgradeManifestsInput) {
				s.KubeErr = fault.New(fault.Unavailable, "apply", "refused")
			}, want: fault.Unavailable,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.NewRendering()
			s.OnBootstrap = none
			in := DiffUpgradeManifestsInput{Ref: fixture.Ref, Stage: s.Stage("v1.13.5", "v1.35.1"), Before: s.Rec.Spec.Manifests, Nodes: fixture.Planes}
			tc.set(s, &in)
			got, err := fixture.Act(t, activitiesOf(s).DiffUpgradeManifests, in)
			fixture.WantType(t, err, tc.want)
			for _, w := range tc.words {
				if text := strings.Join(got.Notes, "\n"); !strings.Contains(text, w) {
					t.Errorf("%q is not in:\n%s", w, text)
				}
			}
		})
	}
}

func TestDiffUpgradeManifestsIsBounded(t *testing.T) {
	s := fixture.NewRendering()
	s.OnBootstrap = func(string, live.BootstrapOptions) ([]live.ObjectChange, error) {
		var out []live.ObjectChange
		for i := range 300 {
			c := live.ObjectChange{Kind: "ConfigMap", Name: fmt.Sprint("c", i), Change: live.ChangeChanged}
			for j := range 50 {
				c.Fields = append(c.Fields, fmt.Sprintf("data.%d.%s", j, strings.Repeat("é", 1000)))
			}
			out = append(out, c)
		}
		return out, nil
	}
	got, err := fixture.Act(t, activitiesOf(s).DiffUpgradeManifests, DiffUpgradeManifestsInput{
		Ref: fixture.Ref, Stage: s.Stage("v1.13.5", "v1.35.1"), Before: s.Rec.Spec.Manifests, Nodes: fixture.Planes,
	})
	fixture.WantType(t, err, "")
	if len(got.Bootstrap) != wire.MostObjects || got.Omitted != 300-wire.MostObjects {
		t.Errorf("%d objects, %d left out", len(got.Bootstrap), got.Omitted)
	}
	fields := got.Bootstrap[0].Fields
	if len(fields) != wire.MostFields+1 || fields[wire.MostFields] != "and 30 more" || len([]rune(fields[0])) != wire.MostRunes+1 {
		t.Errorf("%d fields, the first of %d runes, the last %q", len(fields), len([]rune(fields[0])), fields[len(fields)-1])
	}
}

// A plan has the dry runs of changed and removed addons, and those that would fail.
func TestDiffAddons(t *testing.T) {
	s := fixture.WithAddons("same", "same", "changed", "new", "broken", "refused")
	spec := s.Rec.Spec
	s.Rec.Spec.Addons = []cluster.Addon{spec.Addons[0], {Name: "changed", Namespace: "changed"}, {Name: "gone", Namespace: "gone"}}
	out, err := fixture.Act(t, activitiesOf(s).DiffUpgradeManifests,
		DiffUpgradeManifestsInput{Ref: fixture.Ref, Stage: wire.PinnedStage{Spec: spec}, Before: spec.Manifests})
	want := []live.ObjectChange{
		{Kind: "ConfigMap", Name: "new", Change: live.ChangeChanged, Addon: "changed"},
		{Kind: "ConfigMap", Name: "gone", Change: live.ChangeDeleted, Addon: "gone"},
	}
	if fixture.WantType(t, err, ""); !cmp.Equal(want, out.Changes) ||
		!cmp.Equal(out.Failing, []wire.AddonProblem{wire.FailedAddon("broken", "apply: refused")}) ||
		len(s.Applied)+len(s.Pruned) > 0 {
		t.Errorf("%+v", out)
	}
}
