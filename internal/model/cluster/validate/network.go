package validate

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// A range with a shorter prefix than these counts as the whole internet: no organisation has more than an
// IPv4 /8 or an IPv6 /16.
const (
	minPrefixBits4 = 8
	minPrefixBits6 = 16
)

// parseRange parses a range, or says why it is not usable.
func parseRange(s string) (netip.Prefix, string) {
	if s == "" {
		return netip.Prefix{}, "is required, for example 10.200.0.0/24"
	}
	p, err := netip.ParsePrefix(s)
	if err != nil {
		if a, aerr := netip.ParseAddr(s); aerr == nil {
			return netip.Prefix{}, "needs a prefix length; a single address is " + netip.PrefixFrom(a, a.BitLen()).String()
		}
		return netip.Prefix{}, "is not a range in CIDR notation"
	}
	if p.Addr().Is4In6() {
		return netip.Prefix{}, "is an IPv4 range in IPv6 notation; write it as IPv4"
	}
	if m := p.Masked(); m != p {
		return netip.Prefix{}, "has host bits set; did you mean " + m.String() + "?"
	}
	return p, ""
}

// OpenToInternet reports whether a range has all addresses of the internet, or a large part of them.
func OpenToInternet(p netip.Prefix) bool {
	if p.Addr().Is4() {
		return p.Bits() < minPrefixBits4
	}
	return p.Bits() < minPrefixBits6
}

// machineAddresses returns how many addresses a subnet has for machines: all but those of the network,
// the broadcast and the gateway.
func machineAddresses(p netip.Prefix) int {
	bits := min(p.Addr().BitLen()-p.Bits(), 30)
	return max(1<<bits-3, 0)
}

// Limits of the ranges of Kubernetes.
const (
	// podsPerNodeBits is the size of the range that kube-controller-manager
	// hands to each node by default (/24).
	podsPerNodeBits = 24
	// maxServiceBits: kube-apiserver accepts at most 20 host bits.
	maxServiceBits = 20
	// maxPodSubnets: kube-controller-manager accepts at most 16 bits between
	// the pod range and a node's range.
	maxPodSubnets = 16
)

// checkNetwork accepts a loopback range for a pool, as the pool does for addresses. Its network exists already, and each machine must show an address in it.
func checkNetwork(n cluster.Network, machines int, pool bool, p *input.Problems) {
	var private netip.Prefix
	field := "spec.network.cidr"
	var why string
	switch {
	case n.Existing != nil && n.CIDR != "":
		p.Add("spec.network.cidr", "cannot be combined with existing; the range belongs in existing.cidr")
	case n.Existing != nil:
		field = "spec.network.existing.cidr"
		checkExistingNetwork(n.Existing, p)
		private, why = parseRange(n.Existing.CIDR)
	default:
		private, why = parseRange(n.CIDR)
	}
	switch first := private.Addr(); {
	case why != "":
		p.Add(field, "%s", why)
	case private.IsValid() && (!first.Is4() || first.IsLoopback() && !pool || first.IsMulticast() || first.IsLinkLocalUnicast()):
		p.Add(field, "must be an IPv4 range for a private network")
		private = netip.Prefix{}
	case private.IsValid() && machineAddresses(private) < machines+reservedAddresses:
		p.Add(field, "is too small: it has %d addresses, and the spec needs up to %d for %d machines", machineAddresses(private), machines+reservedAddresses,
			machines)
	}

	if a := n.PublicAddresses; a != "" && a != cluster.PublicAddressesFloating && a != cluster.PublicAddressesDirect {
		p.Add("spec.network.publicAddresses", "must be floating or direct")
	}
	checkNameServers(n, p)
	admins := checkAdmins(n, p)
	pods := checkPods(n, machines, p)
	services := checkServices(n, p)
	disjoint(p, "spec.network.podCIDR", pods, field, private)
	disjoint(p, "spec.network.serviceCIDR", services, field, private)
	disjoint(p, "spec.network.serviceCIDR", services, "spec.network.podCIDR", pods)
	for _, a := range admins {
		disjoint(p, a.field, a.prefix, "spec.network.podCIDR", pods)
		disjoint(p, a.field, a.prefix, "spec.network.serviceCIDR", services)
	}
}

