package helm

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
)

// Marks of Helm on the objects of a release. With its field manager, the command helm can go on with them.
const (
	fieldManager     = "helm"
	releaseName      = "meta.helm.sh/release-name"
	releaseNamespace = "meta.helm.sh/release-namespace"
	managedBy        = "app.kubernetes.io/managed-by"
)

// controllers are the labels and annotations by which GitOps controllers know their objects.
var controllers = []struct{ mark, name string }{
	{"helm.toolkit.fluxcd.io/name", "Flux"},
	{"kustomize.toolkit.fluxcd.io/name", "Flux"},
	{"argocd.argoproj.io/tracking-id", "Argo CD"},
	{"argocd.argoproj.io/instance", "Argo CD"},
}

// objects returns the objects of a manifest as Helm sends them.
func (s *session) objects(manifest string) ([]*unstructured.Unstructured, error) {
	objects, err := kube.Decode("of addon "+s.Name, []byte(manifest))
	for _, obj := range objects {
		s.api.DefaultNamespace(obj, s.Namespace)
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
	return slices.DeleteFunc(objects, isHook), err
}

func (s *session) mark(obj *unstructured.Unstructured) {
	s.label(obj)
	obj.SetLabels(with(obj.GetLabels(), map[string]string{managedBy: "Helm"}))
	obj.SetAnnotations(with(obj.GetAnnotations(), map[string]string{releaseName: s.Name, releaseNamespace: s.Namespace}))
}

// label names the addon in an object. A namespace may be that of several.
func (s *session) label(obj *unstructured.Unstructured) {
	if !isNamespace(obj) {
		obj.SetLabels(with(obj.GetLabels(), map[string]string{cluster.LabelAddon: s.Name}))
	}
}

func (s *session) isLabelled(live *unstructured.Unstructured) bool {
	return live.GetLabels()[cluster.LabelAddon] == s.Name
}

func (s *session) isMarked(live *unstructured.Unstructured) bool {
	return live.GetAnnotations()[releaseName] == s.Name && live.GetAnnotations()[releaseNamespace] == s.Namespace
}

// controllerOf says which GitOps controller manages an object; empty if none does.
func controllerOf(live *unstructured.Unstructured) string {
	for _, c := range controllers {
		if live.GetLabels()[c.mark]+live.GetAnnotations()[c.mark] != "" {
			return fmt.Sprintf("%s manages it (%s)", c.name, c.mark)
		}
	}
	return ""
}

// ownerOf says which other release or addon has an object; empty if none does.
func (s *session) ownerOf(live *unstructured.Unstructured) string {
	switch marks, addon := live.GetAnnotations(), live.GetLabels()[cluster.LabelAddon]; {
	case s.isMarked(live):
	case marks[releaseName] != "":
		return fmt.Sprintf("it belongs to the Helm release %s in namespace %s", marks[releaseName], marks[releaseNamespace])
	case addon != "" && addon != s.Name:
		return "it belongs to the addon " + addon
	}
	return ""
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
		live, err := s.api.Find(s.ctx, obj)
		if err != nil {
			return nil, err
		}
		if live == nil {
			continue
		}
		op, why := "take over "+changeOf(obj).String(), s.ownerOf(live)
		if by := controllerOf(live); by != "" && controllerOf(obj) == "" {
			return nil, fault.New(fault.Invalid, op, "%s; remove the addon, or take the object from that controller and remove that mark", by)
		}
		ours := s.isMarked(live) || known[keyOf(obj)] || kube.AppliedBy(live, kube.FieldManager) || isNamespace(obj) && obj.GetName() == s.Namespace
		if isHook(obj) { // Helm deletes what has its name
			ours, why = ours || isHook(live), ""
		}
		if why == "" && !ours {
			why = "it exists, and is not of this addon"
		}
		if why != "" {
			return nil, fault.New(fault.Invalid, op, "%s; to let the addon overwrite it, run: %s --overwrite %s=%s %s=%s", why, kube.Command("annotate", obj),
				releaseName, s.Name, releaseNamespace, s.Namespace)
		}
		if !isHook(obj) {
			out = append(out, live)
		}
	}
	return out, nil
}

