package helm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// app has what real charts have.
var app = charts.New("app", "1.2.3", map[string]string{
	"Chart.yaml":         "kubeVersion: '>=1.31.0-0'\ndependencies: [{name: sub, version: 0.1.0, condition: sub.enabled}]\n",
	"values.yaml":        "replicas: 1\nsub: {enabled: false}\n",
	"values.schema.json": `{"default": 1e999, "type": "object", "required": ["token"], "properties": {"replicas": {"type": "integer"}, "token": {"type": "string", "pattern": "^[a-z-]+$"}, "mode": {"enum": ["a", "b"]}, "affinity": {"$ref": "https://example.com/x.json#/definitions/a"}}}`,
	"crds/widgets.yaml": `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec: {group: example.com, scope: Cluster, names: {kind: Widget, plural: widgets}, versions: [{name: v1, served: true, storage: true}]}
`,
	"templates/NOTES.txt":     "Thank you for installing {{ .Release.Name }}.",
	"templates/_helpers.tpl":  `{{ define "name" }}{{ .Release.Name }}-{{ .Chart.Name }}{{ end }}`,
	"templates/workload.yaml": "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: {{ include \"name\" . }}}\nspec: {replicas: {{ .Values.replicas }}}\n",
	"templates/secret.yaml": `{{- $was := lookup "v1" "Secret" .Release.Namespace "generated" }}
apiVersion: v1
kind: Secret
metadata: {name: generated}
{{ if $was }}data: {password: {{ $was.data.password }}}{{ else }}stringData: {password: {{ randAlphaNum 20 | quote }}}{{ end }}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: one}
`,
	"templates/monitor.yaml": `{{ if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/ServiceMonitor" }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: app, namespace: elsewhere}
{{ end }}`,
	"templates/hooks.yaml": hook("test", "test", 0) + hook("late", "post-install,post-upgrade", 0) + hook("second", "pre-install", 5) +
		hook("first", "pre-install", -5) + hook("change", "pre-upgrade", 0) + hook("end", "pre-delete", 0),
	"charts/sub/Chart.yaml":         "apiVersion: v2\nname: sub\nversion: 0.1.0\n",
	"charts/sub/templates/sub.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: sub}\n",
})

func hook(name, when string, weight int) string {
	return fmt.Sprintf("---\napiVersion: batch/v1\nkind: Job\nmetadata: {name: %s, annotations: {helm.sh/hook: %q, helm.sh/hook-weight: \"%d\"}}\n", name, when,
		weight)
}

func release(values string) cluster.Release {
	return cluster.Release{Name: "demo", Namespace: "apps", Kubernetes: "v1.36.3", Archive: app.Archive, Values: [][]byte{[]byte(values)}}
}

// names returns the objects of a manifest in their order.
func names(t *testing.T, manifest []byte) []string {
	t.Helper()
	var out []string
	for _, doc := range strings.Split(string(manifest), "---\n")[1:] {
		var o struct {
			Kind     string
			Metadata struct{ Name, Namespace string }
		}
		if err := yaml.Unmarshal([]byte(doc), &o); err != nil {
			t.Fatal(err)
		}
		out = append(out, strings.TrimSpace(o.Kind+" "+o.Metadata.Namespace+"/"+o.Metadata.Name))
	}
	return out
}

