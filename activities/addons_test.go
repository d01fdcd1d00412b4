package activities

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// withAddons is a fixture whose spec has addons with these charts by name, in pairs.
func withAddons(pairs ...string) *clusterFixture {
	s := newFixture()
	for i := 0; i < len(pairs); i += 2 {
		name, digest := pairs[i], "r"+pairs[i]
		s.bodies["a"+name+"@"+digest] = pairs[i+1]
		s.rec.Spec.Addons = append(s.rec.Spec.Addons, cluster.Addon{
			Name: name, Namespace: name, Rendered: cluster.Rendering{From: "made of " + name, Archive: source("a"+name, digest)},
		})
	}
	return s
}

// Whatever an addon waits for, the others are applied, and the result says what is missing.
func TestInstallAddons(t *testing.T) {
	s := withAddons("jobs", "never", "later", "kind", "broken", "refused", "cni", "fine")
	out, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef, Begin: true})
	wantType(t, err, "")
	want := InstallAddonsResult{
		Applied:  []string{"cni", "later"},
		Problems: []AddonProblem{FailedAddon("broken", "apply: refused"), FailedAddon("jobs", "it has not finished: its kind is not served yet")},
	}
	s.rec.Due = DueOf([]string{"broken"})
	if got := s.rec.FailedAddons(); !slices.Equal(got, []string{"addon broken has failed: apply: refused"}) {
		t.Errorf("the record has %q", got)
	}
	if diff := cmp.Diff(want, out); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	out, err = act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef, Names: []string{"cni"}})
	if wantType(t, err, ""); !slices.Equal(out.Applied, []string{"cni"}) || len(out.Problems) > 0 {
		t.Errorf("one of them: %+v", out)
	}
	s.kubeErr = fault.New(fault.Unauthorized, "apply", "refused")
	out, err = act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef, Names: []string{"cni"}})
	if wantType(t, err, ""); len(out.Problems) != 1 {
		t.Errorf("without access: %+v", out)
	}
}

func TestInstallAddonsSaysWhenItIsStuck(t *testing.T) {
	s := withAddons("jobs", "never")
	out, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef, Patience: 1})
	if wantType(t, err, ""); out.Stuck != "addon jobs: its kind is not served yet" {
		t.Errorf("%+v", out)
	}
}

// A hook may need a later addon, and its call ends with the activity. Definitions come first.
func TestInstallAddonsPassesAHook(t *testing.T) {
	s := withAddons("jobs", "hook", "cni", "fine", "kinds", "fine")
	s.rec.Spec.Addons[2].Rendered.APIs = []string{"example.com/v1"}
	out, err := act(t, s.upgrades().InstallAddons, InstallAddonsInput{Ref: testRef})
	want := InstallAddonsResult{Applied: []string{"cni", "kinds"}, Problems: []AddonProblem{FailedAddon("jobs", "it has not finished: a hook runs")}}
	if wantType(t, err, ""); !cmp.Equal(want, out) || !slices.Equal(s.applied, []string{"kinds=fine prepared", "cni=fine", "kinds=fine"}) {
		t.Errorf("%+v after %q", out, s.applied)
	}
}

// Addons that an earlier run could not apply are waited for less long, unless others are waited for as well.
func TestInstallAddonsAgain(t *testing.T) {
	run := &installation{left: withAddons("cni", "", "jobs", "").rec.Spec.Addons}
	for name, tc := range map[string]struct {
		in             InstallAddonsInput
		progress, late bool
		want           bool
	}{
		"time is left":          {in: InstallAddonsInput{Again: []string{"cni", "jobs"}}},
		"late":                  {in: InstallAddonsInput{Again: []string{"cni", "jobs"}}, late: true, want: true},
		"late, and one is new":  {in: InstallAddonsInput{Again: []string{"jobs"}}, late: true},
		"late, and all are new": {late: true},
		"begins with progress":  {in: InstallAddonsInput{Begin: true}, progress: true},
		"begins and is stuck":   {in: InstallAddonsInput{Begin: true}, want: true},
	} {
		run.in = tc.in
		if got := run.ends(tc.progress, tc.late); got != tc.want {
			t.Errorf("%s: ends %t, want %t", name, got, tc.want)
		}
	}
	if run.in, run.running = (InstallAddonsInput{Begin: true}), map[string]*helmCall{"jobs": {}}; run.ends(false, false) || !run.ends(false, true) {
		t.Error("the beginning does not wait for a hook, or for ever")
	}
	if run.left = nil; !run.ends(true, false) {
		t.Error("it waits for nothing")
	}
}

func TestInstallAddonsAtEveryMoment(t *testing.T) {
	everyMoment(t, func() *clusterFixture { return withAddons("cni", "fine", "csi", "fine") }, func(ctx context.Context, s *clusterFixture) error {
		out, err := s.upgrades().InstallAddons(ctx, InstallAddonsInput{Ref: testRef})
		if err == nil && len(out.Applied) != 2 {
			t.Errorf("%+v", out)
		}
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if !slices.Contains(s.applied, "cni=fine") || !slices.Contains(s.applied, "csi=fine") {
			t.Errorf("applied %q", s.applied)
		}
	})
}

