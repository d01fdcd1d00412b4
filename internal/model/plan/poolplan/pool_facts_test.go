package poolplan

import (
	"net/netip"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestPresentFactsFollowTheLinkInTheNetwork(t *testing.T) {
	subnet := netip.MustParsePrefix("10.0.0.0/24")
	link := func(mac string, addresses ...netip.Prefix) live.Link {
		return live.Link{Name: "of-" + mac, MAC: mac, Addresses: addresses}
	}
	inside, outside := netip.MustParsePrefix("10.0.0.5/24"), netip.MustParsePrefix("10.9.0.5/24")
	for name, c := range map[string]struct {
		links    []live.Link
		had, has string
	}{
		"not read":                 {nil, "a", "a"},
		"a second link":            {[]live.Link{link("b", inside), link("a", inside)}, "a", "a"},
		"a new mainboard":          {[]live.Link{link("c", outside), link("b", inside)}, "a", "b"},
		"a card beside a dead one": {[]live.Link{link("a"), link("b", inside)}, "a", "b"},
		"below a VLAN":             {[]live.Link{link("a"), link("", inside)}, "a", "a"},
		"taken with a bond":        {[]live.Link{link("b", inside)}, "", ""},
	} {
		was := cluster.NodeRecord{Zone: "r1", Link: "of-" + c.had, LinkMAC: c.had}
		got := PresentFacts(was, cluster.PoolMachine{}, live.Hardware{Links: c.links}, subnet)
		if want := (cluster.NodeRecord{Zone: "r1", Link: "of-" + c.has, LinkMAC: c.has}); got != want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
