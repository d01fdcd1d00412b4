package machineconfig

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/blang/semver/v4"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// networkCheck holds the network of each machine of a pool against its entry, the other machines and the virtual IP address. A first
// config has no trial, so a mistake in it loses the machine. What only the machine's hardware or its network could tell is a warning.
type networkCheck struct {
	// owners has the name of the machine with each address: first by the entries, then by patches.
	owners map[netip.Addr]string
	found  validate.Review
	said   map[input.Problem]bool
}

func newNetworkCheck(sets []PatchSet) *networkCheck {
	k := &networkCheck{owners: map[netip.Addr]string{}, said: map[input.Problem]bool{}}
	if len(sets) == 0 {
		return k
	}
	for _, m := range sets[0].pool.Spec.Machines {
		for _, text := range []string{m.Address, m.StaticAddress} {
			if a, err := netip.ParseAddr(text); err == nil {
				k.owners[a] = m.Name
			}
		}
	}
	return k
}

func (k *networkCheck) say(to *input.Problems, field, format string, args ...any) {
	if p := (input.Problem{Field: field, Reason: fmt.Sprintf(format, args...)}); !k.said[p] {
		k.said[p], *to = true, append(*to, p)
	}
}

func (k *networkCheck) refuse(field, format string, args ...any) {
	k.say(&k.found.ProblemsIfNew, field, format, args...)
}

func (k *networkCheck) warn(field, format string, args ...any) {
	k.say(&k.found.Warnings, field, format, args...)
}

// patchedLinks are the settings of a config after one patch.
type patchedLinks struct {
	field string
	LinkSettings
}

// machineNetwork is the config of a kind of node, with one of the machines that get it.
type machineNetwork struct {
	*networkCheck
	LinkSettings
	cfg    coreconfig.Provider
	stages []patchedLinks
	subnet netip.Prefix
	vip    netip.Addr
	// needsVIP says that Ichor chooses the link of the virtual IP address.
	needsVIP bool
	// endpoint is spec.endpoint.address for control planes.
	endpoint string

	entry cluster.PoolMachine
	// address and moved are the entry's address and staticAddress.
	address, moved netip.Addr
}

// kind checks the machines that get the patches of a request. These are applied once for all of them.
func (k *networkCheck) kind(req RenderRequest, base coreconfig.Provider, talos semver.Version, machines []cluster.PoolMachine) {
	ranges, err := req.network()
	if len(machines) == 0 || err != nil {
		return
	}
	n := machineNetwork{networkCheck: k, LinkSettings: LinkSettingsOf(base), cfg: base, subnet: ranges.subnet}
	meter := new(decode.ExpansionLimiter)
	for _, p := range req.Patches {
		var problem *Problem
		if n.cfg, problem = applyPatch(n.cfg, p, talos, meter); problem != nil {
			return
		}
		n.LinkSettings = LinkSettingsOf(n.cfg)
		n.stages = append(n.stages, patchedLinks{p.Field, n.LinkSettings})
	}
	n.vip, _ = netip.ParseAddr(req.Spec.Endpoint.VIP) // there may be none
	if req.Role == cluster.RoleControlPlane {
		n.needsVIP, n.endpoint = n.vip.IsValid() && !HasVIP(n.cfg, n.vip), req.Spec.Endpoint.Address
	}
	for _, n.entry = range machines {
		n.address, _ = netip.ParseAddr(n.entry.Address)
		n.moved, _ = netip.ParseAddr(n.entry.StaticAddress) // there may be none
		n.check()
	}
}

func (n machineNetwork) check() {
	if !n.unique() {
		return
	}
	own, inPool := n.entry.FixedAddress()
	fixed := fixedAddress{own, n.subnet}
	switch {
	case inPool && !fixed.yieldsTo(n.LinkSettings):
		n.fixed(fixed)
		n.leavesEndpoint()
	case n.hasAddress():
		n.answers(inPool)
		n.linkOfVIP()
		if _, displaced := n.displacing(n.address); displaced && len(n.leases) == 0 && !n.has(n.address) {
			n.leavesEndpoint()
		}
	}
}

// leavesEndpoint finds a control plane that gives up the address which is the endpoint, as ichor init chooses it for a single machine.
func (n machineNetwork) leavesEndpoint() {
	if n.endpoint == n.entry.Address && n.moved.IsValid() && n.moved != n.address && n.subnet.Contains(n.address) {
		n.refuse("spec.endpoint.address", "is the address that %s has only in maintenance mode; write its staticAddress, %s", n.entry.Name, n.moved)
	}
}

