package helm

import (
	"bytes"
	"context"
	"slices"

	release "helm.sh/helm/v4/pkg/release/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// inventory is the objects of a release in the cluster. It decides which of them may be taken over, applied and deleted.
type inventory struct {
	owner     owner
	manifests *kube.Manifests
	history   *history
	log       *changeLog
	// earlier is the manifest that an earlier Ichor has applied without a release.
	earlier []byte
	// ofSpec has the spec's manifests and Secrets; ofOthers caches the keys of their objects.
	ofSpec   [][]byte
	ofOthers map[kube.ObjectKey]bool
	// pending are the definitions that are still to be updated, and coming is cluster.ReleaseOptions.Coming.
	pending definitions
	coming  []string
	// undecided says that review has not judged the refusals of its dry run.
	undecided bool
}

func newInventory(m *kube.Manifests, h *history, log *changeLog) *inventory {
	r := h.addon
	return &inventory{owner: owner{r.Name, r.Namespace}, manifests: m, history: h, log: log, earlier: r.Earlier.Manifest, ofSpec: r.Others}
}

// objects returns the objects of a manifest as Helm sends them.
func (inv *inventory) objects(manifest string) ([]*unstructured.Unstructured, error) {
	objects, err := kube.Decode("of addon "+inv.owner.name, []byte(manifest))
	for _, obj := range objects {
		inv.manifests.DefaultNamespace(obj, inv.owner.namespace)
		inv.owner.mark(obj)
	}
	return objects, err
}

// installed returns the objects that the cluster may have of the addon, without hooks. A failed revision may have created its objects, and
// may not have deleted those of the one before.
func (inv *inventory) installed() ([]*unstructured.Unstructured, error) {
	if inv.history.last != nil {
		return inv.objectsOf(inv.history.open())
	}
	objects, err := kube.Decode("of addon "+inv.owner.name, inv.earlier)
	return slices.DeleteFunc(objects, kube.IsHook), err
}

// objectsOf returns the objects of some revisions, each as the newest has it.
func (inv *inventory) objectsOf(revisions []*release.Release) (out []*unstructured.Unstructured, err error) {
	for _, r := range slices.Backward(revisions) {
		objects, err := inv.objects(r.Manifest)
		if err != nil {
			return nil, err
		}
		out = append(out, without(objects, out)...)
	}
	return out, nil
}

// existing returns those of some objects that exist, as they are. Errors: Invalid if one is of others. Objects of the spec's manifests are not.
func (inv *inventory) existing(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	had, err := inv.installed()
	if err != nil {
		return nil, err
	}
	var out []*unstructured.Unstructured
	known := keysOf(had)
	for _, obj := range objects {
		live, err := inv.manifests.Find(ctx, obj)
		if err != nil {
			return nil, err
		}
		if live == nil {
			continue
		}
		op, why := "take over "+kube.ChangeOf(obj).String(), inv.owner.ownerOf(live)
		if by := controllerOf(live); by != "" && controllerOf(obj) == "" {
			return nil, fault.New(fault.Invalid, op, "%s; remove the addon, or take the object from that controller and remove that mark", by)
		}
		ours := inv.owner.isMarked(live) || known[kube.KeyOf(obj)] || kube.AppliedBy(live, kube.FieldManager) ||
			isNamespace(obj) && obj.GetName() == inv.owner.namespace
		if kube.IsHook(obj) { // Helm deletes what has its name
			ours, why = ours || kube.IsHook(live), ""
		}
		if why == "" && !ours {
			why = "it exists, and is not of this addon"
		}
		if why != "" {
			return nil, fault.New(fault.Invalid, op, "%s; to let the addon overwrite it, run: %s", why,
				remedy.GiveToAddon(kube.Named(obj), inv.owner.namespace, inv.owner.name))
		}
		if !kube.IsHook(obj) {
			out = append(out, live)
		}
	}
	return out, nil
}

// takeOver gives a manager the fields that Ichor has applied without a release, so that the next revision can remove them.
func (inv *inventory) takeOver(ctx context.Context, existing []*unstructured.Unstructured, manager string) error {
	for _, live := range existing {
		if !kube.AppliedBy(live, kube.FieldManager) || kube.AppliedBy(live, manager) || inv.others()[kube.KeyOf(live)] {
			continue
		}
		mark := inv.owner.mark
		if manager != fieldManager {
			mark = func(*unstructured.Unstructured) {}
		}
		if err := inv.manifests.HandOver(ctx, live, manager, mark); err != nil {
			return err
		}
	}
	return nil
}

// notOurs says why a release is not Ichor's to uninstall; empty if it is.
func (inv *inventory) notOurs(ctx context.Context, objects []*unstructured.Unstructured) (string, error) {
	if inv.history.last.Labels[revisionLabel] == "" {
		return "Ichor has made no revision of it", nil
	}
	for _, obj := range objects {
		live, err := inv.manifests.Find(ctx, obj)
		if err != nil || live != nil && !isNamespace(obj) && controllerOf(live) != "" && (controllerOf(obj) == "" || !has(inv.history.last, revisionLabel)) {
			return "a GitOps controller manages its objects", err
		}
	}
	return "", nil
}

// deletable returns those of some objects of the release that may be deleted, as they are, and notes what becomes of each.
func (inv *inventory) deletable(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	keeps, others := inv.manifests.Keeps(ctx), inv.others()
	for _, obj := range objects {
		current, err := inv.manifests.Find(ctx, obj)
		if err != nil {
			return nil, err
		}
		if current == nil {
			continue
		}
		why, err := whyKept(keeps, current, obj)
		switch {
		case err != nil:
			return nil, err
		case others[kube.KeyOf(obj)]:
			if !inv.log.dryRun && kube.AppliedBy(current, kube.FieldManager) { // otherwise it could never be pruned
				err = inv.manifests.Disown(ctx, current, fieldManager, releaseName, releaseNamespace)
			}
		case why != "":
			inv.log.note(obj, live.ChangeLeft, why)
		case inv.history.last != nil && !inv.owner.isMarked(current):
			inv.log.note(obj, live.ChangeLeft, "it is not marked as an object of this Helm release")
		default:
			inv.log.note(obj, live.ChangeDeleted, "")
			out = append(out, current)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// whyKept says why an object stays that a release no longer has; empty if it may be deleted. obj is as the release had it.
func whyKept(keeps kube.KeepReason, live, obj *unstructured.Unstructured) (string, error) {
	why, err := keeps(live)
	switch {
	case why != "" || err != nil:
		return why, err
	case kube.HasKeepPolicy(obj):
		return keeps(obj)
	case controllerOf(obj) == "": // one that takes an object over leaves Helm's marks on it
		return controllerOf(live), nil
	}
	return "", nil
}

// others are the objects of the spec's manifests and Secrets.
func (inv *inventory) others() map[kube.ObjectKey]bool {
	if inv.ofOthers == nil {
		objects, _ := kube.Decode("of the spec", bytes.Join(inv.ofSpec, []byte("\n---\n"))) // they were checked before they were stored
		for _, obj := range objects {
			inv.manifests.DefaultNamespace(obj, "default")
		}
		inv.ofOthers = keysOf(objects)
	}
	return inv.ofOthers
}

// apply applies objects in Helm's name, and waits until the kinds of the definitions among them are served.
func (inv *inventory) apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	for _, obj := range objects {
		if err := inv.manifests.ApplyObject(ctx, obj, fieldManager); err != nil {
			return err
		}
	}
	return inv.manifests.AwaitKinds(ctx, objects)
}

// hookObject returns the object of a hook. One without a name is not found.
func (inv *inventory) hookObject(h *release.Hook) *unstructured.Unstructured {
	if objects, _ := inv.objects(h.Manifest); len(objects) > 0 {
		return objects[0]
	}
	return &unstructured.Unstructured{Object: map[string]any{"kind": h.Kind}}
}
