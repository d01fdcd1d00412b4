package talosnode_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// The API server restarts with the issuers and audiences of a new config.
func TestIssuersOfTokens(t *testing.T) {
	const (
		a, b     = "https://a.example", "https://b.example"
		args     = "extraArgs: {service-account-issuer: ['" + a + "', '" + b + "'], api-audiences: x}"
		document = "apiVersion: v1alpha1\nkind: "
	)

	for name, test := range map[string]struct {
		version, patch     string
		issuers, audiences []string // nil means the endpoint
	}{
		"a string":    {"v1.13.5", "cluster: {apiServer: {extraArgs: {service-account-issuer: '" + a + "'}}}", []string{a}, nil},
		"a list":      {"v1.13.5", "cluster: {apiServer: {" + args + "}}", []string{a, b}, []string{"x"}},
		"in document": {"v1.14.1", document + "KubeAPIServerConfig\n" + args, []string{a, b}, []string{"x"}},
		"of accounts": {
			"v1.14.1", document + "KubeServiceAccountConfig\nissuer: {issuerURL: '" + a + "'}\naccepted: {issuers: ['" + b + "']}", []string{a, b}, []string{a},
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := nodetest.New(t)
			p := nodetest.NewPKI(t, test.version[:5])
			s := l.Server("demo-cp-0", p.ControlPlane(), func(s *guest.Server) { s.Image.TalosVersion = test.version })
			n := l.Boot(s)
			c := p.Dial(s.Loopback)

			nodetest.Logged(t, n, "booting as controlplane")
			nodetest.Eventually(t, "bootstrap", func() error { return c.Bootstrap(t.Context(), &machine.BootstrapRequest{}) })
			nodetest.Logged(t, n, "machine is running and ready")

			first, _ := l.Kube.Control("demo-cp-0")
			if !slices.Equal(first.Issuers, []string{first.Endpoint}) {
				t.Errorf("the first issuers are %v", first.Issuers)
			}

			if test.audiences == nil {
				test.audiences = []string{first.Endpoint}
			}

			apply(t, c, p.ControlPlane(test.patch))
			nodetest.Eventually(t, "restart", func() error {
				r := l.Kube.Restarts()
				if len(r) != 1 {
					return fmt.Errorf("%d restarts", len(r))
				}

				if !slices.Equal(r[0].Issuers, test.issuers) || !slices.Equal(r[0].Audiences, test.audiences) {
					t.Errorf("issuers %v, audiences %v", r[0].Issuers, r[0].Audiences)
				}

				return nil
			})
		})
	}
}
