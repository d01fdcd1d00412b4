package poolplan

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// PresentFacts returns the record of a node with the zone of its entry, and with the link that is in the cluster's network now, as after a
// new mainboard. The recorded link stays while it has such an address, or no other physical link has. Hardware may be zero.
func PresentFacts(n cluster.NodeRecord, entry cluster.PoolMachine, h live.Hardware, subnet netip.Prefix) cluster.NodeRecord {
	n.Zone = cmp.Or(entry.Zone, n.Zone)
	recorded := live.Hardware{Links: slices.DeleteFunc(slices.Clone(h.Links), func(l live.Link) bool { return l.MAC != n.LinkMAC })}
	_, _, stays := recorded.LinkIn(subnet)
	if link, _, _ := h.LinkIn(subnet); !stays && n.LinkMAC != "" && link.MAC != "" {
		n.Link, n.LinkMAC = link.Name, link.MAC
	}
	return n
}
