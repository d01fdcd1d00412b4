package activities

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

const ebsPolicy = "service-role/AmazonEBSCSIDriverPolicy"

// ebsOf is what the record of a cluster with the addon "ebs" has of its policy.
var ebsOf = []cluster.RolePolicy{{Addon: "ebs", Role: "nodes", Policy: ebsPolicy}}

// withEBS is a cluster with an addon that needs a policy, and one that needs none.
func withEBS() *clusterFixture {
	s := withAddons("cni", "fine", "ebs", "fine")
	s.rec.Spec.Addons[1].Rendered.Preset = "aws-ebs-csi-driver"
	return s
}

// withoutEBS is the same cluster after the addon was removed from its spec.
func withoutEBS() *clusterFixture {
	s := withEBS()
	s.rec.FormerAddons = []cluster.FormerAddon{formerAddon("ebs", "ebs", source("aebs", "rebs"))}
	s.rec.Spec.Addons, s.rec.Policies, s.policies = s.rec.Spec.Addons[:1], ebsOf, []string{ebsPolicy}
	return s
}

// other is a further cluster with the same addon.
func other(change ...func(*cluster.Record)) map[string]cluster.Record {
	rec := withEBS().rec
	rec.Ref = cluster.Ref{Name: "other", UID: "u-other"}
	rec.Spec.Addons[1].Name = "volumes"
	for _, f := range change {
		f(&rec)
	}
	return map[string]cluster.Record{"other": rec}
}

func (s *clusterFixture) wantPolicies(t *testing.T, noted []cluster.RolePolicy, attached ...string) {
	t.Helper()
	if diff := cmp.Diff(noted, s.rec.Policies); diff != "" && len(noted)+len(s.rec.Policies) > 0 {
		t.Errorf("policies in the record (-want +got):\n%s", diff)
	}
	if !slices.Equal(s.policies, attached) {
		t.Errorf("attached are %v, want %v", s.policies, attached)
	}
}

func TestInstallAddonsAttachesPoliciesAtEveryMoment(t *testing.T) {
	everyMoment(t, withEBS, func(ctx context.Context, s *clusterFixture) error {
		out, err := s.upgrades().InstallAddons(ctx, InstallAddonsInput{Ref: testRef})
		if err == nil && len(out.Applied) != 2 {
			t.Errorf("%+v", out)
		}
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		s.wantPolicies(t, ebsOf, ebsPolicy)
	})
}

func TestPruneAddonsDetachesPoliciesAtEveryMoment(t *testing.T) {
	prune := func(ctx context.Context, s *clusterFixture) error {
		out, err := s.upgrades().PruneAddons(ctx, PruneAddonsInput{Ref: testRef, Names: []string{"ebs"}})
		if len(out.Kept) > 0 {
			t.Errorf("kept: %v", out.Kept)
		}
		return err
	}
	everyMoment(t, withoutEBS, prune, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		s.wantPolicies(t, nil)
	})
	t.Run("another cluster needs it", func(t *testing.T) {
		everyMoment(t, func() *clusterFixture {
			s := withoutEBS()
			s.others = other()
			return s
		}, prune, func(t *testing.T, s *clusterFixture) {
			t.Helper()
			s.wantPolicies(t, nil, ebsPolicy)
			if got := s.others["other"].Policies; len(got) != 1 || got[0].Addon != "volumes" || got[0].Policy != ebsPolicy {
				t.Errorf("the other cluster has %v", got)
			}
		})
	})
	t.Run("another cluster gets it meanwhile", func(t *testing.T) {
		everyMoment(t, func() *clusterFixture {
			s := withoutEBS()
			s.others = map[string]cluster.Record{}
			s.hook = func(method, _ string, after bool) error {
				if method == "detach" && !after {
					s.mu.Lock()
					defer s.mu.Unlock()
					if len(s.others) == 0 {
						s.others = other()
					}
				}
				return nil
			}
			return s
		}, prune, func(t *testing.T, s *clusterFixture) {
			t.Helper()
			s.wantPolicies(t, nil, ebsPolicy)
		})
	})
}

