package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// TestPlanListsObjectsOfFormerManifests: also those that an earlier change has left are listed, and none that the file
// still has, or that are never deleted.
func TestPlanListsObjectsOfFormerManifests(t *testing.T) {
	object := func(kind, name string) string {
		return "apiVersion: v1\nkind: " + kind + "\nmetadata: {name: " + name + "}\n"
	}
	first := strings.Join([]string{object("ConfigMap", "ccm"), object("ConfigMap", "gone"), object("Namespace", "shop"), object("Secret", "token")}, "---\n")
	file := specWithManifest(t, first)
	recorded(t, file)
	plan := func(manifest string) string {
		t.Helper()
		file := specWithManifest(t, manifest)
		edit(t, file, "  manifests:\n", "  secrets: [{namespace: default, name: token, key: a, from: \"env:A\"}]\n  manifests:\n")
		out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline")
		return out
	}
	const title = "Objects removed from the manifests, which ichor apply --prune deletes unless another client manages them:\n"
	opstest.WantText(t, plan(object("ConfigMap", "ccm")), title+"  ConfigMap gone\n\n")
	if out := plan(first); strings.Contains(out, "--prune") {
		t.Errorf("nothing was removed:\n%s", out)
	}
	changeRecord(t, func(rec *cluster.Record) { rec.Former.Manifests, rec.Spec.Manifests = rec.Spec.Manifests, nil })
	opstest.WantText(t, plan(object("ConfigMap", "other")), title+"  ConfigMap ccm\n  ConfigMap gone\n\n")
}
