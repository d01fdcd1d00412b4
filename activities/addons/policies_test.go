package addons

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

const ebsPolicy = "service-role/AmazonEBSCSIDriverPolicy"

// ebsOf is what the record of a cluster with the addon "ebs" has of its policy.
var ebsOf = []cluster.RolePolicy{{Addon: "ebs", Role: "nodes", Policy: ebsPolicy}}

// withEBS is a cluster with an addon that needs a policy, and one that needs none.
func withEBS() *fixture.Cluster {
	s := fixture.WithAddons("cni", "fine", "ebs", "fine")
	s.Rec.Spec.Addons[1].Rendered.Preset = "aws-ebs-csi-driver"
	return s
}

// withoutEBS is the same cluster after the addon was removed from its spec.
func withoutEBS() *fixture.Cluster {
	s := withEBS()
	s.Rec.Former.Addons = []cluster.FormerAddon{formerAddon("ebs", "ebs", fixture.Source("aebs", "rebs"))}
	s.Rec.Spec.Addons, s.Rec.Policies, s.Policies = s.Rec.Spec.Addons[:1], ebsOf, []string{ebsPolicy}
	return s
}

// other is a further cluster with the same addon.
func other(change ...func(*cluster.Record)) map[string]cluster.Record {
	rec := withEBS().Rec
	rec.Ref = cluster.Ref{Name: "other", UID: "u-other"}
	rec.Spec.Addons[1].Name = "volumes"
	for _, f := range change {
		f(&rec)
	}
	return map[string]cluster.Record{"other": rec}
}

func TestInstallAddonsAttachesPoliciesAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, withEBS, func(ctx context.Context, s *fixture.Cluster) error {
		out, err := activitiesOf(s).InstallAddons(ctx, InstallAddonsInput{Ref: fixture.Ref})
		if err == nil && len(out.Applied) != 2 {
			t.Errorf("%+v", out)
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		s.WantPolicies(t, ebsOf, ebsPolicy)
	})
}

func TestPruneAddonsDetachesPoliciesAtEveryMoment(t *testing.T) {
	prune := func(ctx context.Context, s *fixture.Cluster) error {
		out, err := activitiesOf(s).PruneAddons(ctx, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"ebs"}})
		if len(out.Kept) > 0 {
			t.Errorf("kept: %v", out.Kept)
		}
		return err
	}
	fixture.EveryMoment(t, withoutEBS, prune, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		s.WantPolicies(t, nil)
	})
	t.Run("another cluster needs it", func(t *testing.T) {
		fixture.EveryMoment(t, func() *fixture.Cluster {
			s := withoutEBS()
			s.Others = other()
			return s
		}, prune, func(t *testing.T, s *fixture.Cluster) {
			t.Helper()
			s.WantPolicies(t, nil, ebsPolicy)
			if got := s.Others["other"].Policies; len(got) != 1 || got[0].Addon != "volumes" || got[0].Policy != ebsPolicy {
				t.Errorf("the other cluster has %v", got)
			}
		})
	})
	t.Run("another cluster gets it meanwhile", func(t *testing.T) {
		fixture.EveryMoment(t, func() *fixture.Cluster {
			s := withoutEBS()
			s.Others = map[string]cluster.Record{}
			s.Hook = func(method, _ string, after bool) error {
				if method == "detach" && !after {
					s.Mu.Lock()
					defer s.Mu.Unlock()
					if len(s.Others) == 0 {
						s.Others = other()
					}
				}
				return nil
			}
			return s
		}, prune, func(t *testing.T, s *fixture.Cluster) {
			t.Helper()
			s.WantPolicies(t, nil, ebsPolicy)
		})
	})
}

