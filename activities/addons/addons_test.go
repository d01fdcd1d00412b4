package addons

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Whatever an addon waits for, the others are applied, and the result says what is missing.
func TestInstallAddons(t *testing.T) {
	s := fixture.WithAddons("jobs", "never", "later", "kind", "broken", "refused", "cni", "fine")
	out, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Begin: true})
	fixture.WantType(t, err, "")
	want := InstallAddonsResult{
		Applied: []string{"cni", "later"},
		Problems: []wire.AddonProblem{
			wire.FailedAddon("broken", "apply: refused"), wire.FailedAddon("jobs", "it has not finished: its kind is not served yet"),
		},
	}
	s.Rec.Pending = cluster.WorkOn(cluster.WorkAddon, "broken")
	if got := s.Rec.FailedAddons(); !slices.Equal(got, []string{"addon broken has failed: apply: refused"}) {
		t.Errorf("the record has %q", got)
	}
	if diff := cmp.Diff(want, out); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	out, err = fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Names: []string{"cni"}})
	if fixture.WantType(t, err, ""); !slices.Equal(out.Applied, []string{"cni"}) || len(out.Problems) > 0 {
		t.Errorf("one of them: %+v", out)
	}
	s.KubeErr = fault.New(fault.Unauthorized, "apply", "refused")
	out, err = fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Names: []string{"cni"}})
	if fixture.WantType(t, err, ""); len(out.Problems) != 1 {
		t.Errorf("without access: %+v", out)
	}
}

func TestInstallAddonsSaysWhenItIsStuck(t *testing.T) {
	s := fixture.WithAddons("jobs", "never")
	out, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref, Patience: 1})
	if fixture.WantType(t, err, ""); out.Stuck != "addon jobs: its kind is not served yet" {
		t.Errorf("%+v", out)
	}
}

// A hook may need a later addon, and its call ends with the activity. Definitions come first.
func TestInstallAddonsPassesAHook(t *testing.T) {
	s := fixture.WithAddons("jobs", "hook", "cni", "fine", "kinds", "fine")
	s.Rec.Spec.Addons[2].Rendered.APIs = []string{"example.com/v1"}
	out, err := fixture.Act(t, activitiesOf(s).InstallAddons, InstallAddonsInput{Ref: fixture.Ref})
	want := InstallAddonsResult{Applied: []string{"cni", "kinds"}, Problems: []wire.AddonProblem{wire.FailedAddon("jobs", "it has not finished: a hook runs")}}
	if fixture.WantType(t, err, ""); !cmp.Equal(want, out) || !slices.Equal(s.Applied, []string{"kinds=fine prepared", "cni=fine", "kinds=fine"}) {
		t.Errorf("%+v after %q", out, s.Applied)
	}
}

// Addons that an earlier run could not apply are waited for less long, unless others are waited for as well.
func TestInstallAddonsAgain(t *testing.T) {
	run := &installation{left: fixture.WithAddons("cni", "", "jobs", "").Rec.Spec.Addons}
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
	fixture.EveryMoment(t, func() *fixture.Cluster { return fixture.WithAddons("cni", "fine", "csi", "fine") },
		func(ctx context.Context, s *fixture.Cluster) error {
			out, err := activitiesOf(s).InstallAddons(ctx, InstallAddonsInput{Ref: fixture.Ref})
			if err == nil && len(out.Applied) != 2 {
				t.Errorf("%+v", out)
			}
			return err
		}, func(t *testing.T, s *fixture.Cluster) {
			t.Helper()
			if !slices.Contains(s.Applied, "cni=fine") || !slices.Contains(s.Applied, "csi=fine") {
				t.Errorf("applied %q", s.Applied)
			}
		})
}

func TestWaitAddons(t *testing.T) {
	s := fixture.WithAddons("cni", "fine", "db", "sick")
	out, err := fixture.Act(t, activitiesOf(s).WaitAddons, WaitAddonsInput{Ref: fixture.Ref, Names: []string{"cni"}})
	if fixture.WantType(t, err, ""); len(out.Problems) > 0 {
		t.Errorf("healthy: %+v", out)
	}
	out, err = fixture.Act(t, activitiesOf(s).WaitAddons, WaitAddonsInput{Ref: fixture.Ref, Names: []string{"cni", "db"}})
	fixture.WantType(t, err, "")
	const want = "addon db: Deployment a/b: 0 of 1 pods are available (see: kubectl -n a describe deployment b)"
	if len(out.Problems) != 1 || out.Problems[0].String() != want {
		t.Errorf("%v, want %s", out.Problems, want)
	}
}

func TestPruneAddonsAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.WithAddons("cni", "new cni")
		s.Bodies["old@o1"] = "old cni"
		s.Rec.Former.Addons = []cluster.FormerAddon{formerAddon("cni", "", fixture.Source("old", "o1")), formerAddon("db", "db", cluster.Source{})}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		u := activitiesOf(s)
		out, err := u.PruneAddons(ctx, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"cni", "db"}})
		if err == nil {
			_, err = u.SettleRecord(ctx, activities.SettleRecordInput{Ref: fixture.Ref, PrunedAddons: out.Done})
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		want := []string{"old cni without cni+ccm", "release db"}
		if got := plan.SortedSet(slices.Clone(s.Pruned)); !slices.Equal(got, want) || len(s.Rec.Former.Addons) != 0 {
			t.Errorf("pruned %q, want %q; still in the record: %v", got, want, s.Rec.Former.Addons)
		}
	})
}

// What an earlier Ichor has rendered is pruned, and the release of an addon that stays is not uninstalled.
func TestPruneAddons(t *testing.T) {
	s := fixture.WithAddons("cni", "new cni")
	s.Bodies["old@o1"], s.Bodies["m0@s0"] = "old cni", "former manifest"
	s.Rec.Former.Addons = []cluster.FormerAddon{formerAddon("cni", "cni", fixture.Source("old", "o1")), formerAddon("db", "", fixture.Source("db", "o2"))}
	s.Rec.Former.Manifests = []cluster.Manifest{{Name: "ccm", Source: fixture.Source("m0", "s0")}}
	s.Left = []live.ObjectChange{{Kind: "ConfigMap", Namespace: "a", Name: "gone", Change: live.ChangeDeleted}}
	u := activitiesOf(s)
	out, err := fixture.Act(t, u.PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"cni"}})
	fixture.WantType(t, err, "")
	if want := []string{"old cni without cni+ccm"}; !slices.Equal(s.Pruned, want) || !slices.Equal(out.Done, []string{"o1"}) || out.Count != 1 {
		t.Errorf("pruned %q, %+v; want %q", s.Pruned, out, want)
	}
	rec, err := fixture.Act(t, u.SettleRecord, activities.SettleRecordInput{Ref: fixture.Ref, PrunedAddons: out.Done})
	if fixture.WantType(t, err, ""); len(rec.Former.Addons) != 1 || len(rec.Former.Manifests) != 1 {
		t.Errorf("the record has %v and %v", rec.Former.Addons, rec.Former.Manifests)
	}
}

func formerAddon(name, namespace string, manifest cluster.Source) cluster.FormerAddon {
	return cluster.FormerAddon{Manifest: cluster.Manifest{Name: name, Source: manifest}, Namespace: namespace}
}

// The last addon goes first, and one that fails does not stop the others.
func TestPruneAddonsGoesOn(t *testing.T) {
	s := fixture.WithAddons("operator", "", "stubborn", "", "database", "")
	s.Rec.Former.Addons, s.Rec.Spec.Addons = cluster.FormerAddons(s.Rec, cluster.Spec{}), nil
	out, err := fixture.Act(t, activitiesOf(s).PruneAddons, PruneAddonsInput{Ref: fixture.Ref, Names: []string{"operator", "stubborn", "database"}})
	if fixture.WantType(t, err, ""); !slices.Equal(s.Pruned, []string{"release database", "release stubborn", "release operator"}) || len(out.Done) != 2 ||
		len(out.Problems) != 1 || !slices.Equal(s.Rec.FailedAddons(), []string{"addon stubborn is not removed: apply: refused"}) {
		t.Errorf("%q: %+v, the record has %q", s.Pruned, out, s.Rec.FailedAddons())
	}
}
