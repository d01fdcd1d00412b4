package talos_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// A node whose firewall refuses the caller gets other administrators through a control plane, and then answers itself.
func TestRelay(t *testing.T) {
	const version = "v1.13.5"
	b, lab := bundle(t, "v1.13"), nodetest.New(t)
	open := lab.Server("demo-cp-1", render(t, b, version, "demo-cp-1").Reveal(), image(version))
	closed := lab.Server("demo-cp-2", render(t, b, version, "demo-cp-2", func(r *machineconfig.RenderRequest) {
		r.Spec.Network.AdminCIDRs = []string{"203.0.113.7/32"}
	}).Reveal(), image(version))
	lab.Boot(open)
	lab.Boot(closed)
	node, relay := closed.Private[0].String(), live.Relay{Address: open.Loopback.String(), Planes: []string{open.Private[0].String()}}
	await(t, "the node behind the relay", func(ctx context.Context) (bool, string, error) {
		f, err := machineAPI.Facts(live.WithRelay(ctx, relay), b, node)
		return f.Hostname == closed.Name, f.Hostname, err
	})

	other := live.Relay{Address: relay.Address, Planes: []string{node}}
	if _, err := machineAPI.Facts(live.WithRelay(t.Context(), other), b, node); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("a relay with the certificate of another node: %v", err)
	}
	if _, err := machineAPI.Facts(live.WithRelay(t.Context(), relay), bundle(t, "v1.13"), node); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("a relay of another cluster: %v", err)
	}

	relayed := live.WithRelay(t.Context(), relay)
	config, err := machineAPI.Config(relayed, b, node)
	if err == nil {
		network := cluster.Network{CIDR: "10.11.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}}
		config, err = machineconfig.ReplaceAdmins(config, cluster.Spec{Network: network}, nil)
	}
	if err == nil {
		err = machineAPI.Apply(relayed, b, node, config, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	await(t, "the node itself", func(ctx context.Context) (bool, string, error) {
		f, err := machineAPI.Facts(ctx, b, closed.Loopback.String())
		return f.Hostname == closed.Name, f.Hostname, err
	})
}
