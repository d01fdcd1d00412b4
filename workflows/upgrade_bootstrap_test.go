package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

var someObjects = wire.SyncBootstrapResult{
	Node: "demo-cp-00", Changed: []string{"DaemonSet kube-system/kube-proxy"}, Unchanged: 20,
	Kept: []string{"Deployment kube-system/coredns: spec.replicas: set by kubectl"}, Left: []string{"ConfigMap kube-system/old"},
	Workloads: []live.WorkloadRef{{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}},
}

const rollout = "rollout [DaemonSet kube-system/kube-proxy] "

// The bootstrap manifests are applied after each stage, when no kubelet is older, and not again if nothing
// has changed since.
func TestUpgradeSyncsBootstrapManifests(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	f.synced, f.diff.Bootstrap = someObjects, []live.ObjectChange{{Kind: "DaemonSet", Name: "kube-proxy", Change: live.ChangeChanged}}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var at []int
	for i, entry := range f.log {
		if entry == "sync " {
			at = append(at, i)
			if f.log[i+1] != rollout {
				t.Errorf("after a sync comes %s", f.log[i+1])
			}
		}
	}
	last := func(entry string) int {
		for i := len(f.log) - 1; i >= 0; i-- {
			if f.log[i] == entry {
				return i
			}
		}
		return -1
	}
	if len(at) != 2 || at[0] < last("reboot demo-worker-01") || at[0] > f.index("wait kube-apiserver demo-cp-01") ||
		at[1] < last("wait kubelet demo-worker-01") {
		t.Errorf("synced at %v of %v", at, f.log)
	}
	if !strings.Contains(out.Message, "nodes were upgraded; 1 object of Talos' bootstrap manifests updated") ||
		out.Manifests == nil || len(out.Manifests.Bootstrap) != 1 || !slices.Equal(out.Bootstrap.Left, someObjects.Left) {
		t.Errorf("%+v", out)
	}
}

// An upgrade that was stopped between a stage and its bootstrap manifests applies them when it runs again. A
// cluster that is up to date is not changed.
func TestUpgradeAgainSyncsBootstrapManifests(t *testing.T) {
	for _, changes := range []bool{true, false} {
		f := newFleet(3, 1, v14, v14)
		f.record.SpecDigest = fakeDigest(f.spec(f.to))
		f.synced = someObjects
		want := []string{"sync ", rollout}
		if !changes {
			f.synced.Changed, want = nil, nil
		}
		out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
		if err != nil || !slices.Equal(f.log, want) || strings.Contains(out.Message, "nothing was changed") == changes {
			t.Errorf("%t: %q, %v, %v", changes, out.Message, err, f.log)
		}
	}
}

// A change without stages applies the bootstrap manifests that an earlier one has left, after its own manifests. They stay due until
// their rollout has ended, even if an attempt that was killed has applied them already. So do the groups, whose settings would count
// as healthy otherwise.
func TestLeftBootstrapManifestsComeLast(t *testing.T) {
	for name, tc := range map[string]struct {
		applied, stuck bool
		want           []string
		due            []cluster.Work
	}{
		"left":    {want: []string{"manifest cni", "sync ", rollout}},
		"applied": {applied: true, want: []string{"manifest cni", rollout}},
		"stuck":   {stuck: true, want: []string{"manifest cni", "sync "}, due: []cluster.Work{{Kind: cluster.WorkBootstrap}, {Kind: cluster.WorkGroups}}},
	} {
		f := newFleet(3, 1, v13, v13)
		f.record.Pending, f.wanted, f.synced = []cluster.Work{{Kind: cluster.WorkBootstrap}, {Kind: cluster.WorkGroups}}, withManifest, someObjects
		if tc.applied {
			f.synced.Changed = nil
		}
		f.refuse = func(action, _ string, _ int) error {
			if tc.stuck && strings.HasPrefix(action, "rollout") {
				return temporal.NewNonRetryableApplicationError("1 of 2 pods are available", string(fault.NotYet), nil)
			}
			return nil
		}
		_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, cancelAt(100*time.Hour))
		got := f.logged("manifest", "sync", "rollout")
		if (err != nil) != tc.stuck || !slices.Equal(got, tc.want) || !slices.Equal(f.record.Pending, tc.due) || f.told["worker"].Max != 8 {
			t.Errorf("%s: %v, %q, due %v, told %v", name, err, got, f.record.Pending, f.told)
		}
	}
}

// The objects of a removed manifest keep the rollout from ending. After a cancel, the same file deletes them on request before it waits
// for the rollout again.
func TestPruneComesBeforeLeftBootstrapManifests(t *testing.T) {
	f := oneManifestLess()
	due := []cluster.Work{{Kind: cluster.WorkBootstrap}, {Kind: cluster.WorkGroups}}
	f.record.Pending, f.synced = due, someObjects
	f.refuse = func(action, _ string, _ int) error {
		if strings.HasPrefix(action, "rollout") && len(f.record.Former.Manifests) > 0 {
			return temporal.NewNonRetryableApplicationError("1 of 2 pods are available", string(fault.NotYet), nil)
		}
		return nil
	}
	for range 2 {
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, cancelAt(100*time.Hour)); err == nil || !slices.Equal(f.record.Pending, due) {
			t.Errorf("without consent: %v, due %v", err, f.record.Pending)
		}
		f.wanted, f.log = nil, nil // the record has it
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}}, cancelAt(100*time.Hour))
	if got := f.logged("prune", "sync", "rollout"); err != nil || !slices.Equal(got, []string{"prune old", "sync ", rollout}) || len(f.record.Pending) > 0 {
		t.Errorf("%v, %q, due %v", err, got, f.record.Pending)
	}
}

