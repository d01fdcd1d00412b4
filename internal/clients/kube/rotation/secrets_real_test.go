//go:build systems

package rotation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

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