// An addon that has moved into spec.manifests keeps its rights, also when other addons change later.
func TestPoliciesOfAddonsThatBecomeManifests(t *testing.T) {
	prune := func(s *clusterFixture, name string) (PruneManifestsResult, error) {
		return act(t, s.upgrades().PruneAddons, PruneAddonsInput{Ref: testRef, Names: []string{name}})
	}
	moved := func() *clusterFixture {
		s := withoutEBS()
		s.bodies["aebs@rebs"], s.bodies["m9@s9"] = "only in the former version\n---\ndriver", "driver"
		s.rec.Spec.Manifests = append(s.rec.Spec.Manifests, cluster.Manifest{Name: "ebs", Source: source("m9", "s9")})
		return s
	}
	taken := []cluster.RolePolicy{{Addon: "manifests/ebs", Role: "nodes", Policy: ebsPolicy}}
	everyMoment(t, moved, func(ctx context.Context, s *clusterFixture) error {
		out, err := s.upgrades().PruneAddons(ctx, PruneAddonsInput{Ref: testRef, Names: []string{"ebs"}})
		if err == nil && (len(out.Kept) != 1 || !strings.HasPrefix(out.Kept[0], "policy "+ebsPolicy+" of role nodes: spec.manifests has objects")) {
			t.Errorf("kept: %q", out.Kept)
		}
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		s.wantPolicies(t, taken, ebsPolicy)
	})

	s := moved()
	_, err := prune(s, "ebs")
	wantType(t, err, "")
	gone := s.rec.FormerAddons
	s.rec.FormerAddons = []cluster.FormerAddon{formerAddon("cni", "", source("acni", "rcni"))}
	out, err := prune(s, "cni")
	if wantType(t, err, ""); len(out.Kept) > 0 {
		t.Errorf("kept: %q", out.Kept)
	}
	s.wantPolicies(t, taken, ebsPolicy)

	// It has become an addon again, and is removed.
	s.rec.FormerAddons, s.rec.Spec.Manifests = gone, nil
	_, err = prune(s, "ebs")
	wantType(t, err, "")
	s.wantPolicies(t, nil)
}

// What a person has attached is not detached, and what is not known to be unused stays.
func TestPoliciesThatStay(t *testing.T) {
	remove := func(t *testing.T, s *clusterFixture) PruneManifestsResult {
		t.Helper()
		out, err := act(t, s.upgrades().PruneAddons, PruneAddonsInput{Ref: testRef, Names: []string{"ebs"}})
		wantType(t, err, "")
		return out
	}
	t.Run("attached by a person", func(t *testing.T) {
		s := withEBS()
		s.policies = []string{ebsPolicy}
		out, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef})
		if wantType(t, err, ""); len(out.Applied) != 2 {
			t.Errorf("%+v", out)
		}
		s.wantPolicies(t, nil, ebsPolicy)
		after := withoutEBS()
		after.rec.Policies = s.rec.Policies
		remove(t, after)
		after.wantPolicies(t, nil, ebsPolicy)
	})
	t.Run("attached for another cluster", func(t *testing.T) {
		s := withEBS()
		s.policies = []string{ebsPolicy}
		s.others = other(func(r *cluster.Record) {
			r.Policies = []cluster.RolePolicy{{Addon: "volumes", Role: "nodes", Policy: ebsPolicy}}
		})
		_, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef})
		wantType(t, err, "")
		s.wantPolicies(t, ebsOf, ebsPolicy)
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
		"a record not read":  {others: other(func(r *cluster.Record) { r.Schema = 0 }), stays: true, kept: `cannot determine whether cluster "other" needs it`},
		"manifests need it": {others: other(func(r *cluster.Record) {
			r.Spec.Addons, r.Policies = nil, []cluster.RolePolicy{{Addon: "manifests/volumes", Role: "nodes", Policy: ebsPolicy}}
		}), stays: true},
		"no right to do it": {err: errDenied, stays: true, kept: "policy " + ebsPolicy + " of role nodes: attach: no right"},
		"no other cluster":  {},
	} {
		t.Run(name, func(t *testing.T) {
			s := withoutEBS()
			s.rec.Accounts, s.others, s.cloudErr = []string{"1.eu-central-1"}, tc.others, tc.err
			out := remove(t, s)
			if got := slices.Contains(s.policies, ebsPolicy); got != tc.stays || (len(out.Kept) > 0) != (tc.kept != "") ||
				!strings.Contains(strings.Join(out.Kept, "\n"), tc.kept) || len(out.Done) != 1 {
				t.Errorf("it stays: %v, %+v", got, out)
			}
			if noted := len(s.rec.Policies) > 0; noted != (tc.kept != "") { // the next removal tries it again
				t.Errorf("the record has %v", s.rec.Policies)
			}
		})
	}
	t.Run("the removal is not confirmed", func(t *testing.T) {
		s := withoutEBS()
		s.rec.FormerAddons = append(s.rec.FormerAddons, formerAddon("cni", "", source("acni", "rcni")))
		_, err := act(t, s.upgrades().PruneAddons, PruneAddonsInput{Ref: testRef, Names: []string{"cni"}})
		wantType(t, err, "")
		s.wantPolicies(t, ebsOf, ebsPolicy)
	})
}