func TestWaitAddons(t *testing.T) {
	s := withAddons("cni", "fine", "db", "sick")
	out, err := act(t, s.upgrades().WaitAddons, WaitAddonsInput{Ref: testRef, Names: []string{"cni"}})
	if wantType(t, err, ""); len(out.Problems) > 0 {
		t.Errorf("healthy: %+v", out)
	}
	out, err = act(t, s.upgrades().WaitAddons, WaitAddonsInput{Ref: testRef, Names: []string{"cni", "db"}})
	wantType(t, err, "")
	const want = "addon db: Deployment a/b: 0 of 1 pods are available (see: kubectl -n a describe deployment b)"
	if len(out.Problems) != 1 || out.Problems[0].String() != want {
		t.Errorf("%v, want %s", out.Problems, want)
	}
}

func TestPruneAddonsAtEveryMoment(t *testing.T) {
	everyMoment(t, func() *clusterFixture {
		s := withAddons("cni", "new cni")
		s.bodies["old@o1"] = "old cni"
		s.rec.FormerAddons = []cluster.FormerAddon{formerAddon("cni", "", source("old", "o1")), formerAddon("db", "db", cluster.Source{})}
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		u := s.upgrades()
		out, err := u.PruneAddons(ctx, PruneAddonsInput{Ref: testRef, Names: []string{"cni", "db"}})
		if err == nil {
			_, err = u.SettleRecord(ctx, SettleRecordInput{Ref: testRef, PrunedAddons: out.Done})
		}
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		want := []string{"old cni without cni+ccm", "release db"}
		if got := sorted(slices.Clone(s.pruned)); !slices.Equal(got, want) || len(s.rec.FormerAddons) != 0 {
			t.Errorf("pruned %q, want %q; still in the record: %v", got, want, s.rec.FormerAddons)
		}
	})
}

// What an earlier Ichor has rendered is pruned, and the release of an addon that stays is not uninstalled.
func TestPruneAddons(t *testing.T) {
	s := withAddons("cni", "new cni")
	s.bodies["old@o1"], s.bodies["m0@s0"] = "old cni", "former manifest"
	s.rec.FormerAddons = []cluster.FormerAddon{formerAddon("cni", "cni", source("old", "o1")), formerAddon("db", "", source("db", "o2"))}
	s.rec.FormerManifests = []cluster.Manifest{{Name: "ccm", Source: source("m0", "s0")}}
	s.left = []cluster.ObjectChange{{Kind: "ConfigMap", Namespace: "a", Name: "gone", Change: cluster.ChangeDeleted}}
	u := s.upgrades()
	out, err := act(t, u.PruneAddons, PruneAddonsInput{Ref: testRef, Names: []string{"cni"}})
	wantType(t, err, "")
	if want := []string{"old cni without cni+ccm"}; !slices.Equal(s.pruned, want) || !slices.Equal(out.Done, []string{"o1"}) || out.Count != 1 {
		t.Errorf("pruned %q, %+v; want %q", s.pruned, out, want)
	}
	rec, err := act(t, u.SettleRecord, SettleRecordInput{Ref: testRef, PrunedAddons: out.Done})
	if wantType(t, err, ""); len(rec.FormerAddons) != 1 || len(rec.FormerManifests) != 1 {
		t.Errorf("the record has %v and %v", rec.FormerAddons, rec.FormerManifests)
	}
}

func formerAddon(name, namespace string, manifest cluster.Source) cluster.FormerAddon {
	return cluster.FormerAddon{Manifest: cluster.Manifest{Name: "addon/" + name, Source: manifest}, Namespace: namespace}
}

// The last addon goes first, and one that fails does not stop the others.
func TestPruneAddonsGoesOn(t *testing.T) {
	s := withAddons("operator", "", "stubborn", "", "database", "")
	s.rec.FormerAddons, s.rec.Spec.Addons = cluster.FormerAddons(s.rec, cluster.Spec{}), nil
	out, err := act(t, s.upgrades().PruneAddons, PruneAddonsInput{Ref: testRef, Names: []string{"operator", "stubborn", "database"}})
	if wantType(t, err, ""); !slices.Equal(s.pruned, []string{"release database", "release stubborn", "release operator"}) || len(out.Done) != 2 ||
		len(out.Problems) != 1 || !slices.Equal(s.rec.FailedAddons(), []string{"addon stubborn is not removed: apply: refused"}) {
		t.Errorf("%q: %+v, the record has %q", s.pruned, out, s.rec.FailedAddons())
	}
}

// A plan has the dry runs of changed and removed addons, and those that would fail.
func TestDiffAddons(t *testing.T) {
	s := withAddons("same", "same", "changed", "new", "broken", "refused")
	spec := s.rec.Spec
	s.rec.Spec.Addons = []cluster.Addon{spec.Addons[0], {Name: "changed", Namespace: "changed"}, {Name: "gone", Namespace: "gone"}}
	out, err := act(t, s.upgrades().DiffUpgradeManifests, DiffUpgradeManifestsInput{Ref: testRef, Stage: PinnedStage{Spec: spec}, Before: spec.Manifests})
	want := []cluster.ObjectChange{
		{Kind: "ConfigMap", Name: "new", Change: cluster.ChangeChanged, Addon: "changed"},
		{Kind: "ConfigMap", Name: "gone", Change: cluster.ChangeDeleted, Addon: "gone"},
	}
	if wantType(t, err, ""); !cmp.Equal(want, out.Changes) || !cmp.Equal(out.Failing, []AddonProblem{FailedAddon("broken", "apply: refused")}) ||
		len(s.applied)+len(s.pruned) > 0 {
		t.Errorf("%+v", out)
	}
}
