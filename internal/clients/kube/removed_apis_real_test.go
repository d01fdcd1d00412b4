//go:build systems

package kube_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// removedIn137 is deprecated since Kubernetes 1.34, and served on request up to 1.36 (k8s.io/api, zz_generated.prerelease-lifecycle.go).
const removedIn137 = "networking.k8s.io/v1beta1"

// removedAPIs wants an API refused once a client has requested it, and only for an upgrade that reaches its removal.
func removedAPIs(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	kubetest.Must(clientset.NetworkingV1().ServiceCIDRs().List(ctx, metav1.ListOptions{}))(t)
	if got := kubetest.Must(c.Compatibility.RemovedAPIs(ctx, "v1.36.3", "v1.37.0"))(t); len(got) > 0 {
		t.Fatalf("refused, although only its successor was requested: %+v", got)
	}
	kubetest.Must(clientset.NetworkingV1beta1().ServiceCIDRs().List(ctx, metav1.ListOptions{}))(t)
	if got := kubetest.Must(c.Compatibility.RemovedAPIs(ctx, "v1.34.3", "v1.36.3"))(t); len(got) > 0 {
		t.Errorf("refused, although 1.36 serves it: %+v", got)
	}
	for _, from := range []string{"v1.34.3", "v1.36.3"} {
		got := kubetest.Must(c.Compatibility.RemovedAPIs(ctx, from, "v1.37.0"))(t)
		if len(got) != 1 || got[0].Field != "servicecidrs.v1beta1.networking.k8s.io" || !strings.Contains(got[0].Reason, "Kubernetes 1.37 no longer serves") {
			t.Errorf("from %s: %+v", from, got)
		}
	}
}
