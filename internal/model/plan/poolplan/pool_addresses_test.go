package poolplan

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestNodesKeepTheirAddresses(t *testing.T) {
	const lease, fixed, other, storage = "10.0.0.101", "10.0.0.11", "10.0.0.12", "110.0.0.11"
	type entry struct {
		static  string
		network bool
		patched string // the address that a patch sets
	}
	poolOf := func(e entry) (p cluster.Pool) {
		m := cluster.PoolMachine{Name: "a", Address: lease, StaticAddress: e.static}
		if e.network {
			p.Spec.Network = &cluster.PoolNetwork{Gateway: "10.0.0.1"}
			m.Network = p.Spec.Network
		}
		if e.patched != "" {
			m.Patches = []cluster.Source{{Inline: "addresses: [" + e.patched + "/24]"}}
		}
		p.Spec.Machines = []cluster.PoolMachine{m}
		return p
	}
	for name, c := range map[string]struct {
		was, want entry
		at        string
		refused   bool
	}{
		"the lease becomes fixed":      {entry{}, entry{lease, true, ""}, lease, false},
		"and a lease again":            {entry{lease, true, ""}, entry{}, lease, false},
		"a patch gives way":            {entry{fixed, false, fixed}, entry{fixed, true, ""}, fixed, false},
		"a patch takes over":           {entry{fixed, true, ""}, entry{fixed, false, fixed}, fixed, false},
		"patches have their trial":     {entry{fixed, false, fixed}, entry{other, false, other}, fixed, false},
		"from the lease to another":    {entry{}, entry{fixed, true, ""}, lease, true},
		"an idle setting takes effect": {entry{fixed, false, ""}, entry{fixed, true, ""}, lease, true},
		"another address":              {entry{fixed, true, fixed}, entry{other, true, other}, fixed, true},
		"a network beside its patch":   {entry{fixed, false, fixed}, entry{fixed, true, fixed}, fixed, false},
		"a network and another patch":  {entry{fixed, false, storage}, entry{fixed, true, storage}, lease, true},
		"only another patch is left":   {entry{fixed, true, storage}, entry{fixed, false, storage}, fixed, true},
		"no address":                   {entry{fixed, true, ""}, entry{"", true, ""}, fixed, true},
		"no network":                   {entry{fixed, true, ""}, entry{fixed, false, ""}, fixed, true},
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
