package helm

import (
	"bytes"
	"slices"

	release "helm.sh/helm/v4/pkg/release/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
)

// objects returns the objects of a manifest as Helm sends them.
func (s *session) objects(manifest string) ([]*unstructured.Unstructured, error) {
	objects, err := kube.Decode("of addon "+s.Name, []byte(manifest))
	for _, obj := range objects {
		s.api.Manifests.DefaultNamespace(obj, s.Namespace)
		s.mark(obj)
	}
	return objects, err
}

// installed returns the objects that the cluster has of the addon, without hooks.
func (s *session) installed() ([]*unstructured.Unstructured, error) {
	if s.last != nil {
		return s.objects(s.last.Manifest)
	}
	objects, err := kube.Decode("of addon "+s.Name, s.Earlier.Manifest)
	return slices.DeleteFunc(objects, kube.IsHook), err
}

// existing returns those of some objects that exist, as they are. Errors: Invalid if one is of others. Objects of the spec's manifests are not.
func (s *session) existing(objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	had, err := s.installed()
	if err != nil {
		return nil, err
	}
	var out []*unstructured.Unstructured
	known := keysOf(had)
	for _, obj := range objects {
		live, err := s.api.Manifests.Find(s.ctx, obj)
		if err != nil {
			return nil, err
		}
		if live == nil {
			continue
		}
		op, why := "take over "+kube.ChangeOf(obj).String(), s.ownerOf(live)
		if by := controllerOf(live); by != "" && controllerOf(obj) == "" {
			return nil, fault.New(fault.Invalid, op, "%s; remove the addon, or take the object from that controller and remove that mark", by)
		}
		ours := s.isMarked(live) || known[kube.KeyOf(obj)] || kube.AppliedBy(live, kube.FieldManager) || isNamespace(obj) && obj.GetName() == s.Namespace
		if kube.IsHook(obj) { // Helm deletes what has its name
			ours, why = ours || kube.IsHook(live), ""
		}
		if why == "" && !ours {
			why = "it exists, and is not of this addon"
		}
		if why != "" {
			return nil, fault.New(fault.Invalid, op, "%s; to let the addon overwrite it, run: %s --overwrite %s=%s %s=%s", why, kube.Command("annotate", obj),
				releaseName, s.Name, releaseNamespace, s.Namespace)
		}
		if !kube.IsHook(obj) {
			out = append(out, live)
		}
	}
	return out, nil
}

// takeOver gives a manager the fields that Ichor has applied without a release, so that the next revision can remove them.
func (s *session) takeOver(existing []*unstructured.Unstructured, manager string) error {
	for _, live := range existing {
		if !kube.AppliedBy(live, kube.FieldManager) || kube.AppliedBy(live, manager) || s.others()[kube.KeyOf(live)] {
			continue
		}
		mark := s.mark
		if manager != fieldManager {
			mark = func(*unstructured.Unstructured) {}
		}
		if err := s.api.Manifests.HandOver(s.ctx, live, manager, mark); err != nil {
			return err
		}
	}
	return nil
}

// notOurs says why a release is not Ichor's to uninstall; empty if it is.
func (s *session) notOurs(objects []*unstructured.Unstructured) (string, error) {
	if s.last.Labels[revisionLabel] == "" {
		return "Ichor has made no revision of it", nil
	}
	for _, obj := range objects {
		live, err := s.api.Manifests.Find(s.ctx, obj)
		if err != nil || live != nil && !isNamespace(obj) && controllerOf(live) != "" && (controllerOf(obj) == "" || !has(s.last, revisionLabel)) {
			return "a GitOps controller manages its objects", err
		}
	}
	return "", nil
}

// deletable returns those of some objects of the release that may be deleted, and notes what becomes of each.
func (s *session) deletable(objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	keeps, others := s.api.Manifests.Keeps(s.ctx), s.others()
	for _, obj := range objects {
		live, err := s.api.Manifests.Find(s.ctx, obj)
		if err != nil {
			return nil, err
		}
		if live == nil {
			continue
		}
		why, err := keeps(live)
		switch {
		case err != nil:
			return nil, err
		case others[kube.KeyOf(obj)]:
			if !s.DryRun && kube.AppliedBy(live, kube.FieldManager) { // otherwise it could never be pruned
				err = s.api.Manifests.Disown(s.ctx, live, fieldManager, releaseName, releaseNamespace)
			}
		case why != "":
			s.note(obj, cluster.ChangeLeft, why)
		case s.last != nil && !s.isMarked(live):
			s.note(obj, cluster.ChangeLeft, "it is not marked as an object of this release")
		default:
			s.note(obj, cluster.ChangeDeleted, "")
			out = append(out, obj)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// others are the objects of the spec's manifests and Secrets.
func (s *session) others() map[kube.ObjectKey]bool {
	if s.ofOthers == nil {
		objects, _ := kube.Decode("of the spec", bytes.Join(s.Others, []byte("\n---\n"))) // they were checked before they were stored
		for _, obj := range objects {
			s.api.Manifests.DefaultNamespace(obj, "default")
		}
		s.ofOthers = keysOf(objects)
	}
	return s.ofOthers
}

func (s *session) note(obj *unstructured.Unstructured, change, why string) {
	c := kube.ChangeOf(obj)
	c.Change, c.Why = change, why
	s.changes = append(s.changes, c)
}

func keysOf(objects []*unstructured.Unstructured) map[kube.ObjectKey]bool {
	out := map[kube.ObjectKey]bool{}
	for _, obj := range objects {
		out[kube.KeyOf(obj)] = true
	}
	return out
}

func isCRD(obj *unstructured.Unstructured) bool { return obj.GetKind() == "CustomResourceDefinition" }

func isNamespace(obj *unstructured.Unstructured) bool {
	return obj.GetAPIVersion() == "v1" && obj.GetKind() == "Namespace"
}

func namespaceOf(name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": name}}}
}

func manifestOf(objects []*unstructured.Unstructured) []byte {
	var out []byte
	for _, obj := range objects {
		body, _ := yaml.Marshal(obj.Object) // it was read from YAML
		out = append(append(out, "---\n"...), body...)
	}
	return out
}

// apply applies objects in Helm's name, and waits until the kinds of the definitions among them are served.
func (s *session) apply(objects []*unstructured.Unstructured) error {
	for _, obj := range objects {
		if err := s.api.Manifests.ApplyObject(s.ctx, obj, fieldManager); err != nil {
			return err
		}
	}
	return s.api.Manifests.AwaitKinds(s.ctx, objects)
}

// hookObject returns the object of a hook. One without a name is not found.
func (s *session) hookObject(h *release.Hook) *unstructured.Unstructured {
	if objects, _ := s.objects(h.Manifest); len(objects) > 0 {
		return objects[0]
	}
	return &unstructured.Unstructured{Object: map[string]any{"kind": h.Kind}}
}
