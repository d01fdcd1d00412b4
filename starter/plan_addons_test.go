package starter

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// An addon may become a manifest of the spec. Only what neither has is deleted.
func TestPlanOfAnAddonThatBecomesAManifest(t *testing.T) {
	object := func(kind, name string) string {
		return "apiVersion: v1\nkind: " + kind + "\nmetadata: {name: " + name + "}\n"
	}
	moved := object("ConfigMap", "ccm") + "---\n" + object("Namespace", "shop")
	recorded(t, specWithManifest(t, moved+"---\n"+object("ConfigMap", "gone")))
	changeRecord(t, func(rec *cluster.Record) {
		rec.Former.Addons = []cluster.FormerAddon{{Manifest: cluster.Manifest{Name: "shop", Source: rec.Spec.Manifests[0].Source}}}
		rec.Spec.Manifests = nil
	})
	out, _ := ichor(t, report.ExitOK, "plan", "-f", specWithManifest(t, moved), "--offline")
	opstest.WantText(t, out, "Objects of addons (shop rendered without the cluster, so generated values may differ):\n  ConfigMap gone: deleted\n\n")
}
