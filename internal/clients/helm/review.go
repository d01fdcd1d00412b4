package helm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// review checks a revision before anything is changed, notes its changes in a dry run, and returns its objects that exist. Errors: Invalid if
// one is of others, or certain to be refused; NotYet while a webhook does not answer that an attempt would not repair, or an
// object needs the definition of another addon.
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
	if _, err := inv.tryCRDs(ctx); err != nil {
		return nil, err
	}
	inv.undecided = prepared
	return existing, inv.tryObjects(ctx, objects, prepared)
}

// reviewAgain repeats the dry run of review after the first hooks, if it had to let refusals pass for them.
func (inv *inventory) reviewAgain(ctx context.Context, objects []*unstructured.Unstructured) error {
	if !inv.undecided {
		return nil
	}
	return inv.tryObjects(ctx, objects, false)
}

// tryObjects is the dry run of review.
func (inv *inventory) tryObjects(ctx context.Context, objects []*unstructured.Unstructured, prepared bool) error {
	untried := inv.history.last != nil && (!inv.history.isSame() || inv.history.last.Info.Status != common.StatusFailed)
	manager := fieldManager
	if inv.history.last == nil && inv.earlier != nil {
		manager = kube.FieldManager
	}
	for _, obj := range objects {
		if isCRD(obj) && !inv.log.dryRun && inv.history.last == nil {
			continue
		}
		change, err := inv.manifests.DiffObject(ctx, obj, manager)
		switch {
		case err == nil:
		case !prepared && inv.isCertain(obj, err):
			err = withRemedy(err)
			change.Problem.Message, inv.log.changes = fmt.Sprintf("%.1500s", err), append(inv.log.changes, change)
			return err
		case kube.FailsValidation(err) && !inv.log.dryRun && slices.Contains(inv.coming, apiOf(obj.GroupVersionKind())):
			return fault.New(fault.NotYet, "", "%s waits for the addon that defines its kind: %v", kube.ChangeOf(obj), err)
		case fault.Is(err, fault.Unavailable) && (fault.HTTPStatusOf(err) == 0 || !untried && !inv.log.dryRun):
			return err
		default: // a policy may wait for what comes before it
			change.Change, change.Fields, change.Problem = live.ChangeChanged, nil, nil
		}
		if inv.log.dryRun {
			inv.log.changes = append(inv.log.changes, change)
		}
	}
	return nil
}

// isCertain reports whether the API server would refuse an object of the revision as it has refused its dry run. The definition of a custom
// kind may change before. Helm removes the fields of a client-side revision only after it has taken them over, which the dry run has not.
func (inv *inventory) isCertain(obj *unstructured.Unstructured, err error) bool {
	if refusal, ok := errors.AsType[*kube.Refusal](err); ok && !refusal.Immutable && inv.history.isClientSide() {
		return false
	}
	return kube.FailsValidation(err) && scheme.Scheme.Recognizes(obj.GroupVersionKind())
}

// withRemedy says what to do about a refused object.
func withRemedy(err error) error {
	if _, has := errors.AsType[*kube.Refusal](err); has {
		return err
	}
	return fault.New(fault.Invalid, "", "%v; correct the values", err)
}
