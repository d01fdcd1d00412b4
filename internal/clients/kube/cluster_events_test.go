package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
)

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
