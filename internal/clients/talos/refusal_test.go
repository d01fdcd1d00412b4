package talos_test

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// A node that refuses our certificate says so each time. It must not look like one that does not answer: a rotation of secrets proves by it that
// nodes have dropped the old authority.
func TestRefusedCertificate(t *testing.T) {
	const version = "v1.14.1"
	old := bundle(t, "v1.14")
	next, err := rekey.RenewSecret(old, "v1.14", cluster.TalosCA, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := rekey.ClientBundle(rekey.Versions{Old: old, New: next}, cluster.TalosCA, rotationplan.NewSecret,
		[]rotationplan.SecretVersion{rotationplan.OldSecret})
	if err != nil {
		t.Fatal(err)
	}
	lab := nodetest.New(t)
	server := lab.Server("demo-cp-1", render(t, old, version, "demo-cp-1").Reveal(), image(version))
	lab.Boot(server)
	address := server.Loopback.String()
	await(t, "machine API", func(ctx context.Context) (bool, string, error) {
		s, err := machineAPI.Probe(ctx, old, address)
		return s.Version == version, s.Stage, err
	})
	for range 50 {
		if _, err := machineAPI.Probe(t.Context(), stranger, address); !fault.Is(err, fault.Unauthorized) {
			t.Fatalf("want that it refuses the certificate: %v", err)
		}
	}
}
