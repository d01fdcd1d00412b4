//go:build systems

package kube_test

import (
	"context"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// TestNewIssuer gives one of two control planes that share an API server another issuer. It issues by that, and accepts the tokens of the former.
func TestNewIssuer(t *testing.T) {
	const next = "https://issuer.example"
	w := newWorld(t, "")
	shared := func(spec *guest.ControlPlane) { spec.Exclusive = false }
	first, second := w.startPlane("cp-1", shared), w.startPlane("cp-2", shared)
	w.balance(first)
	issue := func(want string) (token string) {
		t.Helper()
		eventually(t, "a token", func(ctx context.Context) error {
			r, err := w.admin().CoreV1().ServiceAccounts("default").CreateToken(ctx, "default", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
			if err == nil {
				token = r.Status.Token
			}
			return err
		})
		var claims jwt.Claims
		parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
		if err != nil || parsed.UnsafeClaimsWithoutVerification(&claims) != nil || claims.Issuer != want {
			t.Fatalf("issued by %q, want %q; %v", claims.Issuer, want, err)
		}
		return token
	}
	former := issue(w.url())
	if err := first.Restart(w.planeSpec("cp-1", shared, func(spec *guest.ControlPlane) { spec.Issuers = []string{next, w.url()} })); err != nil {
		t.Fatal(err)
	}
	eventually(t, "both ready", isTrue("ready", func() bool { return first.Ready() && second.Ready() }))
	for _, token := range []string{former, issue(next)} {
		review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}}
		if r, err := w.admin().AuthenticationV1().TokenReviews().Create(t.Context(), review, metav1.CreateOptions{}); err != nil || !r.Status.Authenticated {
			t.Errorf("%+v, %v", r.Status, err)
		}
	}
}