// blame returns the patch since which the config is in some state.
func (n machineNetwork) blame(is func(LinkSettings) bool) string {
	field := n.entry.Field()
	for i := len(n.stages) - 1; i >= 0 && is(n.stages[i].LinkSettings); i-- {
		field = n.stages[i].field
	}
	return field
}

func (n machineNetwork) giverOf(a staticAddress) string {
	return n.blame(func(l LinkSettings) bool { return l.has(a.Addr()) })
}

// isOwn reports whether a field is a patch of the machine, and not of its group or cluster.
func (n machineNetwork) isOwn(field string) bool { return strings.HasPrefix(field, n.entry.Field()) }

// unique finds static addresses that something else has, and reports whether the machine can do without a change.
func (n machineNetwork) unique() bool {
	ok := true
	for _, a := range n.Static {
		listed := a.Addr() == n.address || a.Addr() == n.moved // the entries are checked among themselves, and against the VIP
		if listed && n.isOwn(n.giverOf(a)) || a.local || a.Addr().IsLinkLocalUnicast() {
			continue
		}
		owner := cmp.Or(n.owners[a.Addr()], n.entry.Name)
		if n.owners[a.Addr()] = owner; owner == n.entry.Name && a.Addr() != n.vip {
			continue
		}
		report, field := n.warn, n.giverOf(a) // another network may end at the machine
		if n.subnet.Contains(a.Addr()) {
			report, ok = n.refuse, false
		}
		switch {
		case a.Addr() == n.vip:
			report(field, "sets %s as a static address, but that is spec.endpoint.vip, which moves between the control planes; choose another address",
				a.Addr())
		case n.isOwn(field):
			report(field, "gives %s the address %s, which %s has, too; choose another address", n.entry.Name, a.Addr(), owner)
		default:
			report(field, "gives several machines the same address, %s; move it to the patches of one machine in the pool, or %s",
				a.Addr(), remedy.UseFixedAddresses())
		}
	}
	return ok
}

// hasAddress finds a config that leaves the machine without an address in the cluster's network.
func (n machineNetwork) hasAddress() bool {
	if _, ok := n.in(n.subnet); ok || len(n.leases) > 0 {
		return true
	}
	if !n.offAt(n.entry.MAC) {
		idle := func(l configuredLink) bool { return !l.used && !l.local }
		if link, ok := firstWith(n.unleased, idle); ok {
			n.warn(n.blame(func(l LinkSettings) bool { return slices.ContainsFunc(l.unleased, idle) }), "configures %s without an address, which turns "+
				"DHCP off on it; if that is the link in spec.network.cidr, add dhcp: true to it", link.describe())
		}
		return true
	}
	report := n.refuse
	if at := cmp.Or(n.moved, n.address); n.has(at) && !n.subnet.Contains(n.address) { // it may be for a cluster in another network
		report = n.warn
	}
	field := n.blame(func(l LinkSettings) bool { return l.offAt(n.entry.MAC) })
	if n.defaultDHCP {
		report(field, "configures the machine's link without DHCP, and no patch gives it an address in spec.network.cidr, %s; add dhcp: true to that interface",
			n.subnet)
	} else {
		report(field, "has a document for a link or for DHCP, which turns Talos' default DHCP off on all links, and no patch gives the machine an address "+
			"in spec.network.cidr, %s; %s, or %s", n.subnet, remedy.AddDHCP(), remedy.UseFixedAddresses())
	}
	return false
}

func (l configuredLink) describe() string {
	if l.selector != nil {
		return "a link with a deviceSelector"
	}
	return "the link " + l.name
}

// displacing returns the static address that takes the place of one from DHCP. IPv6 addresses need no DHCP.
func (n machineNetwork) displacing(a netip.Addr) (staticAddress, bool) {
	return firstWith(n.Static, func(s staticAddress) bool {
		return a.Is4() && !s.local && (s.Contains(a) || n.subnet.Contains(a) && n.subnet.Contains(s.Addr()) && n.offAt(n.entry.MAC))
	})
}

