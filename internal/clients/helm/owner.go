package helm

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/model/cluster"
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

// owner is a release as the labels and annotations of its objects name it.
type owner struct{ name, namespace string }

func (o owner) mark(obj *unstructured.Unstructured) {
	o.label(obj)
	obj.SetLabels(labels.Merge(obj.GetLabels(), map[string]string{managedBy: "Helm"}))
	obj.SetAnnotations(labels.Merge(obj.GetAnnotations(), map[string]string{releaseName: o.name, releaseNamespace: o.namespace}))
}

// label names the addon in an object. A namespace may be that of several.
func (o owner) label(obj *unstructured.Unstructured) {
	if !isNamespace(obj) {
		obj.SetLabels(labels.Merge(obj.GetLabels(), map[string]string{cluster.LabelAddon: o.name}))
	}
}

func (o owner) isLabelled(live *unstructured.Unstructured) bool {
	return live.GetLabels()[cluster.LabelAddon] == o.name
}

func (o owner) isMarked(live *unstructured.Unstructured) bool {
	return live.GetAnnotations()[releaseName] == o.name && live.GetAnnotations()[releaseNamespace] == o.namespace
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
func (o owner) ownerOf(live *unstructured.Unstructured) string {
	switch marks, addon := live.GetAnnotations(), live.GetLabels()[cluster.LabelAddon]; {
	case o.isMarked(live):
	case marks[releaseName] != "":
		return fmt.Sprintf("it belongs to the Helm release %s in namespace %s", marks[releaseName], marks[releaseNamespace])
	case addon != "" && addon != o.name:
		return "it belongs to the addon " + addon
	}
	return ""
}
