package workflows

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// withSecret adds a manifest, and the Secret that it needs, to the wanted spec.
func withSecret(s *cluster.Spec) {
	withManifest(s)
	s.Secrets = []cluster.KubeSecret{{Namespace: "kube-system", Name: "cni", Key: "token", From: "env:TOKEN"}}
}

// Secrets are set once and before the manifests, whatever stages the upgrade has.
func TestUpgradeSetsSecrets(t *testing.T) {
	onlyTalos := plan.Versions{Talos: v14.Talos, Schematic: v14.Schematic, Kubernetes: v13.Kubernetes}
	for name, to := range map[string]plan.Versions{"no stage": v13, "Talos": onlyTalos, "Talos and Kubernetes": v14} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, v13, to)
			f.wanted = withSecret
			if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
				t.Fatal(err)
			}
			f.wantOrder(t, "secret token", "manifest cni")
			if len(f.record.Pending) != 0 {
				t.Errorf("still due: %v", f.record.Pending)
			}
		})
	}
}

// The next upgrade sets a Secret that an earlier one has recorded and not set, and no other.
func TestUpgradeSetsSecretsThatAreDue(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	withSecret(&f.record.Spec)
	f.record.Spec.Secrets = append(f.record.Spec.Secrets, cluster.KubeSecret{Namespace: "kube-system", Name: "cni", Key: "url", From: "env:URL"})
	f.record.SpecDigest, f.record.Pending = fakeDigest(f.spec(f.to)), []cluster.Work{{Kind: cluster.WorkSecret, Name: "kube-system/cni#url"}}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "secret url")
	if f.index("secret token") >= 0 || f.index("manifest cni") >= 0 || len(f.record.Pending) != 0 {
		t.Errorf("%v, due %v", f.log, f.record.Pending)
	}
}

// oneManifestLess is a fleet whose wanted spec has the manifest cni instead of the manifest old.
func oneManifestLess() *fakeFleet {
	f := newFleet(3, 1, v13, v13)
	f.record.Spec.Manifests = []cluster.Manifest{{Name: "old", Source: cluster.Source{SHA256: "1"}}}
	f.wanted = withManifest
	return f
}

// The objects of a removed manifest are deleted on request, also by a later upgrade, once the others are applied.
func TestUpgradePrunesManifests(t *testing.T) {
	f := oneManifestLess()
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}}, nil)
	if err != nil || !strings.Contains(out.Message, "1 object of previous manifests deleted") {
		t.Fatalf("%q, %v", out.Message, err)
	}
	f.wantOrder(t, "manifest cni", "prune old")
	if diff := cmp.Diff([]string{"ConfigMap old"}, out.Pruned.Deleted); diff != "" || len(out.Pruned.Kept) != 1 {
		t.Errorf("%+v", out.Pruned)
	}

	f = oneManifestLess()
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || f.index("prune old") >= 0 {
		t.Fatalf("without consent: %v, %v", err, f.log)
	}
	f.wanted, f.log = nil, nil // the record has it
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}, PlanOnly: true}, nil); err != nil || len(f.log) != 0 {
		t.Fatalf("a plan has done something: %v, %v", err, f.log)
	}
	for range 2 {
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}}, nil); err != nil {
			t.Fatal(err)
		}
		f.wantOrder(t, "prune old")
	}
}

// What cannot be deleted now is left to the next upgrade.
func TestUpgradeKeepsFormerManifestsUntilTheyArePruned(t *testing.T) {
	f := oneManifestLess()
	f.refuse = func(action, _ string, _ int) error {
		if action == "prune" {
			return temporal.NewNonRetryableApplicationError("the API does not answer", string(fault.Unavailable), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "delete objects of previous manifests: the API does not answer") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.CancelWorkflow()
		}})
	if _, ok := errors.AsType[*temporal.CanceledError](err); !ok || len(f.record.Former.Manifests) != 1 {
		t.Fatalf("%v, the record has %v", err, f.record.Former.Manifests)
	}
	f.refuse, f.wanted = nil, nil
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Prune: true}}, nil); err != nil || len(f.record.Former.Manifests) != 0 {
		t.Errorf("%v, the record has %v", err, f.record.Former.Manifests)
	}
}

// The record does not keep each version of a manifest that is edited again and again.
func TestUpgradeForgetsEditedManifests(t *testing.T) {
	f := oneManifestLess()
	for _, digest := range []string{"2", "3", "4"} {
		f.record.SpecDigest = "edited"
		f.wanted = func(s *cluster.Spec) {
			s.Manifests = []cluster.Manifest{{Name: "cni", Source: cluster.Source{SHA256: digest}}}
		}
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if former := f.record.Former.Manifests; len(former) != 1 || former[0].Name != "old" {
		t.Errorf("the record keeps %v", former)
	}
}
