package kube_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// realPlane is the API server of TestRotation.
type realPlane struct {
	r       kube.Rotation
	objects kubernetes.Interface
	config  *rest.Config
	bundle  secrets.Value
	// restart returns when the API server is ready again.
	restart func(func(*guest.ControlPlane))
}

// mustHave returns a function that ends the test after an error, and otherwise returns the value.
func mustHave[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// extensionsTrust reports whether extension API servers are told to accept an authority.
func (p realPlane) extensionsTrust(t *testing.T, authority []byte) bool {
	t.Helper()
	m := mustHave(p.objects.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(t.Context(), "extension-apiserver-authentication", metav1.GetOptions{}))(t)
	return strings.Contains(m.Data["client-ca-file"]+m.Data["requestheader-client-ca-file"], string(authority))
}

// An API server leaves an authority that it has dropped in the list for extension API servers.
func (p realPlane) replacesExtensionTrust(t *testing.T) {
	current := mustHave(talos.KubernetesCA(p.bundle))(t)
	former := mustHave(talos.KubernetesCA(mustHave(talos.RenewSecret(p.bundle, "v1.14", cluster.KubernetesCA, time.Now()))(t)))(t)
	p.restart(func(spec *guest.ControlPlane) { spec.AcceptedCAs = slices.Concat(current, former) })
	eventually(t, "both are trusted", func() error {
		if !p.extensionsTrust(t, former) {
			return fault.New(fault.NotYet, "read the list", "it lacks one")
		}
		return nil
	}, fault.NotYet)
	p.restart(func(spec *guest.ControlPlane) { spec.AcceptedCAs = current })
	if err := p.r.ReplaceExtensionTrust(t.Context(), former, current); !fault.Is(err, fault.NotYet) {
		t.Fatalf("the former authority was gone without a deletion: %v", err)
	}
	eventually(t, "the list is new", func() error { return p.r.ReplaceExtensionTrust(t.Context(), former, current) }, fault.NotYet)
	if err := p.r.ReplaceExtensionTrust(t.Context(), former, current); err != nil {
		t.Errorf("once more: %v", err)
	}
	if p.extensionsTrust(t, former) || !p.extensionsTrust(t, current) {
		t.Error("extension API servers do not trust the current authority alone")
	}
}