// answers finds a machine that will have neither of the addresses at which Ichor looks for it.
func (n machineNetwork) answers(inPool bool) {
	if n.has(cmp.Or(n.moved, n.address)) {
		return
	}
	other, displaced := n.displacing(n.moved)
	if !displaced {
		other, displaced = n.displacing(n.address)
	}
	switch inside, isStatic := n.in(n.subnet); {
	case displaced:
		report := n.refuse
		if len(n.leases) > 0 || n.has(n.address) { // it may keep its address
			report = n.warn
		}
		if n.moved.IsValid() || !slices.ContainsFunc(n.leases, func(l configuredLink) bool { return l.name == other.name }) {
			report(n.giverOf(other), "gives %s the address %s, but Ichor looks for it at %s; %s, or correct the patch",
				n.entry.Name, other.Addr(), cmp.Or(n.moved, n.address), remedy.SetInPool(n.entry.Name, "staticAddress", other.Addr().String()))
		}
	case inPool && len(n.leases) > 0:
		n.warn(n.blame(func(l LinkSettings) bool { return len(l.leases) > 0 }), "turns DHCP on for %s, so staticAddress and the pool's spec.network "+
			"are not applied; to use them, remove that setting", n.leases[0].describe())
	case isStatic && len(n.leases) == 0 && n.offAt(n.entry.MAC) && !n.moved.IsValid() && n.address.Is4():
		n.warn(n.giverOf(inside), "gives %s the address %s and no DHCP, so it answers at %s only through NAT; without NAT, %s",
			n.entry.Name, inside.Addr(), n.address, remedy.SetInPool(n.entry.Name, "staticAddress", inside.Addr().String()))
	case !isStatic && len(n.leases) == 0 && n.moved.IsValid() && n.moved != n.address:
		n.unusedAddress()
	}
}

func (n machineNetwork) unusedAddress() {
	field := n.entry.Field() + ".staticAddress"
	if n.moved.Is6() {
		n.warn(field, "has no effect, since no patch gives the machine that address, and the pool's spec.network is only for IPv4; "+
			"set it in a patch of this entry, or remove it")
		return
	}
	n.warn(field, "has no effect, since neither a patch nor the pool's spec.network gives the machine that address; %s", remedy.AddPoolNetwork())
}

// linkOfVIP finds a control plane on which poolNode.documents would choose a link outside the cluster's network.
func (n machineNetwork) linkOfVIP() {
	if !n.needsVIP || staticLink(n.cfg, n.subnet) != "" {
		return
	}
	// Ichor then takes the physical link that is in the network in maintenance mode, or else that of the entry.
	untagged := n.subnet.Contains(n.address)
	if a, ok := n.in(n.subnet); ok {
		if a.vlan || !untagged && a.mac() != "" && a.mac() != n.entry.MAC {
			n.misplacedVIP(n.giverOf(a), a.configuredLink)
		}
		return
	}
	physical := slices.ContainsFunc(n.leases, func(l configuredLink) bool { return !l.vlan && !l.master })
	link, ok := firstWith(n.leases, func(l configuredLink) bool { return l.vlan && !untagged })
	if !ok && !physical {
		link, ok = firstWith(n.leases, func(l configuredLink) bool { return l.master })
	}
	if !ok && !physical && n.offAt(n.entry.MAC) && len(n.leases) > 0 {
		link, ok = n.leases[0], true
	}
	if ok {
		n.misplacedVIP(n.blame(func(l LinkSettings) bool {
			return slices.ContainsFunc(l.leases, func(o configuredLink) bool { return o.name == link.name })
		}), link)
	}
}

func (n machineNetwork) misplacedVIP(field string, link configuredLink) {
	name := ""
	if link.selector != nil {
		name = ", where " + selectedLink + " is the name of the selected link, such as enp1s0"
	}
	n.refuse(field, "gives control planes an address on %s, but Ichor would put spec.endpoint.vip on the physical link that they use in maintenance mode; %s%s",
		link.name, remedy.AddVIP(n.vip.String(), link.name), name)
}

