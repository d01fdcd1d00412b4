package starter

import (
	"os"
	"path/filepath"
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
