package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
)

// A cluster is ready whatever its addons do, and says what is missing. The next ichor apply tries again what could not be applied.
func TestProvisionWithAddons(t *testing.T) {
	for name, tc := range map[string]struct {
		addons []cluster.Addon
		err    error
		want   []string // among the problems
		due    []cluster.Work
	}{
		"healthy": {addons: []cluster.Addon{testAddon("cni", "1"), testAddon("csi", "2")}},
		"not healthy": {
			addons: []cluster.Addon{testAddon("cni", "1"), testAddon("db", "sick")},
			want:   []string{"addon db: Deployment a/b: no pod runs (see: kubectl describe)"},
		},
		"not applied": {
			addons: []cluster.Addon{testAddon("cni", "1"), testAddon("jobs", "waits")},
			want:   []string{"addon jobs: a hook runs"}, due: []cluster.Work{{Kind: cluster.WorkAddon, Name: "jobs"}},
		},
		"no answer": {
			addons: []cluster.Addon{testAddon("cni", "1")}, err: fault.New(fault.Invalid, "open", "no access"),
			want: []string{"addon cni: open: no access"}, due: []cluster.Work{{Kind: cluster.WorkAddon, Name: "cni"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			mocks := func(env *testsuite.TestWorkflowEnvironment) {
				env.OnActivity("InstallAddons", mock.Anything, mock.Anything).Return(
					func(_ context.Context, in addons.InstallAddonsInput) (addons.InstallAddonsResult, error) {
						if tc.err != nil {
							return addons.InstallAddonsResult{}, attempt.ApplicationError(tc.err)
						}
						return installs(cluster.Spec{Addons: tc.addons}, in.Names), nil
					})
				env.OnActivity("WaitAddons", mock.Anything, mock.Anything).Return(
					func(_ context.Context, in addons.WaitAddonsInput) (addons.WaitAddonsResult, error) {
						return checks(cluster.Spec{Addons: tc.addons}, in.Names), nil
					})
			}
			spec := demoSpec()
			spec.Spec.Addons = tc.addons
			out, err := came[api.ProvisionResult](t,
				run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, mocks))
			if err != nil || w.record.Phase != cluster.PhaseReady || len(w.machines) != 5 || len(out.Addons) != len(tc.want) {
				t.Fatalf("%v, the cluster is %s, %+v", err, w.record.Phase, out)
			}
			for i, want := range tc.want {
				got := out.Addons[i]
				if got.String() != want || !strings.Contains(out.Message, "is ready") || !strings.Contains(out.Message, "addon "+got.Addon) {
					t.Errorf("%q has %s, want %s", out.Message, got, want)
				}
			}
			if !slices.Equal(w.record.Pending, tc.due) {
				t.Errorf("due: %v, want %v", w.record.Pending, tc.due)
			}
		})
	}
}

// The objects of a former version are deleted when the next one is applied, those of a removed addon with consent.
func TestUpgradeChangesAddons(t *testing.T) {
	changed := func() *fakeFleet {
		f := newFleet(3, 1, v13, v13)
		f.record.Spec.Addons = []cluster.Addon{testAddon("cni", "old cni"), testAddon("db", "old db")}
		f.wanted = func(s *cluster.Spec) {
			s.Addons = []cluster.Addon{testAddon("cni", "new cni"), testAddon("web", "sick")}
		}
		return f
	}
	f := changed()
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{RemoveAddons: []string{"db"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "addon cni", "prune old db", "health")
	f.wantOrder(t, "addon web", "prune old cni", "health")
	if len(f.record.Pending)+len(f.record.Former.Addons) != 0 || len(out.Warnings) != 1 || out.Warnings[0].Field != "addon web" ||
		!strings.Contains(out.Message, "addon cni applied") {
		t.Errorf("due %v, former %v, %+v", f.record.Pending, f.record.Former.Addons, out)
	}

	f = changed()
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || f.index("prune old db") >= 0 || len(f.record.Former.Addons) != 1 {
		t.Errorf("without consent: %v, %v, former %v", err, f.log, f.record.Former.Addons)
	}
}

// As long as a new version is not applied, the objects of the former one stay. Other addons are removed. The next run tries it again.
func TestUpgradeKeepsFormerAddons(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	f.record.Spec.Addons = []cluster.Addon{testAddon("cni", "old"), testAddon("db", "db")}
	f.wanted = func(s *cluster.Spec) { s.Addons = []cluster.Addon{testAddon("cni", "waits")} }
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{RemoveAddons: []string{"db"}}}, nil)
	if err != nil || f.index("prune old") >= 0 || f.index("prune db") < 0 ||
		!slices.Equal(f.record.Pending, []cluster.Work{{Kind: cluster.WorkAddon, Name: "cni"}}) || len(out.Warnings) != 1 ||
		!slices.Equal(out.FailedAddons, []string{"cni"}) {
		t.Fatalf("%v, %v, due %v, %+v", err, f.log, f.record.Pending, out.Warnings)
	}
	f.record.Spec.Addons[0].Rendered.Manifest.SHA256 = "now it works"
	f.wanted = func(s *cluster.Spec) { s.Addons = f.record.Spec.Addons }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.record.Pending) != 0 {
		t.Fatalf("%v, due %v", err, f.record.Pending)
	}
	f.wantOrder(t, "addon cni", "prune old", "health")
}

// A run that does not change an addon does not wait for it as the run before: nothing is asked about the health of one that is applied,
// and what could not be applied is tried again for a shorter time.
func TestUpgradeWaitsOnceForAddons(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	f.wanted = func(s *cluster.Spec) {
		s.Addons = []cluster.Addon{testAddon("db", "sick"), testAddon("jobs", "waits")}
	}
	if out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(out.Warnings) != 2 || f.index("health") < 0 || len(f.again) > 0 {
		t.Fatalf("%v, %v, again %v, %+v", err, f.log, f.again, out.Warnings)
	}
	f.log, f.record.SpecDigest = nil, "before"
	f.wanted = func(s *cluster.Spec) { s.Addons = append(slices.Clone(f.record.Spec.Addons), testAddon("web", "new")) }
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if err != nil || len(out.Warnings) != 1 || !slices.Equal(f.again, []string{"jobs"}) || !slices.Equal(f.checked, []string{"web"}) {
		t.Errorf("%v, %v, again %v, health of %v, %+v", err, f.log, f.again, f.checked, out.Warnings)
	}
}

// Manifests may have objects of kinds that an addon brings, in the same change or after a run that was stopped before it applied them.
func TestUpgradeBeginsWithAddons(t *testing.T) {
	added := func(s *cluster.Spec) {
		withManifest(s)
		s.Addons = []cluster.Addon{testAddon("cert-manager", "1")}
	}
	for name, to := range map[string]plan.Versions{"no stage": v13, "Talos and Kubernetes": v14} {
		f := newFleet(3, 1, v13, to)
		f.wanted = added
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.record.Pending) != 0 {
			t.Errorf("%s: %v, due %v", name, err, f.record.Pending)
		}
		f.wantOrder(t, "addon cert-manager begun", "manifest cni", "addon cert-manager")
	}
	f := newFleet(3, 1, v13, v13)
	added(&f.record.Spec)
	f.record.SpecDigest = fakeDigest(f.spec(f.to))
	f.record.Pending = []cluster.Work{{Kind: cluster.WorkAddon, Name: "cert-manager"}, {Kind: cluster.WorkManifest, Name: "cni"}}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.record.Pending) != 0 {
		t.Errorf("%v, due %v", err, f.record.Pending)
	}
	f.wantOrder(t, "addon cert-manager begun", "manifest cni", "addon cert-manager")
}
