//go:build systems

package releases

import (
	"os"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// stored goes on with a release that 0.6.0 has installed and upgraded.
func stored(t *testing.T, p *plane) {
	const dir = "../replay/stored/0.6.0/"
	for _, obj := range must(kube.Decode("of 0.6.0", must(os.ReadFile(dir+"objects.yaml"))(t)))(t) {
		resource := map[string]string{"Namespace": "namespaces", "ConfigMap": "configmaps", "Secret": "secrets"}[obj.GetKind()]
		api := dynamic.NewForConfigOrDie(p.config).Resource(schema.GroupVersionResource{Version: "v1", Resource: resource}).Namespace(obj.GetNamespace())
		must(api.Create(t.Context(), obj, metav1.CreateOptions{}))(t)
		must(api.Update(t.Context(), obj, metav1.UpdateOptions{}))(t) // gives the fields back to their managers
	}
	chart := charts.Chart{Archive: must(os.ReadFile(dir + "chart.tgz"))(t)}
	same, next := releaseOf("stored", chart, "version: 2"), releaseOf("stored", chart, "version: 3")
	same.NamespaceLabels = map[string]string{"team": "a"}
	next.NamespaceLabels = same.NamespaceLabels

	wantChanges(t, must(p.CompareRelease(t.Context(), same))(t))
	wantChanges(t, must(finish(t, p.InstallRelease, same))(t))
	wantChanges(t, must(finish(t, p.InstallRelease, next))(t), "ConfigMap stored/only-2 deleted")
	data, _, _ := unstructured.NestedStringMap(p.get(t, "v1", "ConfigMap", "stored", "kept").Object, "data")
	if history := p.history(t, "stored"); len(data) != 1 || data["key-3"] == "" || !slices.Equal(history, []string{"superseded", "superseded", "deployed"}) {
		t.Errorf("after the upgrade: %v, revisions %v", data, history)
	}
	must(finish(t, p.UninstallRelease, next))(t)
	p.wantConfigMaps(t, "stored")
	if labels, history := p.get(t, "v1", "Namespace", "", "stored").GetLabels(), p.history(t, "stored"); labels["team"] != "" || len(history) > 0 {
		t.Errorf("after the removal: labels %v, revisions %v", labels, history)
	}
}
