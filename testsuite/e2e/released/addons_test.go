//go:build systems

package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

const (
	// rendersAddons is the released commit that applies the objects of charts without Helm releases.
	rendersAddons = "7630e8e9"
	// equipped is a cluster with its addons on which nothing runs while the workers are updated.
	equipped = "equipped"
)

// withoutAddons are the released commits before rendersAddons. Those after it install Helm releases.
var withoutAddons = []string{"f8892d5", "885e331", "7cfed41", "c9df9038"}

// shop is a chart whose password, key and pods are others at each rendering. With the value old it has one more field and one more object.
var shop = charts.New("shop", "1.0.0", map[string]string{
	"templates/objects.yaml": `apiVersion: v1
kind: Secret
metadata: {name: password}
stringData: {password: {{ randAlphaNum 20 | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {always: "yes"{{ if .Values.old }}, old: "yes"{{ end }}}
---
{{- if .Values.old }}
apiVersion: v1
kind: ConfigMap
metadata: {name: old}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {rolled: {{ randAlphaNum 8 | quote }}}}
    spec: {tolerations: [{operator: Exists}], containers: [{name: c, image: "example.com/c:1"}]}
---
apiVersion: shop.example.com/v1
kind: Shelf
metadata: {name: first}
`,
	"templates/hooks.yaml": `apiVersion: v1
kind: Secret
metadata: {name: key, annotations: {helm.sh/hook: pre-install}}
stringData: {password: {{ randAlphaNum 20 | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: announce, annotations: {helm.sh/hook: post-install}}
spec: {template: {spec: {restartPolicy: Never, tolerations: [{operator: Exists}], containers: [{name: c, image: "example.com/c:1"}]}}}
`,
	"crds/shelves.yaml": `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shelves.shop.example.com}
spec:
  group: shop.example.com
  scope: Namespaced
  names: {plural: shelves, singular: shelf, kind: Shelf}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`,
})

// till is a chart that keeps its password by lookup. Its value old is that of shop.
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

// addons is the cluster equipped.
type addons struct {
	*e2e.System
	spec cluster.Cluster
	// was is what its addons had before the workers were updated.
	was map[string]string
}

// equip creates the cluster equipped with the programs that the system uses.
func equip(s *e2e.System) *addons {
	s.T.Helper()
	a := &addons{System: s, spec: ofRelease(s.Upgradable(equipped, 0))}
	a.spec.Spec.NodeGroups[0].Min, a.spec.Spec.Addons = 0, []cluster.Addon{addonOf(s, shop), addonOf(s, till)}
	s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(a.spec), "--yes")
	wantReleases(s, equipped, map[string]string{})
	a.was = objectsOf(s, equipped, "shop", "till")
	for _, key := range []string{
		"shop Secret password", "shop Secret key", "shop Job announce", "shop pods of web", "shop ConfigMap old", "till ConfigMap old",
	} {
		if a.was[key] == "" {
			s.T.Fatalf("there is no %s among %v", key, a.was)
		}
	}
	return a
}

// adopted applies the file of the released programs, in which only till has other values. Of shop nothing changes.
func (a *addons) adopted() {
	a.T.Helper()
	a.spec.Spec.Addons[1].Values, a.spec.Spec.ControlPlane.Namespaces = nil, cluster.NamespacesAll // it has no worker node
	file := a.Write(a.spec)
	r := a.Ichor(e2e.OK, []string{"its objects stay as they are", "ConfigMap till/old: deleted"}, "apply", "-f", file, "--yes")
	if strings.Contains(r.Stdout, " shop/") || strings.Contains(r.Stdout, "Namespace till") {
		a.T.Errorf("the plan names objects that stay as they are: %s", r)
	}
	want := maps.Clone(a.was)
	withoutOld(want, "till")
	check := func() {
		a.T.Helper()
		wantReleases(a.System, equipped, map[string]string{"shop/shop": "deployed 1 shop-1.0.0", "till/till": "deployed 2 till-1.0.0"})
		if diff := cmp.Diff(want, objectsOf(a.System, equipped, "shop", "till")); diff != "" {
			a.T.Errorf("the objects (-want +got):\n%s", diff)
		}
	}
	check()
	a.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file)
	check()
}

