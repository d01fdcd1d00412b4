package talosversion

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// The expected ranges are those of machinery 1.14.1, read from its source.
func TestVersionRules(t *testing.T) {
	got := VersionRules([]string{"v1.13.5"})
	want := []plan.TalosRule{
		{Minor: "1.12", KubernetesFrom: "1.30.0", KubernetesBelow: "1.35.99", HostFrom: "1.10.0", HostBelow: "1.14.0"},
		{Minor: "1.13", KubernetesFrom: "1.31.0", KubernetesBelow: "1.36.99", HostFrom: "1.11.0", HostBelow: "1.15.0"},
		{
			Minor: "1.14", KubernetesFrom: "1.32.0", KubernetesBelow: "1.37.99", HostFrom: "1.13.1", HostBelow: "1.16.0",
			HostReason: "its etcd 3.7 needs 3.6.11 or later on all members",
		},
	}
	if diff := cmp.Diff(want, got.Talos); diff != "" {
		t.Error(diff)
	}
	if got.KubernetesMax != "1.37" {
		t.Errorf("highest Kubernetes: %s", got.KubernetesMax)
	}
	if n := len(got.KubernetesReleases); n == 0 || got.KubernetesReleases[n-1] != "v1.37.4" || got.KubernetesReleases[0] != "v1.19.0" {
		t.Errorf("Kubernetes releases: %v", got.KubernetesReleases)
	}
	// Every minor that can be on the way has a patch, also one that comes with a newer machinery.
	for _, release := range got.KubernetesReleases {
		if !plan.Newer(got.Talos[0].KubernetesFrom, release) && strings.HasSuffix(release, ".0") {
			t.Errorf("kubernetesPatches lacks the newest patch of %s", release)
		}
	}
	if diff := cmp.Diff([]string{"v1.13.5"}, got.TalosReleases); diff != "" {
		t.Error(diff)
	}
	// What the rules say and what single questions say is the same.
	for _, rule := range got.Talos {
		target := talosOf(t, "v"+rule.Minor+".1")
		for _, k := range []string{"1.29.9", "1.30.0", "1.31.4", "1.35.2", "1.36.3", "1.37.0", "1.38.0"} {
			ok, _ := got.SupportsKubernetes("v"+rule.Minor+".1", "v"+k)
			if kubernetes, err := compatibility.ParseKubernetesVersion(k); err != nil || (kubernetes.SupportedWith(target) == nil) != ok {
				t.Errorf("Talos %s with Kubernetes %s: the rules say %v", rule.Minor, k, ok)
			}
		}
		for _, from := range []string{"v1.9.0", "v1.10.0", "v1.11.6", "v1.12.8", "v1.13.5", "v1.14.1", "v1.15.0"} {
			ok, _ := got.UpgradeableFrom("v"+rule.Minor+".1", from)
			tooEarly := rule.Minor == "1.14" && from == "v1.12.8" // for etcd
			if (target.UpgradeableFrom(talosOf(t, from)) == nil && !tooEarly) != ok {
				t.Errorf("Talos %s from %s: the rules say %v", rule.Minor, from, ok)
			}
		}
	}
}

// etcd 3.7 needs 3.6.11 or later on all members. Talos v1.13.0 has 3.6.9, and v1.13.1 has 3.6.11.
func TestUpgradeFromAnEarlyEtcd(t *testing.T) {
	rules := VersionRules([]string{"v1.12.8", "v1.13.0", "v1.13.9", "v1.14.1"})
	for from, want := range map[string][]string{"v1.12.8": {"v1.13.9", "v1.14.1"}, "v1.13.0": {"v1.13.9", "v1.14.1"}, "v1.13.1": {"v1.14.1"}} {
		stages, refusals := upgradeplan.PlanStages(plan.Versions{Talos: from, Kubernetes: "v1.35.2"}, plan.Versions{Talos: "v1.14.1"}, false, rules)
		var got []string
		for _, s := range stages {
			got = append(got, s.To.Talos)
		}
		if diff := cmp.Diff(want, got); diff != "" || len(refusals) > 0 {
			t.Fatalf("from %s: %v %s", from, refusals, diff)
		}
		if says := strings.Contains(stages[0].Reason, "3.6.11"); says != (len(want) > 1) {
			t.Errorf("from %s, the reason is %q", from, stages[0].Reason)
		}
	}
}

func talosOf(t *testing.T, version string) *compatibility.TalosVersion {
	t.Helper()
	v, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: version})
	if err != nil {
		t.Fatal(err)
	}
	return v
}
