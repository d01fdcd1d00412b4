package preset

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// nodeAddresses returns the ranges in which a node can have an address, as the items of a YAML list in brackets. Its public addresses and
// those in other networks are not known in advance, so these are all but the ranges of the host itself, of Services and of pods.
func nodeAddresses(n cluster.Network) string {
	var others []netip.Prefix
	for _, s := range []string{"0.0.0.0/8", "127.0.0.0/8", cmp.Or(n.ServiceCIDR, cluster.DefaultServiceCIDR), cmp.Or(n.PodCIDR, cluster.DefaultPodCIDR)} {
		if p, err := netip.ParsePrefix(strings.TrimSpace(s)); err == nil { // validation reports the others
			others = append(others, p)
		}
	}
	// Of IPv6, global and unique local addresses.
	ranges := append(without(netip.MustParsePrefix("0.0.0.0/0"), others), netip.MustParsePrefix("2000::/3"), netip.MustParsePrefix("fc00::/7"))
	items := make([]string, len(ranges))
	for i, p := range ranges {
		items[i] = strconv.Quote(p.String())
	}
	return strings.Join(items, ", ")
}

// without returns the parts of an IPv4 range that are in none of the others, in ascending order.
func without(p netip.Prefix, others []netip.Prefix) []netip.Prefix {
	switch {
	case !slices.ContainsFunc(others, p.Overlaps):
		return []netip.Prefix{p}
	case slices.ContainsFunc(others, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Overlaps(p) }):
		return nil
	}
	upper := p.Addr().As4()
	upper[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	return append(without(netip.PrefixFrom(p.Addr(), p.Bits()+1), others), without(netip.PrefixFrom(netip.AddrFrom4(upper), p.Bits()+1), others)...)
}
