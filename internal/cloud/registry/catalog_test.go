package registry

import (
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TestCatalogCloudsOpen checks that every cloud of the catalog can be opened, and that its provider
// adopts machines if the catalog says so.
func TestCatalogCloudsOpen(t *testing.T) {
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	for name, value := range map[string]string{
		"OS_CLOUD": "", "OS_AUTH_URL": "https://keystone.invalid", "OS_AUTH_TYPE": "",
		"OS_APPLICATION_CREDENTIAL_ID": "a", "OS_APPLICATION_CREDENTIAL_SECRET": "b",
	} {
		t.Setenv(name, value)
	}
	accounts := New(Options{Secrets: values{"env:TOKEN": "a-token"}})
	names := []string{}
	for _, k := range catalog.Clouds() {
		names = append(names, k.Name)
		account := cluster.Cloud{Provider: k.Name, Zone: k.Zone, Credentials: "env:TOKEN"}
		if k.Chain {
			account.Credentials = "chain:"
		}
		p, _, err := accounts.Open(t.Context(), account)
		if err != nil {
			t.Errorf("%s: %v", k.Name, err)
			continue
		}
		if _, adopts := p.(cloud.Adopter); adopts != k.Adopts {
			t.Errorf("%s: the provider adopts machines: %t, the catalog says %t", k.Name, adopts, k.Adopts)
		}
		if _, writes := p.(cloud.ControllerConfigurer); writes != (len(k.Defaults.Controller.Files) > 0) {
			t.Errorf("%s: the provider writes files for controllers: %t, the catalog has %v", k.Name, writes, k.Defaults.Controller.Files)
		}
	}
	if diff := cmp.Diff(names, slices.Sorted(maps.Keys(Clouds()))); diff != "" {
		t.Errorf("clouds (-catalog, sorted +registry):\n%s", diff)
	}
}