// An addon that has moved into spec.manifests keeps its rights, also when other addons change later.
func TestPoliciesOfAddonsThatBecomeManifests(t *testing.T) {
	prune := func(s *fixture.Cluster, name string) (wire.PruneManifestsResult, error) {
		return fixture.Act(t, activitiesOf(s).PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{name}})
	}
	moved := func() *fixture.Cluster {
		s := withoutEBS()
		s.Bodies["aebs@rebs"], s.Bodies["m9@s9"] = "only in the former version\n---\ndriver", "driver"
		s.Rec.Spec.Manifests = append(s.Rec.Spec.Manifests, cluster.Manifest{Name: "ebs", Source: fixture.Source("m9", "s9")})
		return s
	}
	taken := []cluster.RolePolicy{{Addon: "manifests/ebs", Role: "nodes", Policy: ebsPolicy}}
	fixture.EveryMoment(t, moved, func(ctx context.Context, s *fixture.Cluster) error {
		out, err := activitiesOf(s).PruneAddons(ctx, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"ebs"}})
		if err == nil && (len(out.Kept) != 1 || !strings.HasPrefix(out.Kept[0], "policy "+ebsPolicy+" of role nodes: spec.manifests has objects")) {
			t.Errorf("kept: %q", out.Kept)
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		s.WantPolicies(t, taken, ebsPolicy)
	})

	s := moved()
	_, err := prune(s, "ebs")
	fixture.WantType(t, err, "")
	gone := s.Rec.Former.Addons
	s.Rec.Former.Addons = []cluster.FormerAddon{formerAddon("cni", "", fixture.Source("acni", "rcni"))}
	out, err := prune(s, "cni")
	if fixture.WantType(t, err, ""); len(out.Kept) > 0 {
		t.Errorf("kept: %q", out.Kept)
	}
	s.WantPolicies(t, taken, ebsPolicy)

	// It has become an addon again, and is removed.
	s.Rec.Former.Addons, s.Rec.Spec.Manifests = gone, nil
	_, err = prune(s, "ebs")
	fixture.WantType(t, err, "")
	s.WantPolicies(t, nil)
}

// What a person has attached is not detached, and what is not known to be unused stays.
func TestPoliciesThatStay(t *testing.T) {
	remove := func(t *testing.T, s *fixture.Cluster) wire.PruneManifestsResult {
		t.Helper()
		out, err := fixture.Act(t, activitiesOf(s).PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"ebs"}})
		fixture.WantType(t, err, "")
		return out
	}
	t.Run("attached by a person", func(t *testing.T) {
		s := withEBS()
		s.Policies = []string{ebsPolicy}
		out, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref})
		if fixture.WantType(t, err, ""); len(out.Applied) != 2 {
			t.Errorf("%+v", out)
		}
		s.WantPolicies(t, nil, ebsPolicy)
		after := withoutEBS()
		after.Rec.Policies = s.Rec.Policies
		remove(t, after)
		after.WantPolicies(t, nil, ebsPolicy)
	})
	t.Run("attached for another cluster", func(t *testing.T) {
		s := withEBS()
		s.Policies = []string{ebsPolicy}
		s.Others = other(func(r *cluster.Record) {
			r.Policies = []cluster.RolePolicy{{Addon: "volumes", Role: "nodes", Policy: ebsPolicy}}
		})
		_, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref})
		fixture.WantType(t, err, "")
		s.WantPolicies(t, ebsOf, ebsPolicy)
	})
	for name, tc := range map[string]struct {
		others map[string]cluster.Record
		err    error
		stays  bool
		kept   string
	}{
		"in another account": {others: other(func(r *cluster.Record) { r.Accounts = []string{"2.eu-central-1"} })},
		"in another region":  {others: other(func(r *cluster.Record) { r.Accounts = []string{"1.us-east-1"} }), stays: true},
		"on another cloud":   {others: other(func(r *cluster.Record) { r.Spec.Cloud.Provider = "another" })},
		"being deleted":      {others: other(func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting })},
		"a record not read":  {others: other(func(r *cluster.Record) { r.Ref.UID = "" }), stays: true, kept: `cannot determine whether cluster "other" needs it`},
		"manifests need it": {others: other(func(r *cluster.Record) {
			r.Spec.Addons, r.Policies = nil, []cluster.RolePolicy{{Addon: "manifests/volumes", Role: "nodes", Policy: ebsPolicy}}
		}), stays: true},
		"no right to do it": {err: fixture.ErrDenied, stays: true, kept: "policy " + ebsPolicy + " of role nodes: attach: no right"},
		"no other cluster":  {},
	} {
		t.Run(name, func(t *testing.T) {
			s := withoutEBS()
			s.Rec.Accounts, s.Others, s.CloudErr = []string{"1.eu-central-1"}, tc.others, tc.err
			out := remove(t, s)
			if got := slices.Contains(s.Policies, ebsPolicy); got != tc.stays || (len(out.Kept) > 0) != (tc.kept != "") ||
				!strings.Contains(strings.Join(out.Kept, "\n"), tc.kept) || len(out.Done) != 1 {
				t.Errorf("it stays: %v, %+v", got, out)
			}
			if noted := len(s.Rec.Policies) > 0; noted != (tc.kept != "") { // the next removal tries it again
				t.Errorf("the record has %v", s.Rec.Policies)
			}
		})
	}
	t.Run("the removal is not confirmed", func(t *testing.T) {
		s := withoutEBS()
		s.Rec.Former.Addons = append(s.Rec.Former.Addons, formerAddon("cni", "", fixture.Source("acni", "rcni")))
		_, err := fixture.Act(t, activitiesOf(s).PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"cni"}})
		fixture.WantType(t, err, "")
		s.WantPolicies(t, ebsOf, ebsPolicy)
	})
}

