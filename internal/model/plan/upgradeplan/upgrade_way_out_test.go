package upgradeplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

func TestWayOutNamesOnlyARollbackThatEtcdAllows(t *testing.T) {
	const before, after = "v1.13.9", "v1.14.1"
	old, works := UpgradeNode{Talos: before, Ready: true}, UpgradeNode{Talos: after, Ready: true}
	broken, noEtcd := UpgradeNode{Talos: after}, UpgradeNode{Talos: after, LeftEtcd: true}
	for name, tc := range map[string]struct {
		planes []UpgradeNode
		worker UpgradeNode
		want   string
	}{
		"no node is upgraded":     {[]UpgradeNode{old}, old, ""},
		"the second of three":     {[]UpgradeNode{works, broken, old}, old, "cp1 --other-slot v1.13.9"},
		"the last of three":       {[]UpgradeNode{works, works, broken}, old, ""},
		"another does not answer": {[]UpgradeNode{works, broken, {Problem: "no answer"}}, old, ""},
		"the only one":            {[]UpgradeNode{broken}, old, ""},
		"its etcd never started":  {[]UpgradeNode{noEtcd}, old, "cp0 --other-slot v1.13.9 --single-control-plane"},
		"it has the same etcd":    {[]UpgradeNode{{Talos: "v1.13.10"}}, old, "cp0 --other-slot v1.13.9 --single-control-plane"},
		"a worker node":           {[]UpgradeNode{works}, broken, "w"},
	} {
		tc.worker.Name, tc.worker.Role = "w", cluster.RoleWorker
		var nodes []UpgradeNode
		for i, n := range tc.planes {
			n.Name, n.Role = fmt.Sprint("cp", i), cluster.RoleControlPlane
			nodes = append(nodes, n)
		}
		text := string(WayOut("demo", append(nodes, tc.worker), before, false))
		if _, got, _ := strings.Cut(text, "ichor rollback demo "); got != tc.want || !strings.HasPrefix(text, string(plan.CorrectTheSpec())) {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestWithPatchRelease(t *testing.T) {
	n := UpgradeNode{Role: cluster.RoleControlPlane, APIServer: "v1.37.1", ControllerManager: "v1.37.1", Scheduler: "v1.36.3", Kubelet: "v1.36.3"}
	from := plan.Versions{Kubernetes: "v1.36.3"}
	both := cluster.Components{APIServer: "v1.37.2", ControllerManager: "v1.37.2"}
	for to, want := range map[string]cluster.Components{"v1.37.1": {}, "v1.37.2": both, "v1.38.0": {}} {
		stage := Stage{Kind: StageKubernetes, From: from, To: plan.Versions{Kubernetes: to}}
		for _, s := range []Stage{stage, EarlyStage(EarlyConfig{Before: stage.To}, from, from)} {
			if diff := cmp.Diff(want, WithPatchRelease(cluster.Components{}, n, s)); diff != "" {
				t.Errorf("%s to %s: %s", s.Kind, to, diff)
			}
		}
	}
}
