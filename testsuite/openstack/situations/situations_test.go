//go:build systems

// Package situations_test asserts on the real OpenStack the situations that the simulator has to pass, too.
package situations_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	simulator "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
	"github.com/ichor-project/ichor/testsuite/devcloud/openstack/situations"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

func TestSituations(t *testing.T) {
	c := openstack.ForTest(t)
	files := httptest.NewServer(http.HandlerFunc(situations.Files))
	defer files.Close()
	forward, err := c.Forward(files.Listener.Addr().String())
	must(t, err)
	defer func() { must(t, forward.Close()) }()

	for _, s := range situations.All {
		t.Run(s.Name, func(t *testing.T) {
			ctx, p := t.Context(), c.ProjectForTest(t, openstack.ProjectOptions{})
			untilCalled := func(end func() error, err error) func() {
				must(t, err)
				t.Cleanup(func() { must(t, end()) })
				return func() { must(t, end()) }
			}
			s.Run(t, situations.Cloud{
				Handler: c.Handler(""), CredentialID: p.CredentialID, CredentialSecret: p.CredentialSecret, FilesURL: files.URL,
				DeleteCredential: func() {
					must(t, p.Client().Do(ctx, http.MethodDelete, "/identity/v3/users/"+p.UserID+"/application_credentials/"+p.CredentialID, nil, nil))
				},
				SetQuota: func(name string, limit int) {
					limits := map[string]int{name: limit}
					must(t, p.SetQuotas(ctx, map[string]openstack.Quotas{"instances": {Compute: limits}, "gigabytes": {Volume: limits}}[name]))
				},
				Pause:     func(s simulator.Service) func() { return untilCalled(c.Pause(ctx, string(s))) },
				BreakCell: func() func() { return untilCalled(c.BreakCell(ctx)) },
			})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
