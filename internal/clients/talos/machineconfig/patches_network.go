package machineconfig

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/program"
)

// ranges holds the ranges of pods and services against the rules of the spec, and finds addresses outside the private network.
func (n *inspection) ranges() {
	if k := n.cfg.K8sNetworkConfig(); k != nil {
		pods, services := MainRange(k.PodCIDRs()), MainRange(k.ServiceCIDRs())
		own := validate.Ranges(n.req.Spec, n.net.pods.String(), n.net.services.String())
		found := own.With(validate.Ranges(n.req.Spec, pods.String(), services.String()))[len(own):]
		for _, p := range found {
			n.problemIfNew("replaces the ranges of spec.network, so the same rules apply: %s: %s", p.Field, p.Reason)
		}
		if len(found) == 0 && pods != n.net.pods {
			n.roomForNodes(pods, k.NodeCIDRMaskSizeIPv4())
			n.warn("gives pods a different range than spec.network.podCIDR, which is the range that the node firewall allows")
		}
	}
	if n.isPlain() { // it has no firewall
		return
	}
	subnets := n.cfg.Cluster().Etcd().AdvertisedSubnets()
	if node := n.cfg.K8sNodeConfig(); node != nil {
		subnets = slices.Concat(subnets, node.NodeIP().ValidSubnets())
	}
	for _, text := range subnets {
		p, err := netip.ParsePrefix(text)
		if err == nil && p.Addr().Is4() && (p.Bits() < n.net.subnet.Bits() || !p.Overlaps(n.net.subnet)) {
			n.warn("lets the kubelet or etcd choose an address in %s, but the node firewall allows only the private network", p)
		}
	}
}

// roomForNodes finds a range of pods that has no part for each machine. The reason does not name their number, so that a cluster
// that has the range, and cannot change it, can still change its groups.
func (n *inspection) roomForNodes(pods netip.Prefix, mask int) {
	manager := n.cfg.K8sControllerManagerConfig()
	if !n.onControlPlane() || manager == nil {
		return
	}
	flags := lastValues(program.AsRead(manager.ExtraArgs()))
	if own, err := strconv.Atoi(cmp.Or(flags["node-cidr-mask-size-ipv4"], flags["node-cidr-mask-size"])); err == nil {
		mask = own
	}
	if bits := mask - pods.Bits(); flags["allocate-node-cidrs"] != "false" && (bits < 0 || 1<<min(bits, 20) < n.req.Spec.MaxMachines()) {
		n.problemIfNew("gives pods the range %s, which is too small for the machines that the spec allows: every node takes a /%d of it", pods, mask)
	}
}

// MainRange is the first range of IPv4, or else the first one.
func MainRange(all []netip.Prefix) netip.Prefix {
	if len(all) == 0 {
		return netip.Prefix{}
	}
	return all[max(0, slices.IndexFunc(all, func(p netip.Prefix) bool { return p.Addr().Is4() }))]
}

// ports finds a firewall that is open to the internet without consent, or closed to those who need it.
func (n *inspection) ports() {
	type port struct {
		number  uint16
		what    string
		who     string
		sources []netip.Prefix
		public  bool // adminCIDRs are for it
	}
	inside := []netip.Prefix{n.net.subnet}
	const nodes = "the private network"
	all := []port{
		{constants.ApidPort, "the machine API", "spec.network.adminCIDRs", n.net.admins, true},
		{constants.KubeletPort, "the kubelet", nodes, inside, false},
	}
	if n.onControlPlane() {
		all = append(all, port{constants.DefaultControlPlanePort, "the Kubernetes API", nodes, inside, true},
			port{constants.TrustdPort, "trustd", nodes, inside, false}, port{constants.EtcdPeerPort, "etcd", nodes, inside, false})
		if api := n.cfg.K8sAPIServerConfig(); api != nil && (api.APIPort() != constants.DefaultControlPlanePort || otherPort(api.ExtraArgs())) {
			n.problemIfNew("moves the Kubernetes API from port 6443, to which the endpoint leads; remove that setting")
		}
	}
	for _, p := range all {
		open := n.openTo(p.number)
		if p.public && !n.req.Spec.Network.AllowWorld && slices.ContainsFunc(open, validate.OpenToInternet) {
			n.problemIfNew("opens %s (port %d) to the whole internet; narrow it, or set spec.network.allowWorld: true if you want that", p.what, p.number)
		}
		if len(p.sources) > 0 && !slices.ContainsFunc(open, func(o netip.Prefix) bool { return slices.ContainsFunc(p.sources, o.Overlaps) }) {
			n.problemIfNew("closes %s (port %d) to %s; leave the firewall rules whose names begin with ichor- as they are, and add rules of your own",
				p.what, p.number, p.who)
		}
	}
}

func otherPort(args map[string][]string) bool {
	return cmp.Or(lastValues(program.AsRead(args))["secure-port"], "6443") != "6443"
}

// openTo returns the sources that the firewall lets reach a port of TCP. The default action only counts for ports without a rule.
func (n *inspection) openTo(port uint16) []netip.Prefix {
	var out []netip.Prefix
	ruled := false
	for _, r := range n.cfg.NetworkRules().Rules() {
		if r.Protocol() == nethelpers.ProtocolTCP && slices.ContainsFunc(r.PortRanges(), func(p [2]uint16) bool { return p[0] <= port && port <= p[1] }) {
			out, ruled = append(out, r.Subnets()...), true
		}
	}
	if !ruled && n.cfg.NetworkRules().DefaultAction() == nethelpers.DefaultActionAccept {
		return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}
	return out
}
