package helm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	release "helm.sh/helm/v4/pkg/release/v1"
	releaseutil "helm.sh/helm/v4/pkg/release/v1/util"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// removeOthersThan deletes the objects of a release that are not among some, in the order of Helm's uninstall. These are the ones that a dry
// run calls deleted. It waits for finalizers, since the next addon may have their controller, and notes the objects that are not gone.
func (inv *inventory) removeOthersThan(ctx context.Context, stay []*unstructured.Unstructured) error {
	if inv.history.last == nil {
		return nil
	}
	objects, err := inv.installed()
	if err != nil {
		return err
	}
	objects = without(objects, stay)
	slices.SortStableFunc(objects, func(a, b *unstructured.Unstructured) int { return uninstallRank(a) - uninstallRank(b) })
	if objects, err = inv.deletable(ctx, objects); err != nil {
		return err
	}
	for _, live := range objects {
		if err := inv.manifests.Delete(ctx, live); err != nil {
			return err
		}
	}
	inv.awaitGone(ctx, objects, kube.FinalizersWithin)
	return nil
}

func uninstallRank(obj *unstructured.Unstructured) int {
	if i := slices.Index(releaseutil.UninstallOrder, obj.GetKind()); i >= 0 {
		return i
	}
	return len(releaseutil.UninstallOrder)
}

// awaitGone waits for the finalizers of deleted objects, and notes the objects that still have some after a time.
func (inv *inventory) awaitGone(ctx context.Context, objects []*unstructured.Unstructured, within time.Duration) {
	for _, obj := range inv.manifests.AwaitGone(ctx, objects, within) {
		inv.log.note(obj, live.ChangeTerminating, kube.WhyTerminating)
	}
}

// needsRevision reports whether the revision with a key of Helm's store is an open one, and has an object in the cluster that no later one has.
func (inv *inventory) needsRevision(ctx context.Context, key string) (bool, error) {
	open := inv.history.open()
	i := slices.IndexFunc(open, func(r *release.Release) bool { return strings.HasSuffix(key, fmt.Sprintf(".v%d", r.Version)) })
	if i < 0 {
		return false, nil
	}
	own, err := inv.objectsOf(open[i : i+1])
	if err != nil {
		return false, err
	}
	later, err := inv.objectsOf(open[i+1:])
	if err != nil {
		return false, err
	}
	own = without(own, later)
	missing, err := inv.missing(ctx, own)
	return len(missing) < len(own), err
}

// missing returns those of some objects that the cluster lacks.
func (inv *inventory) missing(ctx context.Context, objects []*unstructured.Unstructured) (out []*unstructured.Unstructured, err error) {
	for _, obj := range objects {
		live, err := inv.manifests.Find(ctx, obj)
		if err != nil {
			return nil, err
		}
		if live == nil {
			out = append(out, obj)
		}
	}
	return out, nil
}

// createMissing applies those of some objects that the cluster lacks.
func (inv *inventory) createMissing(ctx context.Context, objects []*unstructured.Unstructured) error {
	missing, err := inv.missing(ctx, objects)
	if err != nil {
		return err
	}
	return inv.apply(ctx, missing)
}
