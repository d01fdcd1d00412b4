package activities_test

import (
	"context"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// The secrets of a cluster are deleted by its uid, since another cluster may have its name.
func TestForgetNeedsTheUID(t *testing.T) {
	var forgotten []cluster.Ref
	s := fixture.New()
	s.Rec.Phase = cluster.PhaseDeleting
	r := &activities.Records{Store: fixture.Forgetful{Store: fixture.Store{Cluster: s}, Forgotten: &forgotten}, Now: s.Activities().Records.Now}
	forget := func(ref cluster.Ref) error {
		_, err := fixture.Act(t, r.ForgetCluster, activities.ForgetClusterInput{Ref: ref})
		return err
	}
	former := cluster.Ref{Name: fixture.Ref.Name, UID: "of-a-former-one"}
	fixture.WantType(t, forget(former), fault.Conflict)
	fixture.WantType(t, forget(cluster.Ref{Name: "unknown", UID: "u"}), fault.NotFound)
	if len(forgotten) > 0 || s.Rec.Phase != cluster.PhaseDeleting {
		t.Fatalf("forgotten are %v, the record is %s", forgotten, s.Rec.Phase)
	}
	fixture.WantType(t, forget(fixture.Ref), "")
	if len(forgotten) != 1 || s.Rec.Phase != cluster.PhaseDeleted {
		t.Errorf("forgotten are %v, the record is %s", forgotten, s.Rec.Phase)
	}
}

// An upgrade records address ranges before it opens them and after it has closed them, once,
// whenever its worker is killed.
func TestAdministratorsInTheRecordAtEveryMoment(t *testing.T) {
	const office, home = "203.0.113.0/24", "198.51.100.0/24"
	for name, tc := range map[string]struct {
		run  func(context.Context, *fixture.Activities, cluster.Spec) error
		want []string
	}{
		"let in": {func(ctx context.Context, u *fixture.Activities, spec cluster.Spec) error {
			_, err := u.PlanNetworkChange(ctx, cloudact.PlanNetworkChangeInput{Ref: fixture.Ref, Spec: spec})
			return err
		}, []string{home, office}},
		"shut out": {func(ctx context.Context, u *fixture.Activities, _ cluster.Spec) error {
			_, err := u.SettleRecord(ctx, activities.SettleRecordInput{Ref: fixture.Ref, Admins: []string{home}})
			return err
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.EveryMoment(t, func() *fixture.Cluster {
				s := fixture.New()
				s.Rec.Former.Admins = []string{home}
				return s
			}, func(ctx context.Context, s *fixture.Cluster) error {
				u := s.Activities()
				u.Cloud.Clouds = fixture.Planner{}
				spec := fixture.UpgradeSpec
				spec.Network.AdminCIDRs = []string{office}
				return tc.run(ctx, u, spec)
			}, func(t *testing.T, s *fixture.Cluster) {
				t.Helper()
				if !slices.Equal(s.Rec.Former.Admins, tc.want) {
					t.Errorf("the record names %v, want %v", s.Rec.Former.Admins, tc.want)
				}
			})
		})
	}
}
