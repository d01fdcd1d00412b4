package specfile

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/testsuite/advice"
)

func TestUndefinedKindsOfANewCluster(t *testing.T) {
	const (
		problem    = "its chart renders monitoring.coreos.com/v1/ServiceMonitor, which neither"
		monitor    = "{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: a}}"
		builtIn    = "{apiVersion: v1, kind: Service, metadata: {name: a}}\n---\n{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: a}}\n---\n"
		addon      = `{name: %s, namespace: apps, chart: {repository: "https://example.com", name: a, version: 1.0.0}, values: [{inline: "a: %s"}]}`
		definition = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: b}, " +
			"spec: {group: monitoring.coreos.com, names: {kind: ServiceMonitor}, versions: [{name: v1}]}}"
	)
	type edit struct {
		manifest, addons string
		exists           bool
	}
	first := edit{manifest: strings.TrimSpace(manifest), addons: fmt.Sprintf(addon, "cni", "monitor")}
	for name, then := range map[string]edit{
		"other values":         {first.manifest, fmt.Sprintf(addon, "cni", "none"), false},
		"a manifest":           {definition, first.addons, false},
		"a later addon":        {first.manifest, first.addons + ", " + fmt.Sprintf(addon, "operator", "define"), false},
		"a cluster that knows": {first.manifest, first.addons, true},
	} {
		t.Run(name, func(t *testing.T) {
			now, charts := first, &fakeCharts{archives: map[string]string{"1.0.0": "a"}}
			sees := func() string {
				r := (&fixture{fakeCharts: charts}).reader()
				if !now.exists {
					r.Record = nil
				}
				r.Charts.Render = func(_ context.Context, r cluster.Release) (cluster.RenderedChart, error) {
					objects := map[string]string{"a: monitor": monitor, "a: define": definition}[strings.TrimSpace(string(r.Values[0]))]
					return cluster.RenderedChart{Manifest: []byte(builtIn + objects)}, nil
				}
				l, err := r.Read(t.Context(), fmt.Appendf(spec("inline: '"+now.manifest+"'"), "  addons: [%s]\n", now.addons))
				if err != nil {
					t.Fatal(err)
				}
				return fmt.Sprint([]input.Problem(l.Warnings))
			}
			advice.Follow(t, advice.Person{Sees: sees, Types: func([]string) string { now = then; return "" }}, problem, remedy.DefineKinds())
			if left := sees(); strings.Contains(left, "its chart renders") {
				t.Error(left)
			}
		})
	}
}