func TestRender(t *testing.T) {
	r := release("{token: some-token, replicas: 3}")
	made, err := helm.Render(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"Namespace /apps", "CustomResourceDefinition /widgets.example.com", "Job apps/first", "Job apps/second", "Secret apps/generated",
		"Deployment apps/demo-app", "Widget /one", "Job apps/late",
	}
	if diff := cmp.Diff(want, names(t, made.Manifest)); diff != "" || made.Name != "app" || made.Version != "1.2.3" {
		t.Errorf("%s %s (-want +got):\n%s", made.Name, made.Version, diff)
	}
	if text := string(made.Manifest); !strings.Contains(text, "replicas: 3") || strings.Count(text, "ichor.dev/addon: demo") != len(want)-1 {
		t.Errorf("the values or the labels are not in:\n%s", text)
	}

	r.OwnNamespace, r.SkipCRDs, r.APIs = true, true, []string{"monitoring.coreos.com/v1/ServiceMonitor"}
	r.Values = append(r.Values, []byte("{replicas: 4, sub: {enabled: true}}"))
	next, err := helm.Render(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	want = []string{
		"Job apps/first", "Job apps/second", "Secret apps/generated", "ConfigMap apps/sub", "Deployment apps/demo-app",
		"ServiceMonitor elsewhere/app", "Widget apps/one", "Job apps/late",
	}
	if diff := cmp.Diff(want, names(t, next.Manifest)); diff != "" {
		t.Errorf("with other settings (-want +got):\n%s", diff)
	}
}

// A template that fails for what it has not found may succeed in the cluster.
func TestRenderLeavesLookupUndecided(t *testing.T) {
	r := release("")
	r.Archive = charts.New("a", "1.0.0", map[string]string{"templates/a.yaml": `{{ required "no password" (lookup "v1" "Secret" "a" "b").data }}`}).Archive
	if made, err := helm.Render(t.Context(), r); err != nil || !strings.Contains(made.Undecided, "no password") {
		t.Errorf("%+v, %v", made, err)
	}
}

// A chart may require an API that a later addon adds. Asking for one does not excuse another error.
func TestRenderLeavesMissingAPIUndecided(t *testing.T) {
	const needs = `{{ if not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}{{ fail "install the operator" }}{{ end }}`
	r := release("")
	r.Archive = charts.New("a", "1.0.0", map[string]string{"templates/a.yaml": needs}).Archive
	if made, err := helm.Render(t.Context(), r); err != nil || !strings.Contains(made.Undecided, "install the operator") {
		t.Errorf("%+v, %v", made, err)
	}
	r.Archive = charts.New("a", "1.0.0", map[string]string{"templates/a.yaml": `{{ required "no name" .Values.name }}` + needs}).Archive
	if made, err := helm.Render(t.Context(), r); !fault.Is(err, fault.Invalid) {
		t.Errorf("without a required value: %+v, %v", made, err)
	}
}

// Errors say what to change and do not quote values, which may be secrets.
func TestRenderRefuses(t *testing.T) {
	fails := charts.New("app", "1.0.0", map[string]string{"templates/a.yaml": `{{ fail (printf "%s is no token" .Values.token) }}`})
	for name, tc := range map[string]struct {
		chart  charts.Chart
		values string
		change func(*cluster.Release)
		want   []string
	}{
		"a missing value": {chart: app, values: "{}", want: []string{"missing property 'token'"}},
		"values that do not fit": {
			chart: app, values: "{token: CANARY-7, replicas: CANARY-7, mode: CANARY-7}",
			want: []string{"'/token': '…' does not match", "'/replicas': got string, want integer", "'/mode': value must be one of 'a', 'b'"},
		},
		"a template that fails": {chart: fails, values: "{token: CANARY-7}", want: []string{"… is no token"}},
		"another Kubernetes": {
			chart: app, values: "{token: a}", change: func(r *cluster.Release) { r.Kubernetes = "v1.30.1" },
			want: []string{"made for Kubernetes >=1.31.0-0", "v1.30.1"},
		},
		"a library": {chart: charts.New("lib", "1.0.0", map[string]string{"Chart.yaml": "type: library\n"}), want: []string{"is a library"}},
		"missing charts": {
			chart: charts.New("a", "1.0.0", map[string]string{"Chart.yaml": "dependencies: [{name: b, version: 1.0.0}]\n"}),
			want:  []string{"lacks the chart b"},
		},
		"no archive": {chart: charts.Chart{Archive: []byte("CANARY")}, want: []string{"is no Helm chart"}},
		"no YAML of a template": {
			chart: charts.New("a", "1.0.0", map[string]string{"templates/a.yaml": "a: {{ .Values.b }}: c"}), values: "{b: 'CANARY: 7'}",
			want: []string{"a.yaml"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := release(tc.values)
			if tc.change != nil {
				tc.change(&r)
			}
			r.Archive = tc.chart.Archive
			_, err := helm.Render(t.Context(), r)
			if !fault.Is(err, fault.Invalid) || strings.Contains(err.Error(), "CANARY") ||
				slices.ContainsFunc(tc.want, func(s string) bool { return !strings.Contains(err.Error(), s) }) {
				t.Errorf("%v, want %q", err, tc.want)
			}
		})
	}
}
