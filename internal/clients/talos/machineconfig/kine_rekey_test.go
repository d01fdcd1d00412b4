package machineconfig_test

import (
	"testing"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/configtest"
)

func TestKineOutlastsChangesOfTheBase(t *testing.T) {
	machineconfig.KineOutlasts(t, func(t *testing.T, req machineconfig.RenderRequest, base secrets.Value) secrets.Value {
		for _, name := range cluster.SecretNames() {
			if rotationplan.NotRotatable(cluster.Pinned{Contract: req.Pinned.Contract, TalosVersion: "v1.14.1"}, name) != "" {
				continue
			}
			renewed, err := rekey.RenewSecret(req.Bundle, req.Pinned.Contract, name, configtest.Now)
			if err == nil {
				base, err = rekey.SetSecret(base, name, rekey.Versions{Old: req.Bundle, New: renewed}, rotationplan.SecretsOf(cluster.RotationDrop))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		return base
	})
}
