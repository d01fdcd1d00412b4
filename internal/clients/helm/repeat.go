package helm

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"time"

	release "helm.sh/helm/v4/pkg/release/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// planRepetition reports whether the release needs another revision. One that is deployed with the addon's chart and values does if the
// chart now renders other objects, or if the cluster has drifted. Such an upgrade leaves what hooks have written and, if the chart renders the
// same objects, the values that it has generated.
func (s *session) planRepetition() (needed bool, err error) {
	deployed := s.history.repeated()
	if deployed == nil {
		return true, nil
	}
	if s.written, err = hookWritesOf(s.ctx, s.api, deployed); err != nil || s.history.continues() {
		return true, err
	}
	if same, err := s.rendersAs(deployed); err != nil || !same {
		return true, err
	}
	if s.manifest = deployed.Manifest; !s.history.isCurrent() {
		return true, nil
	}
	changes, err := s.inventory.drift(s.ctx, fieldManager, s.written)
	if fault.Is(err, fault.Invalid) || slices.ContainsFunc(changes, func(c live.ObjectChange) bool { return c.Change != live.ChangeUnchanged }) {
		return true, nil // review judges a refusal
	}
	if err != nil {
		return false, err
	}
	return s.inventory.tryCRDs(s.ctx)
}

// rendersAs reports whether the chart renders the objects of a revision, except for generated values. These differ between two renderings.
func (s *session) rendersAs(r *release.Release) (bool, error) {
	manifests := []string{r.Manifest}
	for range 2 {
		c, err := load(s.Release) // Helm changes the chart that it is given
		if err != nil {
			return false, err
		}
		next, err := s.preview(c)
		if err != nil {
			return false, err
		}
		manifests = append(manifests, next.Manifest)
	}
	var trees []any
	for _, manifest := range manifests {
		objects, err := s.inventory.objects(manifest)
		if err != nil {
			return false, err
		}
		tree := map[string]any{}
		for _, obj := range objects {
			tree[obj.GetAPIVersion()+" "+kube.KeyOf(obj).String()] = obj.Object
		}
		trees = append(trees, tree)
	}
	return sameButGenerated(trees[0], trees[1], trees[2]), nil
}

// sameButGenerated reports whether a stored value equals two new renderings of it wherever these equal each other.
func sameButGenerated(stored, one, other any) bool {
	if reflect.DeepEqual(one, other) {
		return reflect.DeepEqual(stored, one)
	}
	was, a, b := childrenOf(stored), childrenOf(one), childrenOf(other)
	for _, keys := range []map[string]any{was, a} {
		for key := range keys {
			if !sameButGenerated(was[key], a[key], b[key]) {
				return false
			}
		}
	}
	return true
}

// childrenOf returns the fields of a map or the elements of a list.
func childrenOf(value any) map[string]any {
	out, isMap := value.(map[string]any)
	if list, _ := value.([]any); !isMap {
		out = map[string]any{}
		for i, item := range list {
			out[fmt.Sprint(i)] = item
		}
	}
	return out
}

// drift returns what a manager would change by applying the objects of the release again.
func (inv *inventory) drift(ctx context.Context, manager string, written hookWrites) (out []live.ObjectChange, err error) {
	objects, err := inv.installed()
	if err != nil {
		return nil, err
	}
	for _, obj := range objects {
		if err := written.leave(ctx, inv.manifests, obj); err != nil {
			return out, err
		}
		change, err := inv.manifests.DiffObject(ctx, obj, manager)
		if err != nil {
			return out, err
		}
		out = append(out, change)
	}
	return out, nil
}

// hookWrites are the fields that the last hooks of a revision have set to other values than its chart, such as the CA of a webhook. A revision
// overwrites all other values before these hooks, so they are the ones that were written before it ended. The zero value has none.
type hookWrites struct {
	// until is the end of the revision, by the clock of the API server.
	until time.Time
}

var afterObjects = regexp.MustCompile(`(?i)post-(install|upgrade)`)

// hookWritesOf returns the fields that hooks have written for a deployed revision, which may be nil.
func hookWritesOf(ctx context.Context, api *kube.Client, r *release.Release) (out hookWrites, err error) {
	if r == nil || !slices.ContainsFunc(r.Hooks, func(h *release.Hook) bool {
		return cluster.RunsOnce(h.Kind) && afterObjects.MatchString(eventsOf(h))
	}) {
		return out, nil
	}
	stored, err := api.Secrets(r.Namespace).Get(ctx, fmt.Sprintf("sh.helm.release.v1.%s.v%d", r.Name, r.Version), metav1.GetOptions{})
	if err != nil {
		return out, kube.Error("read the Helm release", err)
	}
	for _, e := range stored.ManagedFields {
		if e.Time != nil && e.Time.After(out.until) {
			out.until = e.Time.Time
		}
	}
	return out, nil
}

// leave removes these fields from an object, so that an apply does not change them.
func (w hookWrites) leave(ctx context.Context, m *kube.Manifests, obj *unstructured.Unstructured) error {
	if w.until.IsZero() {
		return nil
	}
	live, err := m.Find(ctx, obj)
	if live != nil {
		kube.KeepFieldsUpdatedBy(w.until, live, obj)
	}
	return err
}