// A resume tries the failed rollout again. Nothing is deleted while that fails.
func TestResumePrunesNothingPastAFailedRollout(t *testing.T) {
	f := newFleet(3, 1, v13, plan.Versions{Talos: v13.Talos, Schematic: v13.Schematic, Kubernetes: v14.Kubernetes})
	f.record.Former.Manifests, f.synced = []cluster.Manifest{{Name: "old", Source: cluster.Source{SHA256: "1"}}}, someObjects
	f.record.Pending = []cluster.Work{{Kind: cluster.WorkBootstrap}}
	waits := 0
	f.refuse = func(action, _ string, _ int) error {
		if strings.HasPrefix(action, "rollout") {
			waits++
			return temporal.NewNonRetryableApplicationError("1 of 2 pods are available", string(fault.NotYet), nil)
		}
		return nil
	}
	acts := cancelAt(100 * time.Hour)
	acts[50*time.Hour] = func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalResume, api.UpgradeRequest{})
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}}, acts)
	if got := f.logged("prune"); err == nil || len(got) > 0 || waits != 2 {
		t.Errorf("%v, %q after %d waits", err, got, waits)
	}
}

// A new kube-proxy comes after the gates of the last node, so they are checked again. While they fail, no resume begins the next stage.
func TestUpgradeChecksGatesAfterTheRollout(t *testing.T) {
	f := newFleet(3, 1, v13, v14)
	f.synced = someObjects
	f.refuse = func(action, _ string, n int) error {
		if action == "gates" && n <= 2 {
			return temporal.NewNonRetryableApplicationError("gate shop: answers 503", string(fault.NotYet), nil)
		}
		return nil
	}
	resume := func(id string) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "answers 503") || f.index("wait kube-apiserver demo-cp-01") >= 0 {
				t.Errorf("%s: blocked by %q after %v", id, s.Blocked, f.log)
			}
			env.SignalWorkflow(api.SignalResume, api.UpgradeRequest{})
		}
	}
	strategy := upgradeplan.UpgradeStrategy{Gates: []upgradeplan.Gate{{Name: "shop", URL: "https://shop.example.com"}}}
	resumes := map[time.Duration]act{2 * time.Hour: resume("first"), 4 * time.Hour: resume("second")}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: strategy}, resumes)
	if err != nil || f.counts["gates "] != 4 {
		t.Errorf("%v, %v", err, f.log)
	}
}

// If the rollout of the bootstrap manifests does not end, the run is blocked with the reason, and waits for
// the rollout again after resume.
func TestUpgradeBlocksAtARollout(t *testing.T) {
	f := newFleet(1, 1, v13, plan.Versions{Talos: v13.Talos, Schematic: v13.Schematic, Kubernetes: v14.Kubernetes})
	f.synced = someObjects
	f.refuse = func(action, _ string, n int) error {
		if strings.HasPrefix(action, "rollout") && n == 1 {
			return temporal.NewNonRetryableApplicationError("DaemonSet kube-system/kube-proxy: 1 of 2 pods are available", string(fault.NotYet), nil)
		}
		return nil
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			s := upgradeStatus(t, env)
			if !strings.Contains(s.Blocked, "kube-proxy: 1 of 2 pods are available") || !slices.Equal(s.Bootstrap.Kept, someObjects.Kept) {
				t.Errorf("%+v", s)
			}
			update(env, t, api.SignalResume, "r1", api.UpgradeRequest{}, func(_ api.UpgradeAnswer, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		},
	})
	if err != nil || f.counts["sync "] != 2 || f.counts[rollout] != 2 || out.Upgraded == 0 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

// A plan lists the objects that manifests would change, and changes nothing. If the comparison fails, the
// plan has a warning.
func TestUpgradePlanListsManifests(t *testing.T) {
	proxy := live.ObjectChange{Kind: "DaemonSet", Name: "kube-proxy", Change: live.ChangeChanged, Fields: []string{"image"}}
	for _, tc := range []struct {
		name, message, warning string
		to                     plan.Versions
		err                    error
	}{
		{name: "with stages", to: v14, message: "Talos v1.13.9 to v1.14.1"},
		{name: "without", to: v13, message: "only Kubernetes objects would change"},
		{
			name: "API away", to: v14, err: temporal.NewNonRetryableApplicationError("the API does not answer", string(fault.Internal), nil),
			message: "Talos v1.13.9 to v1.14.1", warning: "their changes cannot be determined: the API does not answer",
		},
	} {
		f := newFleet(3, 1, v13, tc.to)
		f.diff.Bootstrap, f.synced = []live.ObjectChange{proxy}, someObjects
		f.refuse = func(_, _ string, _ int) error { return tc.err }
		out, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: true}, nil)
		if err != nil || !strings.Contains(out.Message, tc.message) || len(f.log) != 0 {
			t.Errorf("%s: %q, %v, %v", tc.name, out.Message, err, f.log)
		}
		if tc.err == nil && (out.Manifests == nil || out.Manifests.Bootstrap[0].Name != proxy.Name) {
			t.Errorf("%s: %+v", tc.name, out.Manifests)
		}
		if tc.err != nil && (out.Manifests != nil || len(out.Warnings) != 1 || !strings.Contains(out.Warnings[0].Reason, tc.warning)) {
			t.Errorf("%s: %+v", tc.name, out.Warnings)
		}
	}
}
