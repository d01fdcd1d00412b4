//go:build systems

package console

import (
	"encoding/json"
	"fmt"
	"os"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// serviceAccount does what a pod does with a projected token of the cluster's own API server.
func (w *world) serviceAccount() {
	ctx, api := w.T.Context(), w.Kube(shop)
	accounts := api.CoreV1().ServiceAccounts("default")
	token := func(account, audience string) string {
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: []string{audience}}}
		answer, err := accounts.CreateToken(ctx, account, request, metav1.CreateOptions{})
		w.must(err)
		return answer.Status.Token
	}
	for _, name := range []string{"deploy", "other"} {
		_, err := accounts.Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
		w.must(err)
	}
	raw := func(path string) []byte {
		body, err := api.Discovery().RESTClient().Get().AbsPath(path).DoRaw(ctx)
		w.must(err)
		return body
	}
	var offers struct{ Issuer string }
	w.must(json.Unmarshal(raw("/.well-known/openid-configuration"), &offers))
	w.grant(allGrants + "  - {pipelines: [deploy], role: operator, labels: {team: shop}}\n" + fmt.Sprintf(
		"pipelines:\n  - {name: deploy, issuer: %q, audience: %q, claims: {sub: 'system:serviceaccount:default:deploy'}, keys: %q}\n",
		offers.Issuer, w.url, raw("/openid/v1/jwks")))

	file, home := w.File(token("deploy", w.url)), w.home
	w.home, w.variables = w.T.TempDir(), []string{"ICHOR_SERVER=" + w.url, "ICHOR_TOKEN_FILE=" + file}
	defer func() { w.home, w.variables = home, nil }()
	w.Until("the server has read the access file", func() bool { return proc.Run(w.command("ichor", "status", shop)) == nil })
	w.types(true, nil, "ichor", "pause", shop, "--reason", "a deployment")
	w.Ichor(e2e.OK, []string{"pipeline:deploy", "a deployment"}, "status", shop)
	w.types(true, nil, "ichor", "resume", shop)
	w.types(true, nil, "ichor", "kubeconfig", shop, "--write", "kubeconfig")
	w.types(true, []string{"ichor:user:pipeline:deploy", "ichor:viewers"}, kubectl, "auth", "whoami")
	w.Ichor(e2e.OK, []string{"pause", "resume", "kubeconfig"}, "audit", "--user", "pipeline:deploy")

	for _, refused := range []string{token("deploy", "https://vault.invalid"), token("other", w.url)} {
		w.must(os.WriteFile(file, []byte(refused), 0o600))
		w.types(false, []string{"no pipeline in the access file accepts"}, "ichor", "pause", shop)
		w.types(false, []string{"getting credentials"}, kubectl, "get", "nodes")
	}
	w.grant(allGrants)
}
