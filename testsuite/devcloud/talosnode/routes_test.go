package talosnode_test

import (
	"net/netip"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

func TestWhatCutsANodeOff(t *testing.T) {
	t.Parallel()

	const (
		main = "version: v1alpha1\nmachine: {type: worker}\n"
		kind = main + "---\napiVersion: v1alpha1\nkind: "
		link = "version: v1alpha1\nmachine: {network: {interfaces: [{interface: eth0, "
	)

	for config, want := range map[string][2]bool{ // from a distant peer, and from a neighbour
		main: {},
		kind + "BlackholeRouteConfig\nname: 0.0.0.0/1":                             {true, false},
		kind + "BlackholeRouteConfig\nname: 10.0.0.9/32":                           {false, true},
		kind + "RoutingRuleConfig\nname: '1000'\ndst: 0.0.0.0/1\naction: prohibit": {true, true},
		kind + "LinkConfig\nname: eth0\nup: false":                                 {true, true},
		kind + "LinkConfig\nname: eth0\naddresses: [{address: 192.0.2.5/24}]":      {true, true},
		link + "addresses: [192.0.2.5/24]}]}}":                                     {true, true},
		link + "addresses: [192.0.2.5/24], dhcp: true}]}}":                         {},
		link + "addresses: [10.0.0.5/24]}]}}":                                      {},
	} {
		cfg, err := configloader.NewFromBytes([]byte(config))
		if err != nil {
			t.Fatal(err)
		}

		for i, peer := range []string{"127.0.0.1", "10.0.0.9"} {
			if got := talosnode.CutsOff(cfg, []netip.Addr{netip.MustParseAddr("10.0.0.5")}, netip.MustParseAddr(peer)); got != want[i] {
				t.Errorf("cut off from %s: %t, with:\n%s", peer, got, config)
			}
		}
	}
}