// upgraded changes the values of shop. What the released programs have applied and the chart has no more is removed, as is the Job
// of its installation, which does not run again. The key that a hook has made stays.
func (a *addons) upgraded() {
	a.T.Helper()
	a.spec.Spec.Addons[0].Values = nil
	a.Ichor(e2e.OK, []string{"ConfigMap shop/old: deleted"}, "apply", "-f", a.Write(a.spec), "--yes")
	wantReleases(a.System, equipped, map[string]string{"shop/shop": "deployed 2 shop-1.0.0", "till/till": "deployed 2 till-1.0.0"})
	want, got := maps.Clone(a.was), objectsOf(a.System, equipped, "shop", "till")
	delete(want, "shop Job announce")
	withoutOld(want, "shop")
	withoutOld(want, "till")
	for _, key := range []string{"shop Secret password", "shop pods of web"} {
		if got[key] == want[key] {
			a.T.Errorf("%s is the same after an upgrade of a chart that makes it anew", key)
		}
		want[key] = got[key]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		a.T.Errorf("the objects (-want +got):\n%s", diff)
	}
}

// withoutOld takes from the objects of an addon what its chart has only with the value old.
func withoutOld(objects map[string]string, name string) {
	delete(objects, name+" ConfigMap old")
	objects[name+" ConfigMap settings"] = strings.Replace(objects[name+" ConfigMap settings"], " old:yes", "", 1)
}

// objectsOf describes the objects in some namespaces by their ids and their data, without the Secrets of Helm.
func objectsOf(s *e2e.System, name string, namespaces ...string) map[string]string {
	s.T.Helper()
	ctx, kube, out := s.T.Context(), s.Kube(name), map[string]string{}
	for _, n := range namespaces {
		namespace, err := kube.CoreV1().Namespaces().Get(ctx, n, metav1.GetOptions{})
		secrets, secretsErr := kube.CoreV1().Secrets(n).List(ctx, metav1.ListOptions{FieldSelector: "type!=helm.sh/release.v1"})
		settings, settingsErr := kube.CoreV1().ConfigMaps(n).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name!=kube-root-ca.crt"})
		jobs, jobsErr := kube.BatchV1().Jobs(n).List(ctx, metav1.ListOptions{})
		pods, podsErr := kube.CoreV1().Pods(n).List(ctx, metav1.ListOptions{LabelSelector: "app=web"})
		if err := errors.Join(err, secretsErr, settingsErr, jobsErr, podsErr); err != nil {
			s.T.Fatal(err)
		}
		if out[n] = string(namespace.UID); namespace.Labels["example.com/team"] != n {
			s.T.Errorf("namespace %s has the labels %v", n, namespace.Labels)
		}
		for _, o := range secrets.Items {
			out[n+" Secret "+o.Name] = fmt.Sprintf("%s %s", o.UID, o.Data)
		}
		for _, o := range settings.Items {
			out[n+" ConfigMap "+o.Name] = fmt.Sprintf("%s %s", o.UID, o.Data)
		}
		for _, o := range jobs.Items {
			out[n+" Job "+o.Name] = string(o.UID)
		}
		for _, o := range pods.Items {
			out[n+" pods of web"] += string(o.UID) + " "
		}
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

// adoptAddons runs after the current workers have ended the upgrade that the released programs had begun, and with it that of the addon of
// the upgraded cluster, which had the objects was.
func adoptAddons(t *testing.T, e *e2e.Edited, a *addons, was map[string]string) {
	t.Helper()
	e.Run(t, "addons-adopted", func(*e2e.Edited) { a.adopted() })
	e.Run(t, "addon-upgraded", func(*e2e.Edited) { a.upgraded() })
	e.Ichor(e2e.OK, nil, "delete", "--yes", equipped)
	e.Run(t, "addon-of-the-upgrade", func(e *e2e.Edited) {
		e.Apply(nil)
		wantReleases(e.System, changed, map[string]string{"till/till": "deployed 2 till-1.0.0"})
		if diff := cmp.Diff(was, objectsOf(e.System, changed, "till")); diff != "" {
			e.T.Errorf("the objects (-want +got):\n%s", diff)
		}
	})
}

// releaseGoesOn upgrades the Helm release that the released programs have installed with the objects was. Its password and its key stay.
func releaseGoesOn(e *e2e.Edited, was map[string]string) {
	check := func(revision string) {
		e.T.Helper()
		wantReleases(e.System, changed, map[string]string{"till/till": "deployed " + revision + " till-1.0.0"})
		if diff := cmp.Diff(was, objectsOf(e.System, changed, "till")); diff != "" {
			e.T.Errorf("the objects of revision %s (-want +got):\n%s", revision, diff)
		}
	}
	check("2") // the next minor version of Kubernetes has upgraded it
	e.Edit(func(s *cluster.Spec) { s.Addons[0].Values = nil })
	e.Apply([]string{"ConfigMap till/old: deleted"})
	withoutOld(was, "till")
	check("3")
}
