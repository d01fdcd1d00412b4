package starter

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/workflows/api"
)

// withChart is a spec file with an addon. Its chart is in another file.
func withChart(t *testing.T, name string) string {
	t.Helper()
	file := specNamed(t, name)
	edge := charts.New("edge", "1.0.0", map[string]string{
		"templates/service.yaml": "apiVersion: v1\nkind: Service\nmetadata: {name: edge}\nspec: {type: LoadBalancer, ports: [{port: 80}]}\n",
	})
	if err := os.WriteFile(filepath.Join(filepath.Dir(file), "edge.tgz"), edge.Archive, 0o600); err != nil {
		t.Fatal(err)
	}
	spec, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	spec = append(spec, "  addons: [{name: edge, namespace: edge, chart: {file: edge.tgz}}]\n"...)
	if err := os.WriteFile(file, spec, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// sendsAddons upgrades Kubernetes without a file: a whole spec would be one, and remove control planes that the record does not have.
func (s *temporalServer) sendsAddons(t *testing.T) {
	t.Helper()
	st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	putRecord(t, st, withChart(t, "equipped"))
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	s.ichor(t, "upgrade", "equipped", "--kubernetes", "1.36.9", "--detach").wants(t, report.ExitOK, "Started cluster/equipped/lifecycle")
	v, err := s.client.QueryWorkflow(t.Context(), cluster.LifecycleID("equipped"), "", queryInput)
	if err != nil {
		t.Fatal(err)
	}
	var in api.UpgradeInput
	if err := v.Get(&in); err != nil || in.Problem != "" || in.Spec != nil || len(in.Addons) != 1 || in.Addons[0].Rendered.Archive.Ref == "" {
		t.Errorf("%v, %+v", err, in)
	}
}

func TestAutoscalerFollowsKubernetes(t *testing.T) {
	const line = "  addons: [{preset: cluster-autoscaler, values: [{inline: 'extraArgs: {startup-taint: own, v: null, max-nodes-total: 1000000}'}]}]\n"
	for minor, talos := range map[string]string{"v1.31": "v1.13.5", "v1.36": "v1.13.5", "v1.37": "v1.14.1"} {
		file := specNamed(t, "scaled")
		edit(t, file, "v1.13.5", talos, "v1.36.3", minor+".0", "  manifests:", line+"  manifests:")
		out, _ := ichor(t, report.ExitOK, "addons", "render", "-f", file)
		for text, want := range map[string]bool{
			"cluster-autoscaler:" + minor + ".": true, "--startup-taint=own": true, "--startup-taint=node.cilium.io": true, "--max-nodes-total=1000000": true,
			"--v=": false, "--enable-csi-node-aware-scheduling=false": minor == "v1.37",
		} {
			if strings.Contains(out, text) != want {
				t.Errorf("%s has %s: %t", minor, text, !want)
			}
		}
	}
	for addons, want := range map[string]string{
		"{preset: cluster-autoscaler}, {preset: cluster-autoscaler, name: b}": "is listed twice",
		"{name: a, namespace: a, chart: {file: 'ichor:cluster-autoscaler'}}":  "works only with its preset",
	} {
		file := specNamed(t, "scaled")
		edit(t, file, "  manifests:", "  addons: ["+addons+"]\n  manifests:")
		if _, errOut := ichor(t, report.ExitInvalid, "validate", "-f", file); !strings.Contains(errOut, want) {
			t.Errorf("%s: %s", addons, errOut)
		}
	}
}
