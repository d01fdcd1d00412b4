package main

import (
	"context"
	"net/http/httptest"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
)

// equipped is a cluster with an addon.
const equipped = "equipped"

// shopHook runs before the other object of the chart shop.
const shopHook = `apiVersion: batch/v1
kind: Job
metadata: {name: prepare, annotations: {helm.sh/hook: "pre-install,pre-upgrade"}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "example.com/c:1"}]}}}
`

const (
	orderKind = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: orders.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Order, plural: orders}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`
	order = "{apiVersion: example.com/v1, kind: Order, metadata: {name: first, namespace: default}}"
)

// addons records a cluster that is created with an addon, gets another version of it, and loses it. Then it gets an addon together with a
// manifest that has an object of its kind, and loses that addon while another one fails.
func (r *recorder) addons(ctx context.Context) error {
	without, err := r.spec(equipped)
	if err != nil {
		return err
	}
	shop := func(version string) charts.Chart {
		return charts.New("shop", version, map[string]string{
			"templates/hook.yaml": shopHook, "templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: only-{{ .Chart.Version }}}}",
		})
	}
	first, second := shop("1.0.0"), shop("1.1.0")
	orders := charts.New("orders", "1.0.0", map[string]string{"templates/kind.yaml": orderKind})
	broken := charts.New("broken", "1.0.0", map[string]string{"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: No Name}}"})
	repository := httptest.NewServer(charts.Repository("", first, second, orders, broken))
	defer repository.Close()
	with := func(c charts.Chart) cluster.Cluster {
		out := without
		out.Spec.Addons = []cluster.Addon{{
			Name: c.Name, Namespace: c.Name, Chart: cluster.Chart{Repository: repository.URL, Name: c.Name, Version: c.Version, SHA256: c.SHA256()},
		}}
		return out
	}
	using := with(orders)
	using.Spec.Manifests = append(slices.Clone(using.Spec.Manifests), cluster.Manifest{Name: "order", Source: cluster.Source{Inline: order}})
	failing := with(broken)
	id := cluster.LifecycleID(equipped)
	return all(ctx,
		r.applying(codeOK, with(first)),
		r.saving("addons-created", id),
		r.applying(codeOK, with(second)),
		r.saving("addons-changed", id),
		r.applying(codeOK, without),
		r.saving("addons-removed", id),
		r.applying(codeOK, using),
		r.saving("addons-with-manifests", id),
		r.applying(codeFailed, failing),
		r.saving("addons-one-fails", id),
		r.deleting(equipped),
	)
}
