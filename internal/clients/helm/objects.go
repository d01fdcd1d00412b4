package helm

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/clients/kube"
)

func keysOf(objects []*unstructured.Unstructured) map[kube.ObjectKey]bool {
	out := map[kube.ObjectKey]bool{}
	for _, obj := range objects {
		out[kube.KeyOf(obj)] = true
	}
	return out
}

// without returns the objects that are not among others.
func without(objects, others []*unstructured.Unstructured) []*unstructured.Unstructured {
	keys := keysOf(others)
	return slices.DeleteFunc(slices.Clone(objects), func(obj *unstructured.Unstructured) bool { return keys[kube.KeyOf(obj)] })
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
