package helm

import (
	"context"
	"net/http"
	"slices"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
)

// review checks a revision before anything is changed, notes its changes in a dry run, and returns its objects that exist. Errors: Invalid if
// one is of others, or certain to be refused; NotYet while a webhook does not answer that an attempt would not repair.
func (inv *inventory) review(ctx context.Context, next *release.Release) ([]*unstructured.Unstructured, error) {
	objects, err := inv.objects(next.Manifest)
	if err != nil {
		return nil, err
	}
	var hooks []*unstructured.Unstructured
	events := inv.history.events()
	prepared := false // a hook may delete what is in the way
	for _, h := range next.Hooks {
		before := slices.Contains(h.Events, events[0])
		if prepared = prepared || before && cluster.RunsOnce(h.Kind); !cluster.IsKeptKind(h.Kind) && (before || slices.Contains(h.Events, events[1])) {
			hooks = append(hooks, inv.hookObject(h))
		}
	}
	existing, err := inv.existing(ctx, slices.Concat(objects, hooks))
	if err != nil || has(next, appliedLabel) {
		return nil, err
	}
	return existing, inv.tryObjects(ctx, objects, prepared)
}

// tryObjects is the dry run of review.
func (inv *inventory) tryObjects(ctx context.Context, objects []*unstructured.Unstructured, prepared bool) error {
	untried := inv.history.last != nil && (!inv.history.isSame() || inv.history.last.Info.Status != common.StatusFailed)
	manager := fieldManager
	if inv.history.last == nil && inv.earlier != nil {
		manager = kube.FieldManager
	}
	for _, obj := range objects {
		if isCRD(obj) && !inv.log.dryRun {
			continue
		}
		change, err := inv.manifests.DiffObject(ctx, obj, manager)
		switch status := fault.HTTPStatusOf(err); {
		case err == nil:
		case fault.Is(err, fault.Invalid) && (status == http.StatusUnprocessableEntity || status == http.StatusInternalServerError) &&
			!prepared && scheme.Scheme.Recognizes(obj.GroupVersionKind()):
			return fault.New(fault.Invalid, "", "%v; correct the values%s", err, orDelete(obj))
		case fault.Is(err, fault.Unavailable) && (status == 0 || !untried && !inv.log.dryRun):
			return err
		default: // a policy may wait for what comes before it
			change.Change, change.Fields = cluster.ChangeChanged, nil
		}
		if inv.log.dryRun {
			inv.log.changes = append(inv.log.changes, change)
		}
	}
	return nil
}

// orDelete says how an object with an immutable field is made anew, unless that would lose data.
func orDelete(obj *unstructured.Unstructured) string {
	text := " or, if a field is immutable, run: " + kube.Command("delete", obj)
	switch kind := obj.GetKind(); {
	case cluster.IsKeptKind(kind) || kind == "Secret":
		return ""
	case kind == "StatefulSet":
		return text + " --cascade=orphan"
	}
	return text
}
