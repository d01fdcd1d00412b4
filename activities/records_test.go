package activities

import (
	"context"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// forgetful records the deleted clusters.
type forgetful struct {
	fixtureStore
	forgotten *[]cluster.Ref
}

func (s forgetful) Forget(_ context.Context, rec cluster.Record) error {
	*s.forgotten = append(*s.forgotten, rec.Ref)
	return nil
}

// The secrets of a cluster are deleted by its uid, since another cluster may have its name.
func TestForgetNeedsTheUID(t *testing.T) {
	var forgotten []cluster.Ref
	s := newFixture()
	s.rec.Phase = cluster.PhaseDeleting
	r := &Records{Store: forgetful{fixtureStore: fixtureStore{clusterFixture: s}, forgotten: &forgotten}, Now: s.upgrades().Records.Now}
	forget := func(ref cluster.Ref) error {
		_, err := act(t, r.ForgetCluster, ForgetClusterInput{Ref: ref})
		return err
	}
	former := cluster.Ref{Name: testRef.Name, UID: "of-a-former-one"}
	wantType(t, forget(former), fault.Conflict)
	wantType(t, forget(cluster.Ref{Name: "unknown", UID: "u"}), fault.NotFound)
	if len(forgotten) > 0 || s.rec.Phase != cluster.PhaseDeleting {
		t.Fatalf("forgotten are %v, the record is %s", forgotten, s.rec.Phase)
	}
	wantType(t, forget(testRef), "")
	if len(forgotten) != 1 || s.rec.Phase != cluster.PhaseDeleted {
		t.Errorf("forgotten are %v, the record is %s", forgotten, s.rec.Phase)
	}
}

// An upgrade records address ranges before it opens them and after it has closed them, once,
// whenever its worker is killed.
func TestAdministratorsInTheRecordAtEveryMoment(t *testing.T) {
	const office, home = "203.0.113.0/24", "198.51.100.0/24"
	for name, tc := range map[string]struct {
		run  func(context.Context, *everything, cluster.Spec) error
		want []string
	}{
		"let in": {func(ctx context.Context, u *everything, spec cluster.Spec) error {
			_, err := u.PlanNetworkChange(ctx, PlanNetworkChangeInput{Ref: testRef, Spec: spec})
			return err
		}, []string{home, office}},
		"shut out": {func(ctx context.Context, u *everything, _ cluster.Spec) error {
			_, err := u.SettleRecord(ctx, SettleRecordInput{Ref: testRef, Admins: []string{home}})
			return err
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			everyMoment(t, func() *clusterFixture {
				s := newFixture()
				s.rec.FormerAdmins = []string{home}
				return s
			}, func(ctx context.Context, s *clusterFixture) error {
				u := s.upgrades()
				u.Cloud.Clouds = planner{}
				spec := upgradeSpec
				spec.Network.AdminCIDRs = []string{office}
				return tc.run(ctx, u, spec)
			}, func(t *testing.T, s *clusterFixture) {
				t.Helper()
				if !slices.Equal(s.rec.FormerAdmins, tc.want) {
					t.Errorf("the record names %v, want %v", s.rec.FormerAdmins, tc.want)
				}
			})
		})
	}
}
