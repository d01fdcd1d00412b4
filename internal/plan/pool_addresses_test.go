package plan

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

func TestNodesKeepTheirAddresses(t *testing.T) {
	const lease, fixed, other = "10.0.0.101", "10.0.0.11", "10.0.0.12"
	type entry struct {
		static           string
		network, patched bool
	}
	poolOf := func(e entry) (p cluster.Pool) {
		m := cluster.PoolMachine{Name: "a", Address: lease, StaticAddress: e.static}
		if e.network {
			p.Spec.Network = &cluster.PoolNetwork{Gateway: "10.0.0.1"}
			m.Network = p.Spec.Network
		}
		if e.patched {
			m.Patches = []cluster.Source{{Inline: "machine: {}"}}
		}
		p.Spec.Machines = []cluster.PoolMachine{m}
		return p
	}
	for name, c := range map[string]struct {
		was, want entry
		at        string
		refused   bool
	}{
		"the lease becomes fixed":      {entry{}, entry{lease, true, false}, lease, false},
		"and a lease again":            {entry{lease, true, false}, entry{}, lease, false},
		"a patch gives way":            {entry{fixed, false, true}, entry{fixed, true, false}, fixed, false},
		"a patch takes over":           {entry{fixed, true, false}, entry{fixed, false, true}, fixed, false},
		"patches have their trial":     {entry{fixed, false, true}, entry{other, false, true}, fixed, false},
		"from the lease to another":    {entry{}, entry{fixed, true, false}, lease, true},
		"an idle setting takes effect": {entry{fixed, false, false}, entry{fixed, true, false}, lease, true},
		"another address":              {entry{fixed, true, true}, entry{other, true, true}, fixed, true},
		"no address":                   {entry{fixed, true, false}, entry{"", true, false}, fixed, true},
		"no network":                   {entry{fixed, true, false}, entry{fixed, false, false}, fixed, true},
	} {
		for _, state := range []cluster.ClaimState{cluster.ClaimMember, cluster.ClaimDirty} {
			claim := cluster.Claim{Name: "a", State: state}
			claim.Use.Address, claim.Use.Private = c.at, c.at
			got := AddressRefusals(cluster.Ref{}, poolOf(c.was), poolOf(c.want), []cluster.Claim{claim})
			if (len(got) > 0) != (c.refused && state == cluster.ClaimMember) {
				t.Errorf("%s, %s: %v", name, state, got)
			}
		}
	}
}