// Without rights the objects of an addon are applied all the same, and so are the other addons.
func TestInstallAddonsWithoutRights(t *testing.T) {
	s := withEBS()
	s.cloudErr = errDenied
	out, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef})
	wantType(t, err, "")
	want := InstallAddonsResult{
		Applied: []string{"cni"}, Problems: []AddonProblem{FailedAddon("ebs", "attach: no right")},
	}
	if diff := cmp.Diff(want, out); diff != "" || !slices.Contains(s.applied, "ebs=fine") {
		t.Errorf("(-want +got):\n%s\napplied %v", diff, s.applied)
	}
	// What a person attaches now is not Ichor's.
	s.wantPolicies(t, nil)
}

// A cloud that does not answer for long keeps no cluster from being deleted.
func TestLastTryToDetachPolicies(t *testing.T) {
	s := withoutEBS()
	s.cloudErr = fault.New(fault.Unavailable, "detach", "no answer")
	r := Policies{fixtureRoles{s}, fixtureStore{clusterFixture: s}}
	for _, last := range []bool{false, true} {
		kept, err := r.detach(t.Context(), s.rec, func(string) bool { return true }, last)
		if (err == nil) != last || (len(kept) == 1) != last {
			t.Errorf("last try %v: %v, kept %v", last, err, kept)
		}
	}
	s.wantPolicies(t, ebsOf, ebsPolicy)
}

func TestForgetClusterDetachesPolicies(t *testing.T) {
	for name, err := range map[string]error{"detached": nil, "no right": errDenied, "no answer": fault.New(fault.Unavailable, "detach", "no answer")} {
		t.Run(name, func(t *testing.T) {
			s := withEBS()
			s.rec.Phase, s.rec.Policies, s.policies, s.cloudErr = cluster.PhaseDeleting, ebsOf, []string{ebsPolicy}, err
			r := s.upgrades().Records
			r.Store = forgetful{fixtureStore: fixtureStore{clusterFixture: s}, forgotten: new([]cluster.Ref)}
			out, failed := act(t, r.ForgetCluster, ForgetClusterInput{Ref: testRef})
			switch {
			case fault.Is(err, fault.Unavailable):
				wantType(t, failed, fault.Unavailable)
				if s.rec.Phase != cluster.PhaseDeleting {
					t.Errorf("the cluster is %s", s.rec.Phase)
				}
			case err != nil:
				if wantType(t, failed, ""); len(out.Kept) != 1 || s.rec.Phase != cluster.PhaseDeleted {
					t.Errorf("%+v, the cluster is %s", out, s.rec.Phase)
				}
			default:
				wantType(t, failed, "")
				s.wantPolicies(t, nil)
			}
		})
	}
}
