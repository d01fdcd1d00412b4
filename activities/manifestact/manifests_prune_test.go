package manifestact_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// withFormer is a fixture whose spec has another version of the manifest ccm than before, and a Secret.
func withFormer() *fixture.Cluster {
	s := fixture.New()
	s.Bodies["m0@s0"] = "old"
	s.Rec.Former.Manifests = []cluster.Manifest{{Name: "ccm", Source: fixture.Source("m0", "s0")}}
	s.Rec.Spec.Secrets = []cluster.KubeSecret{fixture.KubeSecret("token", "env:OLD")}
	s.Left = []live.ObjectChange{
		{Kind: "ConfigMap", Namespace: "a", Name: "gone", Change: live.ChangeDeleted},
		{Kind: "Role", Name: "before", Change: live.ChangeAbsent},
		{Kind: "Namespace", Name: "a", Change: live.ChangeLeft, Why: "it may hold data"},
	}
	return s
}

// The objects of the former manifests are deleted, and the record forgets these. Objects of all current manifests stay, as do
// the Secrets of the spec.
func TestPruneManifestsAtEveryMoment(t *testing.T) {
	const want = `old without cni+ccm+{apiVersion: v1, kind: Secret, metadata: {namespace: "kube-system", name: "cloud"}}`
	fixture.EveryMoment(t, withFormer, func(ctx context.Context, s *fixture.Cluster) error {
		u := s.Activities()
		out, err := u.PruneManifests(ctx, manifestact.PruneManifestsInput{Ref: fixture.Ref})
		if err == nil {
			_, err = u.SettleRecord(ctx, activities.SettleRecordInput{Ref: fixture.Ref, Pruned: out.Done})
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if got := slices.Compact(slices.Clone(s.Pruned)); !slices.Equal(got, []string{want}) || len(s.Rec.Former.Manifests) != 0 {
			t.Errorf("pruned %q, still in the record: %v", got, s.Rec.Former.Manifests)
		}
	})
}

func TestPruneManifestsNamesObjects(t *testing.T) {
	s := withFormer()
	out, err := fixture.Act(t, s.Activities().PruneManifests, manifestact.PruneManifestsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, "")
	want := wire.PruneManifestsResult{Deleted: []string{"ConfigMap a/gone"}, Count: 1, Kept: []string{"Namespace a: it may hold data"}, Done: []string{"s0"}}
	if diff := cmp.Diff(want, out); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Former manifests whose objects are all in current ones need not be kept until someone prunes.
func TestApplyNamesCoveredManifests(t *testing.T) {
	s := withFormer()
	s.Bodies["m9@s9"] = "ccm" // as the current one
	s.Rec.Former.Manifests = append(s.Rec.Former.Manifests, cluster.Manifest{Name: "ccm", Source: fixture.Source("m9", "s9")},
		cluster.Manifest{Name: "lost", Source: fixture.Source("m8", "s8")})
	out, err := fixture.Act(t, s.Activities().ApplyUpgradeManifests, manifestact.ApplyUpgradeManifestsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, "")
	if !slices.Equal(out.Covered, []string{"s9"}) {
		t.Errorf("covered: %v", out.Covered)
	}
}

// If a manifest cannot be read, it is not known which objects are still wanted.
func TestPruneManifestsReadsAllFirst(t *testing.T) {
	for _, body := range []string{"m0@s0", "m1@s1"} {
		s := withFormer()
		delete(s.Bodies, body)
		_, err := fixture.Act(t, s.Activities().PruneManifests, manifestact.PruneManifestsInput{Ref: fixture.Ref})
		fixture.WantType(t, err, fault.NotFound, "read manifest")
		if len(s.Pruned) != 0 {
			t.Errorf("pruned without %s: %v", body, s.Pruned)
		}
	}
	s := withFormer()
	s.KubeErr = fault.New(fault.Unavailable, "prune", "%v", errors.New("no answer"))
	_, err := fixture.Act(t, s.Activities().PruneManifests, manifestact.PruneManifestsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, fault.Unavailable)
}
