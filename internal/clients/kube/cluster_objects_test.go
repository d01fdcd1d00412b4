package kube

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// The API drops fields that the definition lacks without a word.
func TestTheDefinitionHasTheWholeStatus(t *testing.T) {
	body, err := os.ReadFile("../../../deploy/charts/ichor/files/clusters.ichor.dev.yaml")
	if err != nil {
		t.Fatal(err)
	}
	type schema struct{ Properties map[string]schema }
	var crd struct {
		Spec struct {
			Versions []struct {
				Schema struct{ OpenAPIV3Schema schema }
			}
		}
	}
	if err := yaml.Unmarshal(body, &crd); err != nil || len(crd.Spec.Versions) != 1 {
		t.Fatalf("%v, %d versions", err, len(crd.Spec.Versions))
	}
	defined := slices.Sorted(maps.Keys(crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["status"].Properties))
	body, err = json.Marshal(ClusterStatus{LastCheckTime: metav1.Unix(1, 0)})
	if err != nil {
		t.Fatal(err)
	}
	var written map[string]any
	if err := json.Unmarshal(body, &written); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(slices.Sorted(maps.Keys(written)), defined); diff != "" {
		t.Errorf("written and defined fields (-want +got):\n%s", diff)
	}
}

func TestNoKubernetesForClusterObjects(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := OpenClusterObjects("clusters"); !fault.Is(err, fault.Invalid) {
		t.Errorf("without any configuration: %v", err)
	}
}

func TestOnlyPeoplesChangesCount(t *testing.T) {
	of := func(change func(*unstructured.Unstructured)) *unstructured.Unstructured {
		u := &unstructured.Unstructured{Object: map[string]any{}}
		u.SetUID("1")
		u.SetGeneration(1)
		u.SetAnnotations(map[string]string{"a": "b"})
		change(u)
		return u
	}
	none := func(*unstructured.Unstructured) {}
	for name, tc := range map[string]struct {
		change func(*unstructured.Unstructured)
		want   bool
	}{
		"the status":    {func(u *unstructured.Unstructured) { u.Object["status"] = map[string]any{"phase": "ready"} }, false},
		"the spec":      {func(u *unstructured.Unstructured) { u.SetGeneration(2) }, true},
		"an annotation": {func(u *unstructured.Unstructured) { u.SetAnnotations(nil) }, true},
		"a new object":  {func(u *unstructured.Unstructured) { u.SetUID("2") }, true},
	} {
		if got := changedByPeople(of(none), of(tc.change)); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// The admission plugin NamespaceLifecycle refuses as missing rights do, and adds a cause.
func TestEventsInADeletedNamespace(t *testing.T) {
	for want, causes := range map[fault.Reason][]metav1.StatusCause{"": nil, fault.NamespaceDeleted: {{Type: corev1.NamespaceTerminatingCause}}} {
		client := fake.NewClientset()
		client.PrependReactor("create", "events", func(clienttesting.Action) (bool, runtime.Object, error) {
			err := apierrors.NewForbidden(corev1.Resource("events"), "demo", nil)
			err.ErrStatus.Details.Causes = causes
			return true, nil, err
		})
		objects := &ClusterObjects{Namespace: "clusters", events: client.CoreV1().Events("clusters")}
		err := objects.Emit(t.Context(), &ClusterObject{}, "key", false, "Deleting", "")
		if err == nil || fault.ReasonOf(err) != want {
			t.Errorf("%v has the reason %q, want %q", err, fault.ReasonOf(err), want)
		}
	}
}
