package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/plan"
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
		rec.FormerAddons = []cluster.FormerAddon{{Manifest: cluster.Manifest{Name: "addon/shop", Source: rec.Spec.Manifests[0].Source}}}
		rec.Spec.Manifests = nil
	})
	out, _ := ichor(t, report.ExitOK, "plan", "-f", specWithManifest(t, moved), "--offline")
	opstest.WantText(t, out, "Objects of addons (shop rendered without the cluster, so generated values may differ):\n  ConfigMap gone: deleted\n\n")
}

// Who adds a driver for volumes learns from the plan which rights it needs, not from volumes that are never made.
func TestPlanSaysWhatAddonsNeed(t *testing.T) {
	var p planAnswer
	for _, name := range []string{"aws-ebs-csi-driver", "metrics-server", "cilium"} {
		p.wanted.Spec.Addons = append(p.wanted.Spec.Addons, cluster.Addon{Name: "my-" + name, Chart: cluster.Chart{Name: name}})
	}
	p.wanted.Spec.Addons[0].Rendered.Preset = "aws-ebs-csi-driver"
	change := plan.FieldChange{SettingChange: plan.SettingChange{Field: "spec.addons[my-aws-ebs-csi-driver]", To: "2.64.0"}}
	const want = "\nNew addons need:\n  my-aws-ebs-csi-driver: the policy AmazonEBSCSIDriverPolicy in the role of the nodes, which the worker attaches\n"
	for name, tc := range map[string]struct {
		create  []planned
		changes []plan.FieldChange
		want    string
	}{
		"a new cluster": {create: []planned{{}}, want: want},
		"a new addon":   {changes: []plan.FieldChange{change}, want: want},
		"no new addon":  {},
	} {
		p.Create, p.Changes = tc.create, tc.changes
		var out strings.Builder
		if printNeeds(&out, p); out.String() != tc.want {
			t.Errorf("%s: %q, want %q", name, out.String(), tc.want)
		}
	}
}
