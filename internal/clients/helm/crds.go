package helm

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// chartAnnotation has the name and the version of the chart from whose folder crds a definition was applied.
const chartAnnotation = "ichor.dev/chart"

// definitions are CustomResourceDefinitions from the folders crds of a chart.
type definitions []*unstructured.Unstructured

// apis returns the versions and kinds that they serve, as templates ask for them.
func (all definitions) apis() (out []string) {
	for _, crd := range all {
		for _, kind := range kube.ServedKinds(crd) {
			out = append(out, kind.GroupVersion().String(), apiOf(kind))
		}
	}
	return out
}

func apiOf(kind schema.GroupVersionKind) string {
	return kind.GroupVersion().String() + "/" + kind.Kind
}

// define reports whether they have the kind of an object, in its version.
func (all definitions) define(obj *unstructured.Unstructured) bool {
	return slices.ContainsFunc(all, func(crd *unstructured.Unstructured) bool {
		return slices.Contains(kube.ServedKinds(crd), obj.GroupVersionKind())
	})
}

// createCRDs creates the definitions of a chart that are missing, as Helm does. It leaves the others in pending, except those that may be older
// than the cluster's: they change with the objects, after the checks and the first hooks. A dry run leaves all there.
func (inv *inventory) createCRDs(ctx context.Context, c loaded) error {
	var missing definitions
	inv.pending = nil
	for _, crd := range c.crds {
		current, err := inv.manifests.Find(ctx, crd)
		if err != nil {
			return err
		}
		if why := inv.owner.keepsCRD(c, current, crd); why != "" {
			inv.log.note(crd, live.ChangeLeft, "not updated: "+why)
			continue
		}
		inv.owner.label(crd)
		crd.SetAnnotations(labels.Merge(crd.GetAnnotations(), map[string]string{chartAnnotation: c.chart.Name() + " " + c.chart.Metadata.Version}))
		if current == nil && !inv.log.dryRun {
			missing = append(missing, crd)
		} else {
			inv.pending = append(inv.pending, crd)
		}
	}
	return inv.apply(ctx, missing)
}

// tryCRDs makes a dry run of the pending definitions, and reports whether one would change.
func (inv *inventory) tryCRDs(ctx context.Context) (changes bool, err error) {
	for _, crd := range inv.pending {
		change, err := inv.manifests.DiffObject(ctx, crd, fieldManager)
		if inv.log.dryRun {
			inv.log.changes = append(inv.log.changes, change)
		}
		if err != nil {
			return false, err
		}
		changes = changes || change.Change != live.ChangeUnchanged
	}
	return changes, nil
}

// updateCRDs applies the pending definitions.
func (inv *inventory) updateCRDs(ctx context.Context) error {
	for _, crd := range inv.pending {
		live, err := inv.manifests.Find(ctx, crd)
		if live != nil {
			err = inv.takeOver(ctx, []*unstructured.Unstructured{live}, fieldManager)
		}
		if err != nil {
			return err
		}
	}
	todo := inv.pending
	inv.pending = nil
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
		return "the chart's lacks " + lost + ", and may be older; to take it, " + string(remedy.ApplyDefinition())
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
func lacks(before, next any, path string) (first string) {
	was, _ := before.(map[string]any)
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
