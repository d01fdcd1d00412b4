//go:build systems

package rotation_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// realPlane is the API server of TestRotation.
type realPlane struct {
	r       rotation.Client
	objects kubernetes.Interface
	config  *rest.Config
	bundle  secrets.Value
	// restart returns when the API server is ready again.
	restart func(func(*guest.ControlPlane))
}

// extensionsTrust reports whether extension API servers are told to accept an authority.
func (p realPlane) extensionsTrust(t *testing.T, authority []byte) bool {
	t.Helper()
	m := kubetest.Must(p.objects.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(t.Context(), "extension-apiserver-authentication", metav1.GetOptions{}))(t)
	return strings.Contains(m.Data["client-ca-file"]+m.Data["requestheader-client-ca-file"], string(authority))
}

// An API server leaves an authority that it has dropped in the list for extension API servers.
func (p realPlane) replacesExtensionTrust(t *testing.T) {
	current := kubetest.Must(talos.Authority(p.bundle, cluster.KubernetesCA))(t)
	former := kubetest.Must(talos.Authority(p.renewed(t, cluster.KubernetesCA), cluster.KubernetesCA))(t)
	p.restart(func(spec *guest.ControlPlane) { spec.AcceptedCAs = slices.Concat(current, former) })
	p.awaitExtensionTrust(t, former)
	p.restart(func(spec *guest.ControlPlane) { spec.AcceptedCAs = current })
	if err := p.r.ReplaceExtensionTrust(t.Context(), former, current); !fault.Is(err, fault.NotYet) {
		t.Fatalf("the former authority was gone without a deletion: %v", err)
	}
	kubetest.Eventually(t, "the list is new", func() error { return p.r.ReplaceExtensionTrust(t.Context(), former, current) }, fault.NotYet)
	if err := p.r.ReplaceExtensionTrust(t.Context(), former, current); err != nil {
		t.Errorf("once more: %v", err)
	}
	if p.extensionsTrust(t, former) || !p.extensionsTrust(t, current) {
		t.Error("extension API servers do not trust the current authority alone")
	}
}

func (p realPlane) renewed(t *testing.T, name cluster.SecretName) secrets.Value {
	t.Helper()
	return kubetest.Must(rekey.RenewSecret(p.bundle, "v1.14", name, time.Now()))(t)
}

func (p realPlane) accepts(t *testing.T, bundle secrets.Value, name cluster.SecretName) bool {
	t.Helper()
	return kubetest.Must(p.r.Accepts(t.Context(), name, kubetest.Must(talos.Credential(bundle, name, time.Now()))(t)))(t)
}

// An API server that changes from one authority to another without accepting both, as with contract v1.13, refuses the former at once. Extension
// API servers accept both, and so all API servers, until the former is revoked.
func (p realPlane) replacesAggregator(t *testing.T) {
	const name = cluster.AggregatorCA
	renewed := p.renewed(t, name)
	if !p.accepts(t, p.bundle, name) || p.accepts(t, renewed, name) {
		t.Fatal("before, it does not accept the old authority alone")
	}
	var keys machinery.Bundle
	if err := yaml.Unmarshal(renewed.Reveal(), &keys); err != nil {
		t.Fatal(err)
	}
	former, current := kubetest.Must(talos.Authority(p.bundle, name))(t), kubetest.Must(talos.Authority(renewed, name))(t)
	p.restart(func(spec *guest.ControlPlane) {
		spec.AggregatorCACert, spec.AggregatorCAKey = current, keys.Certs.K8sAggregator.Key
	})
	if p.accepts(t, p.bundle, name) || !p.accepts(t, renewed, name) {
		t.Error("afterwards, it does not accept the new authority alone")
	}
	p.awaitExtensionTrust(t, current)
	if !p.extensionsTrust(t, former) {
		t.Error("extension API servers refuse the API servers that have not changed yet")
	}
	kubetest.Eventually(t, "the list is new", func() error { return p.r.ReplaceExtensionTrust(t.Context(), former, current) }, fault.NotYet)
	if p.extensionsTrust(t, former) {
		t.Error("extension API servers trust the former authority")
	}
}

func (p realPlane) awaitExtensionTrust(t *testing.T, authority []byte) {
	t.Helper()
	kubetest.Eventually(t, "the authority is trusted", func() error {
		if !p.extensionsTrust(t, authority) {
			return fault.New(fault.NotYet, "read the list", "it lacks the authority")
		}
		return nil
	}, fault.NotYet)
}

