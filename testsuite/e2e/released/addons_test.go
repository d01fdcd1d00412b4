//go:build systems

package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// till is a chart that keeps its password by lookup. With the value old it has one more field and one more object.
var till = charts.New("till", "1.0.0", map[string]string{
	"templates/objects.yaml": `{{- $was := lookup "v1" "Secret" .Release.Namespace "password" -}}
apiVersion: v1
kind: Secret
metadata: {name: password}
data: {password: {{ if $was }}{{ $was.data.password }}{{ else }}{{ randAlphaNum 20 | b64enc }}{{ end }}}
---
apiVersion: v1
kind: Secret
metadata: {name: key, annotations: {helm.sh/hook: pre-install}}
stringData: {password: {{ randAlphaNum 20 | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {always: "yes"{{ if .Values.old }}, old: "yes"{{ end }}}
{{- if .Values.old }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: old}
{{- end }}
`,
})

// addonOf is an addon with the name of its chart, in a namespace of that name.
func addonOf(s *e2e.System, c charts.Chart) cluster.Addon {
	return cluster.Addon{
		Name: c.Name, Namespace: c.Name, NamespaceLabels: map[string]string{"example.com/team": c.Name},
		Chart: cluster.Chart{File: s.File(string(c.Archive))}, Values: []cluster.Source{{Inline: "old: true"}},
	}
}

// objectsOf describes the objects in a namespace by their ids and their data, without the Secrets of Helm.
func objectsOf(s *e2e.System, n string) map[string]string {
	s.T.Helper()
	ctx, kube := s.T.Context(), s.Kube(changed).CoreV1()
	namespace, err := kube.Namespaces().Get(ctx, n, metav1.GetOptions{})
	secrets, secretsErr := kube.Secrets(n).List(ctx, metav1.ListOptions{FieldSelector: "type!=helm.sh/release.v1"})
	settings, settingsErr := kube.ConfigMaps(n).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name!=kube-root-ca.crt"})
	if err := errors.Join(err, secretsErr, settingsErr); err != nil {
		s.T.Fatal(err)
	}
	if namespace.Labels["example.com/team"] != n {
		s.T.Errorf("namespace %s has the labels %v", n, namespace.Labels)
	}
	out := map[string]string{"Namespace": string(namespace.UID)}
	for _, o := range secrets.Items {
		out["Secret "+o.Name] = fmt.Sprintf("%s %s", o.UID, o.Data)
	}
	for _, o := range settings.Items {
		out["ConfigMap "+o.Name] = fmt.Sprintf("%s %s", o.UID, o.Data)
	}
	return out
}

// wantReleases compares what the real helm lists: status, revision and chart of each release.
func wantReleases(s *e2e.System, name string, want map[string]string) {
	s.T.Helper()
	kubeconfig := filepath.Join(s.Dir(), name+".kubeconfig")
	s.Ichor(e2e.OK, nil, "kubeconfig", name, "--write", kubeconfig)
	r := s.Tool("helm", "list", "--all-namespaces", "--output", "json", "--kubeconfig", kubeconfig)
	var list []struct{ Name, Namespace, Status, Revision, Chart string }
	if err := json.Unmarshal([]byte(r.Stdout), &list); err != nil {
		s.T.Fatalf("%v: %s", err, r)
	}
	got := map[string]string{}
	for _, l := range list {
		got[l.Namespace+"/"+l.Name] = l.Status + " " + l.Revision + " " + l.Chart
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.T.Errorf("helm list (-want +got):\n%s", diff)
	}
	s.T.Logf("helm list of %s: %v", name, got)
}

// releaseGoesOn upgrades the Helm release that the released programs have installed with the objects was. Its password and its key stay.
func releaseGoesOn(e *e2e.Edited, was map[string]string) {
	check := func(revision string) {
		e.T.Helper()
		wantReleases(e.System, changed, map[string]string{"till/till": "deployed " + revision + " till-1.0.0"})
		if diff := cmp.Diff(was, objectsOf(e.System, "till")); diff != "" {
			e.T.Errorf("the objects of revision %s (-want +got):\n%s", revision, diff)
		}
	}
	check("2") // the next minor version of Kubernetes has upgraded it
	e.Edit(func(s *cluster.Spec) { s.Addons[0].Values = nil })
	e.Apply([]string{"ConfigMap till/old: deleted"})
	delete(was, "ConfigMap old")
	was["ConfigMap settings"] = strings.Replace(was["ConfigMap settings"], " old:yes", "", 1)
	check("3")
}
