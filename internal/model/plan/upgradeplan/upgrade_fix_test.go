package upgradeplan

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

func TestRefusedKubernetesNamesTheVersionToWrite(t *testing.T) {
	was, want := cluster.Spec{}, cluster.Spec{}
	was.Kubernetes.Version, want.Kubernetes.Version = "v1.35.3", "v1.35.2"
	if got := plan.ChangedFields(was, want, nil); len(got) != 1 || !strings.Contains(got[0].Note, "write v1.35.3 into spec.kubernetes.version") {
		t.Errorf("%+v", got)
	}
}

func TestWithdrawnTalos(t *testing.T) {
	rec := cluster.Record{Spec: cluster.Spec{Talos: cluster.Talos{Version: "v1.14.1"}}}
	rec.Former.Images = []cluster.FormerImage{{TalosVersion: "v1.13.9"}}
	for version, want := range map[string]plan.Effect{"v1.13.9": plan.EffectNewMachines, "v1.13.5": plan.EffectRefused} {
		got := WithWithdrawnTalos(plan.ChangedFields(rec.Spec, cluster.Spec{Talos: cluster.Talos{Version: version}}, nil), rec)
		if len(got) == 0 || got[0].Effect != want {
			t.Errorf("%s: %+v", version, got)
		}
	}
}