// fixed checks a machine that gets the network of its pool.
func (n machineNetwork) fixed(f fixedAddress) {
	field, link := n.entry.Field()+".staticAddress", f.prefix().Masked()
	gateway, _ := netip.ParseAddr(f.Gateway) // the pool has been validated
	switch {
	case !n.subnet.Contains(f.Address):
		report := n.warn // it may be for a cluster in another network
		if n.subnet.Contains(n.address) {
			report = n.refuse
		}
		report(field, "is not in spec.network.cidr, %s, so the machine cannot be a node of this cluster; choose an address in that range", n.subnet)
	case !link.Contains(gateway):
		n.refuse(cluster.PoolNetworkField+".gateway", "is not in %s, so machines with an address in that network cannot reach it; write their router's "+
			"address, or set prefixLength if their network is larger", link)
	case link.Bits() < 31 && (f.Address == link.Addr() || !link.Contains(f.Address.Next())):
		n.refuse(field, "is the network address or the broadcast address of %s; choose an unused one between them", link)
	case gateway == n.vip:
		n.refuse("spec.endpoint.vip", "is the gateway of the pool; choose an unused address, outside the range of DHCP")
	}
	switch patched := hasNameservers(n.cfg); {
	case patched && len(f.Nameservers) > 0:
		n.warn(cluster.PoolNetworkField+".nameservers", "has no effect on machines whose patches set name servers; remove one of the two")
	case !patched && len(f.Nameservers) == 0:
		n.warn(cluster.PoolNetworkField, "has no nameservers, so machines with a staticAddress use Talos' defaults, 1.1.1.1 and 8.8.8.8; "+
			"add, for example, nameservers: [%s]", gateway)
	}
	if f.Bond != "" && len(f.MACs) == 1 {
		n.warn(n.entry.Field(), "has no bondMACs, so its bond has a single link; list the MAC addresses of the others there")
	}
	n.aliases(f)
	n.masters(f)
	n.defaultRoutes(f)
}

// masters finds a bond or a bridge of a patch that takes a link of the pool's network. An address on a member does not work.
func (n machineNetwork) masters(f fixedAddress) {
	for _, m := range n.members {
		if m.of == bondLink && f.Bond != "" { // the patch adds settings to Ichor's bond
			continue
		}
		field := n.blame(func(l LinkSettings) bool {
			return slices.ContainsFunc(l.members, func(o memberLink) bool { return o.of == m.of })
		})
		addressed := slices.ContainsFunc(n.Static, func(a staticAddress) bool { return a.name == m.of })
		aliased := slices.ContainsFunc(n.cfg.NetworkLinkAliasConfigs(), func(a config.NetworkLinkAliasConfig) bool { return a.Name() == m.name })
		switch {
		case strings.HasPrefix(m.name, aliasPrefix) || slices.ContainsFunc(f.MACs, m.selects):
			n.refuse(field, "puts the link that has the staticAddress into %s, where that address does not work; %s", m.of, remedy.AddressMaster(m.of))
		case !addressed && !aliased && m.mac() == "":
			n.warn(field, "configures %s without an address, and staticAddress does not go there; if %[1]s has the link in spec.network.cidr, "+
				"the machine will not answer; %s", m.of, remedy.AddressMaster(m.of))
		}
	}
}

// defaultRoutes finds one that competes with that of the pool. Talos adds only one of them, and fails with the other (NLM_F_EXCL).
func (n machineNetwork) defaultRoutes(f fixedAddress) {
	for _, gateway := range n.gateways {
		if gateway != f.Gateway {
			n.refuse(n.blame(func(l LinkSettings) bool { return slices.Contains(l.gateways, gateway) }),
				"has a default route via %s with the same metric as that via the pool's gateway, %s; %s", gateway, f.Gateway, remedy.SetMetric())
		}
	}
}

// aliases finds those of patches that compete with Ichor's. A link has one alias, and Talos tries them in the order of their names.
func (n machineNetwork) aliases(f fixedAddress) {
	for _, alias := range n.cfg.NetworkLinkAliasConfigs() {
		selector := alias.LinkSelector()
		competes := strings.HasPrefix(alias.Name(), aliasPrefix) || alias.Name() < aliasPrefix && !strings.Contains(selector.String(), "mac(")
		for _, text := range f.MACs {
			mac, _ := net.ParseMAC(text) // the pool has been validated
			matches, _ := selector.EvalBool(celenv.LinkLocator(), map[string]any{"link": &networkpb.LinkStatusSpec{PermanentAddr: mac, HardwareAddr: mac}})
			competes = competes || matches
		}
		if competes {
			n.refuse(cluster.PoolNetworkField, "needs the alias %s for the link of a machine, but a link has one alias, and the LinkAliasConfig %s of a patch "+
				"may select it; let that select other links by their MAC addresses, under a name that does not begin with %s",
				vipLink, alias.Name(), aliasPrefix)
		}
	}
}