// Without rights the objects of an addon are applied all the same, and so are the other addons.
func TestInstallAddonsWithoutRights(t *testing.T) {
	s := withEBS()
	s.CloudErr = fixture.ErrDenied
	out, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, "")
	want := InstallAddonsResult{
		Applied: []string{"cni"}, Problems: []wire.AddonProblem{wire.FailedAddon("ebs", "attach: no right")},
	}
	if diff := cmp.Diff(want, out); diff != "" || !slices.Contains(s.Applied, "ebs=fine") {
		t.Errorf("(-want +got):\n%s\napplied %v", diff, s.Applied)
	}
	// What a person attaches now is not Ichor's.
	s.WantPolicies(t, nil)
}

// A cloud that does not answer for long keeps no cluster from being deleted.
func TestLastTryToDetachPolicies(t *testing.T) {
	s := withoutEBS()
	s.CloudErr = fault.New(fault.Unavailable, "detach", "no answer")
	r := Policies{fixture.Roles{Cluster: s}, fixture.Store{Cluster: s}}
	for _, last := range []bool{false, true} {
		kept, err := r.detach(t.Context(), s.Rec, func(cluster.RolePolicy) bool { return true }, last)
		if (err == nil) != last || (len(kept) == 1) != last {
			t.Errorf("last try %v: %v, kept %v", last, err, kept)
		}
	}
	s.WantPolicies(t, ebsOf, ebsPolicy)
}

func TestForgetClusterDetachesPolicies(t *testing.T) {
	for name, err := range map[string]error{"detached": nil, "no right": fixture.ErrDenied, "no answer": fault.New(fault.Unavailable, "detach", "no answer")} {
		t.Run(name, func(t *testing.T) {
			s := withEBS()
			s.Rec.Phase, s.Rec.Policies, s.Policies, s.CloudErr = cluster.PhaseDeleting, ebsOf, []string{ebsPolicy}, err
			r := activitiesOf(s).Records
			r.Store = fixture.Forgetful{Store: fixture.Store{Cluster: s}, Forgotten: new([]cluster.Ref)}
			out, failed := fixture.Act(t, r.ForgetCluster, activities.ForgetClusterInput{Ref: fixture.Ref})
			switch {
			case fault.Is(err, fault.Unavailable):
				fixture.WantType(t, failed, fault.Unavailable)
				if s.Rec.Phase != cluster.PhaseDeleting {
					t.Errorf("the cluster is %s", s.Rec.Phase)
				}
			case err != nil:
				if fixture.WantType(t, failed, ""); len(out.Kept) != 1 || s.Rec.Phase != cluster.PhaseDeleted {
					t.Errorf("%+v, the cluster is %s", out, s.Rec.Phase)
				}
			default:
				fixture.WantType(t, failed, "")
				s.WantPolicies(t, nil)
			}
		})
	}
}
