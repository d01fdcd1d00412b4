package rekey

import (
	"reflect"
	"slices"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/testsuite/fixture/configtest"
)

// Each part of a PKI bundle is new after a rotation of everything, or is named as open. That holds for parts that Talos adds, too.
func TestBundleIsReplacedOrNamed(t *testing.T) {
	namedAs := map[string]string{
		"cluster.id": "discovery-secret", "cluster.secret": "discovery-secret", "trustdinfo.token": "machine-token",
		"secrets.bootstraptoken": "bootstrap-token", "secrets.secretboxencryptionsecret": "encryption-key",
		"certs.etcd": "etcd-ca", "certs.k8saggregator": "aggregator-ca", "certs.k8sserviceaccount": "service-account-key",
	}
	for _, v := range configtest.Versions {
		old := testBundle(t, v.Contract)
		last, replaced := old, rotatable(v.Contract)
		for _, name := range replaced {
			var err error
			if last, err = RenewSecret(last, v.Contract, name, configtest.Now); err != nil {
				t.Fatal(err)
			}
		}
		var before, after map[string]map[string]any
		if yaml.Unmarshal(old.Reveal(), &before) != nil || yaml.Unmarshal(last.Reveal(), &after) != nil || len(before) == 0 {
			t.Fatal("a bundle cannot be read")
		}
		for section, parts := range before {
			for part, value := range parts {
				named := slices.ContainsFunc(rotationplan.Exposures(replaced), func(e rotationplan.Exposure) bool {
					return e.Name == namedAs[section+"."+part]
				})
				if kept := reflect.DeepEqual(value, after[section][part]); kept != named {
					t.Errorf("%s: %s.%s is kept: %t, and named: %t", v.Contract, section, part, kept, named)
				}
			}
		}
	}
}