// review checks a revision before anything is changed, notes its changes in a dry run, and returns its objects that exist. Errors: Invalid if
// one is of others, or certain to be refused; NotYet while a webhook does not answer that an attempt would not repair.
func (s *session) review(next *release.Release) ([]*unstructured.Unstructured, error) {
	objects, err := s.objects(next.Manifest)
	if err != nil {
		return nil, err
	}
	var hooks []*unstructured.Unstructured
	prepared := false // a hook may delete what is in the way
	for _, h := range next.Hooks {
		before := slices.Contains(h.Events, s.events()[0])
		if prepared = prepared || before && cluster.RunsOnce(h.Kind); !cluster.IsKeptKind(h.Kind) && (before || slices.Contains(h.Events, s.events()[1])) {
			hooks = append(hooks, s.hookObject(h))
		}
	}
	existing, err := s.existing(slices.Concat(objects, hooks))
	if err != nil || has(next, appliedLabel) {
		return nil, err
	}
	return existing, s.tryObjects(objects, prepared)
}

// tryObjects is the dry run of review.
func (s *session) tryObjects(objects []*unstructured.Unstructured, prepared bool) error {
	untried := s.last != nil && (!s.isSame() || s.last.Info.Status != common.StatusFailed)
	manager := fieldManager
	if s.last == nil && s.Earlier.Manifest != nil {
		manager = kube.FieldManager
	}
	for _, obj := range objects {
		if isCRD(obj) && !s.DryRun {
			continue
		}
		change, err := s.api.DiffObject(s.ctx, obj, manager)
		switch status := fault.HTTPStatusOf(err); {
		case err == nil:
		case fault.Is(err, fault.Invalid) && (status == http.StatusUnprocessableEntity || status == http.StatusInternalServerError) &&
			!prepared && scheme.Scheme.Recognizes(obj.GroupVersionKind()):
			return fault.New(fault.Invalid, "", "%v; correct the values%s", err, orDelete(obj))
		case fault.Is(err, fault.Unavailable) && (status == 0 || !untried && !s.DryRun):
			return err
		default: // a policy may wait for what comes before it
			change.Change, change.Fields = cluster.ChangeChanged, nil
		}
		if s.DryRun {
			s.changes = append(s.changes, change)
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

// takeOver gives a manager the fields that Ichor has applied without a release, so that the next revision can remove them.
func (s *session) takeOver(existing []*unstructured.Unstructured, manager string) error {
	for _, live := range existing {
		if !kube.AppliedBy(live, kube.FieldManager) || kube.AppliedBy(live, manager) || s.others()[keyOf(live)] {
			continue
		}
		mark := s.mark
		if manager != fieldManager {
			mark = func(*unstructured.Unstructured) {}
		}
		if err := s.api.HandOver(s.ctx, live, manager, mark); err != nil {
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
		live, err := s.api.Find(s.ctx, obj)
		if err != nil || live != nil && !isNamespace(obj) && controllerOf(live) != "" && (controllerOf(obj) == "" || !has(s.last, revisionLabel)) {
			return "a GitOps controller manages its objects", err
		}
	}
	return "", nil
}

// deletable returns those of some objects of the release that may be deleted, and notes what becomes of each.
func (s *session) deletable(objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	keeps, others := s.api.Keeps(s.ctx), s.others()
	for _, obj := range objects {
		live, err := s.api.Find(s.ctx, obj)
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
		case others[keyOf(obj)]:
			if !s.DryRun && kube.AppliedBy(live, kube.FieldManager) { // otherwise it could never be pruned
				err = s.api.Disown(s.ctx, live, fieldManager, releaseName, releaseNamespace)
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
func (s *session) others() map[string]bool {
	if s.ofOthers == nil {
		objects, _ := kube.Decode("of the spec", bytes.Join(s.Others, []byte("\n---\n"))) // they were checked before they were stored
		for _, obj := range objects {
			s.api.DefaultNamespace(obj, "default")
		}
		s.ofOthers = keysOf(objects)
	}
	return s.ofOthers
}

func (s *session) note(obj *unstructured.Unstructured, change, why string) {
	c := changeOf(obj)
	c.Change, c.Why = change, why
	s.changes = append(s.changes, c)
}

func changeOf(obj *unstructured.Unstructured) cluster.ObjectChange {
	return cluster.ObjectChange{APIVersion: obj.GetAPIVersion(), Kind: obj.GetKind(), Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

// keyOf is the same for an object in whatever version of its API.
func keyOf(obj *unstructured.Unstructured) string {
	return obj.GroupVersionKind().Group + " " + changeOf(obj).String()
}

func keysOf(objects []*unstructured.Unstructured) map[string]bool {
	out := map[string]bool{}
	for _, obj := range objects {
		out[keyOf(obj)] = true
	}
	return out
}

func isCRD(obj *unstructured.Unstructured) bool { return obj.GetKind() == "CustomResourceDefinition" }

func isHook(obj *unstructured.Unstructured) bool {
	return obj.GetAnnotations()[cluster.HookAnnotation] != ""
}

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

func with(have, more map[string]string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, have)
	maps.Copy(out, more)
	return out
}
