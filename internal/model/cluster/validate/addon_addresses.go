package validate

import (
	"net/netip"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Addresses checks those of an addon for load balancers: they are in the machines' network, and none is a machine's or the endpoint's.
func Addresses(field string, ranges []string, s cluster.Spec, pool cluster.Pool) (out input.Problems) {
	network, _ := netip.ParsePrefix(s.Network.PrivateCIDR()) // checkNetwork reports it
	taken := [][2]string{{s.Endpoint.VIP, "spec.endpoint.vip"}}
	for _, m := range pool.Spec.Machines {
		taken = append(taken, [2]string{m.Address, m.Name}, [2]string{m.StaticAddress, m.Name})
	}
	for i, text := range ranges {
		at := input.Indexed(field, i)
		from, to, _ := strings.Cut(strings.ReplaceAll(text, " ", ""), "-")
		first, errFirst := netip.ParseAddr(from)
		last, errLast := netip.ParseAddr(to)
		has := func(a netip.Addr) bool { return first.Compare(a) <= 0 && a.Compare(last) <= 0 }
		inside := network.Contains(first) && network.Contains(last)
		if p, err := netip.ParsePrefix(text); err == nil {
			has, inside = p.Contains, network.Contains(p.Addr()) && p.Bits() >= network.Bits()
		} else if errFirst != nil || errLast != nil || last.Less(first) {
			out.Add(at, "must be a range such as 192.168.1.240-192.168.1.250, or 192.168.1.240/32 for one address")
			continue
		}
		if network.IsValid() && !inside {
			out.Add(at, "is not within spec.network.cidr, in which the nodes answer for these addresses")
		}
		for _, t := range taken {
			if a, err := netip.ParseAddr(t[0]); err == nil && has(a) && !out.Has(at) {
				out.Add(at, "includes %s, the address of %s; choose unused ones", a, t[1])
			}
		}
	}
	return out
}