// A control plane with a new token adds it. The old one is accepted until its Secret is deleted, and others are only named.
func (p realPlane) replacesBootstrapToken(t *testing.T) {
	const name = cluster.BootstrapToken
	renewed := p.renewed(t, name)
	former, current := kubetest.Must(talos.Credential(p.bundle, name, time.Now()))(t), kubetest.Must(talos.Credential(renewed, name, time.Now()))(t)
	await := func(bundle secrets.Value, accepted bool) {
		t.Helper()
		kubetest.Eventually(t, "the answer to a token", func() error {
			if p.accepts(t, bundle, name) != accepted {
				return fault.New(fault.NotYet, "try a token", "accepted is not %t", accepted)
			}
			return nil
		}, fault.NotYet)
	}
	await(renewed, false)
	other := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "bootstrap-token-others"}, Type: corev1.SecretTypeBootstrapToken}
	kubetest.Must(p.objects.CoreV1().Secrets(metav1.NamespaceSystem).Create(t.Context(), other, metav1.CreateOptions{}))(t)
	await(p.bundle, true)
	p.restart(func(spec *guest.ControlPlane) { spec.BootstrapToken = string(current.Reveal()) })
	await(renewed, true)
	for range 2 {
		if others, err := p.r.DeleteBootstrapToken(t.Context(), former, current); err != nil || !slices.Equal(others, []string{other.Name}) {
			t.Errorf("others are %v, %v", others, err)
		}
	}
	await(p.bundle, false)
	await(renewed, true)
}

// What a snapshot has brought back is removed, and the API server writes its own authorities again.
func (p realPlane) revokesAgain(t *testing.T) {
	maps, all := p.objects.CoreV1().ConfigMaps(metav1.NamespaceSystem), p.objects.CoreV1().Secrets(metav1.NamespaceSystem)
	current := kubetest.Must(talos.Authority(p.bundle, cluster.KubernetesCA))(t)
	former := kubetest.Must(talos.Authority(p.renewed(t, cluster.KubernetesCA), cluster.KubernetesCA))(t)
	trust := kubetest.Must(json.Marshal(map[string]any{"data": map[string]string{"client-ca-file": string(current) + string(former)}}))(t)
	kubetest.Must(maps.Patch(t.Context(), cluster.ExtensionTrust, types.MergePatchType, trust, metav1.PatchOptions{}))(t)
	token := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "bootstrap-token-former"}, Type: corev1.SecretTypeBootstrapToken}
	kubetest.Must(all.Create(t.Context(), token, metav1.CreateOptions{}))(t)
	for range 2 {
		if err := p.r.Revoke(t.Context(), cluster.Revoked{Tokens: []string{"absent", "former"}, Authorities: true}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := all.Get(t.Context(), token.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the Secret of the former token: %v", err)
	}
	kubetest.Eventually(t, "the list is new", func() error {
		_, err := maps.Get(t.Context(), cluster.ExtensionTrust, metav1.GetOptions{})
		return fault.Wrap(fault.NotYet, "read the list", err)
	}, fault.NotYet)
	if p.extensionsTrust(t, former) || !p.extensionsTrust(t, current) {
		t.Error("extension API servers do not trust the current authority alone")
	}
}

// compacting returns a client whose lists have pages of five, and cannot be continued once a Secret was patched: the API server answers so when
// the writes last until etcd is compacted.
func (p realPlane) compacting(t *testing.T, compacted *atomic.Bool) rotation.Client {
	t.Helper()
	target := kubetest.Must(url.Parse(p.config.Host))(t)
	forward := &httputil.ReverseProxy{Transport: kubetest.Must(rest.TransportFor(p.config))(t), Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		switch {
		case r.Method == http.MethodPatch:
			compacted.Store(true)
		case query.Has("continue") && compacted.Load():
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Expired","code":410}`)
			return
		default:
			query.Set("limit", "5")
			r.URL.RawQuery = query.Encode()
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	kubeconfig := fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": %q}}], "contexts": [{"name": "c", "context": {"cluster": "c"}}]}`, server.URL)
	return kubetest.Must(rotation.New(kubetest.Must(kube.New(secrets.NewValue(kubeconfig), kube.Options{Timeout: kubetest.Patience}))(t)))(t)
}

func (p realPlane) rewritesManySecrets(t *testing.T) {
	ctx, all := t.Context(), p.objects.CoreV1().Secrets(metav1.NamespaceDefault)
	for i := range 12 {
		kubetest.Must(all.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("many-", i)}}, metav1.CreateOptions{}))(t)
	}
	list := kubetest.Must(p.objects.CoreV1().Secrets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{}))(t)
	p.restart(encryptWith("c-newer", "b-new"))
	var compacted atomic.Bool
	r := p.compacting(t, &compacted)
	if written, err := r.RewriteSecrets(ctx, func(string) {}); err != nil || written != len(list.Items) {
		t.Errorf("%d of %d were written: %v", written, len(list.Items), err)
	}
	if _, err := r.RewriteSecrets(ctx, func(string) {}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a list that has expired is not repeated: %v", err)
	}
}
