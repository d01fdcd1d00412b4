package addons

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Before the manifests, only an addon is upgraded whose definitions they need.
func TestInstallAddonsForManifests(t *testing.T) {
	s := fixture.WithAddons("kinds", "fine", "other", "fine")
	s.Rec.Spec.Addons[0].Rendered.APIs, s.Rec.Spec.Addons[1].Rendered.APIs = []string{"example.com/v2/Thing"}, []string{"example.org/v1/Thing"}
	m := s.Rec.Spec.Manifests[0]
	s.Bodies[m.Ref+"@"+m.SHA256] = "example.com/v2"
	prepared := []string{"kinds=fine prepared", "other=fine prepared"}
	for _, want := range [][]string{prepared, slices.Concat(prepared, []string{m.Name + "=example.com/v2", "kinds=fine"})} {
		_, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Begin: true, NoHooks: true})
		if fixture.WantType(t, err, ""); !slices.Equal(s.Applied, want) {
			t.Errorf("applied %q, want %q", s.Applied, want)
		}
		s.Applied, s.Rec.Pending = nil, activities.WorkOnObjects(s.Rec.Spec.Manifests[:1], nil)
	}
}

// An upgrade of Restore that has failed is shown by ichor status, and the next apply tries it again.
func TestFailedRestoreIsDue(t *testing.T) {
	s := fixture.WithAddons("broken", "refused")
	s.Rec.Phase = cluster.PhaseReady
	_, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Restore: true})
	if fixture.WantType(t, err, ""); !slices.Equal(s.Rec.FailedAddons(), []string{"addon broken has failed: apply: refused"}) {
		t.Errorf("the record has %q", s.Rec.FailedAddons())
	}
}