func checkNameServers(n cluster.Network, p *input.Problems) {
	const list = "spec.network.nameServers"
	if n.Existing != nil && len(n.NameServers) > 0 {
		p.Add(list, "cannot be combined with existing, since Ichor does not change that subnet; set its DNS servers in the cloud, and remove this field")
		return
	}
	for i, s := range n.NameServers {
		switch a, err := netip.ParseAddr(s); {
		case err != nil || !a.Is4():
			p.Add(input.Indexed(list, i), "must be one IPv4 address without a port or a prefix length, for example 9.9.9.9")
		case a.IsLoopback() || a.IsUnspecified() || a.IsMulticast():
			p.Add(input.Indexed(list, i), "is %s, at which nodes cannot reach a DNS server; write the server's address in the network, for example 9.9.9.9", a)
		case slices.Index(n.NameServers, s) < i:
			p.Add(input.Indexed(list, i), "is listed twice, first as %s", input.Indexed(list, slices.Index(n.NameServers, s)))
		}
	}
}

// reservedAddresses is how many addresses of the private subnet are kept free: two for the load balancer,
// one for a machine that replaces another, and one for a surge machine of the control plane.
const reservedAddresses = 4

type fieldPrefix struct {
	field  string
	prefix netip.Prefix
}

// checkAdmins checks adminCIDRs and returns the valid ranges, without those open to the internet.
func checkAdmins(n cluster.Network, p *input.Problems) []fieldPrefix {
	if len(n.AdminCIDRs) == 0 {
		p.Add("spec.network.adminCIDRs",
			"is required: list the ranges that may reach the machine API and the Kubernetes API, the worker's own address among them")
	}
	var out []fieldPrefix
	seen := map[netip.Prefix]int{}
	for i, s := range n.AdminCIDRs {
		field := input.Indexed("spec.network.adminCIDRs", i)
		prefix, why := parseRange(s)
		if why != "" {
			p.Add(field, "%s", why)
			continue
		}
		first, twice := seen[prefix]
		switch {
		case twice:
			p.Add(field, "is listed twice, first as spec.network.adminCIDRs[%d]", first)
			continue
		case OpenToInternet(prefix) && !n.AllowWorld:
			p.Add(field, "opens the machine API and the Kubernetes API to the whole internet; narrow it, or set spec.network.allowWorld: true if you want that")
		case prefix.Addr().IsMulticast():
			p.Add(field, "is a multicast range, from which no connection can come")
		case !OpenToInternet(prefix):
			out = append(out, fieldPrefix{field, prefix})
		}
		seen[prefix] = i
	}
	return out
}

func checkPods(n cluster.Network, machines int, p *input.Problems) netip.Prefix {
	const field = "spec.network.podCIDR"
	pods, why := parseRange(cmp.Or(n.PodCIDR, cluster.DefaultPodCIDR))
	bits := podsPerNodeBits - pods.Bits()
	switch {
	case why != "":
		p.Add(field, "%s", why)
	case !pods.Addr().Is4():
		p.Add(field, "must be an IPv4 range")
	case machines > 0 && (bits < 0 || 1<<min(bits, 20) < machines):
		p.Add(field, "is too small: every node takes a /%d of it, and the spec allows %d machines", podsPerNodeBits, machines)
	case bits > maxPodSubnets:
		p.Add(field, "is too large: Kubernetes takes at most a /%d", podsPerNodeBits-maxPodSubnets)
	default:
		return pods
	}
	return netip.Prefix{}
}

func checkServices(n cluster.Network, p *input.Problems) netip.Prefix {
	const field = "spec.network.serviceCIDR"
	services, why := parseRange(cmp.Or(n.ServiceCIDR, cluster.DefaultServiceCIDR))
	switch {
	case why != "":
		p.Add(field, "%s", why)
	case !services.Addr().Is4():
		p.Add(field, "must be an IPv4 range")
	case 32-services.Bits() > maxServiceBits:
		p.Add(field, "is too large: Kubernetes takes at most a /%d", 32-maxServiceBits)
	case services.Bits() > 28:
		// The cluster's DNS service takes the tenth address.
		p.Add(field, "is too small: at least a /28 is needed")
	default:
		return services
	}
	return netip.Prefix{}
}

// disjoint adds a problem when two ranges overlap. Invalid ranges are ignored.
func disjoint(p *input.Problems, field string, a netip.Prefix, other string, b netip.Prefix) {
	if a.IsValid() && b.IsValid() && a.Overlaps(b) {
		p.Add(field, "%s overlaps with %s of %s", a, b, other)
	}
}

// Admins returns the problems of the ranges, or nil.
func Admins(a cluster.Admins) error {
	var p input.Problems
	checkAdmins(cluster.Network{AdminCIDRs: a.CIDRs, AllowWorld: a.AllowWorld}, &p)
	return p.Err()
}
