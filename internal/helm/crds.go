package helm

import (
	"cmp"
	"context"
	"strings"

	"github.com/Masterminds/semver/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/cluster"
)

// chartAnnotation has the name and the version of the chart from whose folder crds a definition was applied.
const chartAnnotation = "ichor.dev/chart"

// applyCRDs applies the definitions in the folders crds of a chart, which Helm would only create, except those that may be older than the
// cluster's.
func (inv *inventory) applyCRDs(ctx context.Context, c loaded) error {
	var todo, existing []*unstructured.Unstructured
	for _, crd := range c.crds {
		live, err := inv.manifests.Find(ctx, crd)
		if err != nil {
			return err
		}
		if why := inv.owner.keepsCRD(c, live, crd); why != "" {
			inv.log.note(crd, cluster.ChangeLeft, "not updated: "+why)
			continue
		}
		inv.owner.label(crd)
		crd.SetAnnotations(labels.Merge(crd.GetAnnotations(), map[string]string{chartAnnotation: c.chart.Name() + " " + c.chart.Metadata.Version}))
		if todo = append(todo, crd); live != nil {
			existing = append(existing, live)
		}
		if inv.log.dryRun {
			change, err := inv.manifests.DiffObject(ctx, crd, fieldManager)
			if inv.log.changes = append(inv.log.changes, change); err != nil {
				return err
			}
		}
	}
	if inv.log.dryRun {
		return nil
	}
	if err := inv.takeOver(ctx, existing, fieldManager); err != nil {
		return err
	}
	return inv.apply(ctx, todo)
}

// keepsCRD says why the cluster keeps its definition; empty if it gets that of the chart. Definitions have no version of their own.
// Those of the same chart go by its version, and others are only extended.
func (o owner) keepsCRD(c loaded, live, next *unstructured.Unstructured) string {
	if live == nil {
		return ""
	}
	if by := controllerOf(live); by != "" || live.GetAnnotations()[releaseName] != "" && !o.isMarked(live) {
		return cmp.Or(by, o.ownerOf(live))
	}
	name, version, _ := strings.Cut(live.GetAnnotations()[chartAnnotation], " ")
	has, err := semver.NewVersion(version)
	gets, otherErr := semver.NewVersion(c.chart.Metadata.Version)
	if name == c.chart.Name() && version != renderedVersion && err == nil && otherErr == nil {
		if has.GreaterThan(gets) {
			return "the cluster has it from version " + version + " of the chart"
		}
		return ""
	}
	if lost := lacks(schemasOf(live), schemasOf(next), ""); lost != "" {
		return "the chart's lacks " + lost + ", and may be older; to take it, apply it with kubectl"
	}
	return ""
}

// schemasOf returns the schemas of a definition as one, whose properties are the versions.
func schemasOf(crd *unstructured.Unstructured) map[string]any {
	schemas := map[string]any{}
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	for _, item := range versions {
		v, _ := item.(map[string]any)
		name, _ := v["name"].(string)
		schemas[name], _, _ = unstructured.NestedFieldNoCopy(v, "schema", "openAPIV3Schema")
	}
	return map[string]any{"properties": schemas}
}

// lacks returns the path of a field of a schema that the next one does not have; empty if there is none.
func lacks(schema, next any, path string) (first string) {
	was, _ := schema.(map[string]any)
	will, _ := next.(map[string]any)
	if was == nil {
		return ""
	}
	had, _ := was["properties"].(map[string]any)
	has, _ := will["properties"].(map[string]any)
	for name, inner := range had {
		lost := strings.TrimPrefix(path+"."+name, ".")
		if other, ok := has[name]; ok {
			lost = lacks(inner, other, lost)
		}
		if lost != "" && (first == "" || lost < first) {
			first = lost
		}
	}
	return cmp.Or(first, lacks(was["items"], will["items"], path), lacks(was["additionalProperties"], will["additionalProperties"], path))
}
