package machineconfig

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	// aliasPrefix begins the aliases that Ichor gives to links.
	aliasPrefix = "ichor"
	// bondLink is the bond of a pool's network. It is not bond0, with which a bond of a patch would be merged.
	bondLink = "ichor-bond"
	// bondMonitorMillis is how often a bond checks its links. Without that it never notices that one is down (Linux, bonding.rst).
	bondMonitorMillis = 100
)

// fixedAddress is the network that a pool has for a machine, in a cluster.
type fixedAddress struct {
	cluster.FixedAddress
	subnet netip.Prefix
}

// cutFixedAddress takes that network out of the patches; nil if there is none.
func (req *RenderRequest) cutFixedAddress() (*fixedAddress, error) {
	patches, fixed, err := cluster.CutFixedAddress(req.Patches)
	if fixed == nil || err != nil {
		return nil, fault.Wrap(fault.Internal, "read the network of the pool", err)
	}
	req.Patches = patches
	if taken := req.Nodes[req.NodeName].LinkMAC; taken != "" && fixed.Bond == "" { // the entry's mac may be that of any link
		fixed.MACs = []string{taken}
	}
	net, err := req.network()
	return &fixedAddress{*fixed, net.subnet}, err
}

func (f fixedAddress) prefix() netip.Prefix {
	return netip.PrefixFrom(f.Address, cmp.Or(f.PrefixLength, f.subnet.Bits()))
}

// yieldsTo reports whether patches give the machine its address. Its config then stays as they make it.
func (f fixedAddress) yieldsTo(l LinkSettings) bool {
	return len(l.leases) > 0 || l.has(f.Address) || slices.ContainsFunc(l.Static, func(a staticAddress) bool { return !a.local && f.subnet.Contains(a.Addr()) })
}

// apply adds links, address, default route and name servers to a config that has all its patches.
func (f *fixedAddress) apply(cfg coreconfig.Provider) (_ coreconfig.Provider, err error) {
	if f == nil || f.yieldsTo(LinkSettingsOf(cfg)) {
		return cfg, nil
	}
	for _, d := range append(f.links(), f.resolvers(cfg)...) {
		if cfg, err = merge(cfg, d); err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

// links returns the documents from the physical links up to the link with the address.
func (f fixedAddress) links() (out []map[string]any) {
	var members []string
	for i, mac := range f.MACs {
		members = append(members, fmt.Sprint(aliasPrefix, i))
		out = append(out, linkAlias(members[i], mac))
	}
	// Beside documents for links, Talos brings up only those that have one, also the parent of a VLAN.
	name := members[0]
	top := map[string]any{"apiVersion": "v1alpha1", "kind": netdoc.LinkKind, "name": name, "up": true}
	if f.Bond != "" {
		name = bondLink
		top = map[string]any{"apiVersion": "v1alpha1", "kind": netdoc.BondKind, "name": name, "links": members, "bondMode": f.Bond, "miimon": bondMonitorMillis}
	}
	if f.VLAN != 0 {
		out = append(out, top)
		vlan := nethelpers.VLANLinkName(name, uint16(f.VLAN))
		top = map[string]any{"apiVersion": "v1alpha1", "kind": netdoc.VLANKind, "name": vlan, "vlanID": f.VLAN, "parent": name}
	}
	top["addresses"], top["routes"] = []any{map[string]any{"address": f.prefix().String()}}, []any{map[string]any{"gateway": f.Gateway}}
	return append(out, top)
}

// resolvers returns the patch with the name servers, unless the config has some. Talos refuses both forms in one config.
func (f fixedAddress) resolvers(cfg coreconfig.Provider) []map[string]any {
	if len(f.Nameservers) == 0 || hasNameservers(cfg) {
		return nil
	}
	if main := cfg.RawV1Alpha1(); main != nil && netdoc.NewResolverConfigV1Alpha1().V1Alpha1ConflictValidate(main) != nil {
		return []map[string]any{{"machine": map[string]any{"network": map[string]any{"nameservers": f.Nameservers}}}}
	}
	var servers []any
	for _, address := range f.Nameservers {
		servers = append(servers, map[string]any{"address": address})
	}
	return []map[string]any{{"apiVersion": "v1alpha1", "kind": netdoc.ResolverKind, "nameservers": servers}}
}

func hasNameservers(cfg coreconfig.Provider) bool {
	r := cfg.NetworkResolverConfig()
	return r != nil && len(r.Resolvers()) > 0
}

// linkAlias names the link with a permanent MAC address, or with that current one if its driver reports no other.
func linkAlias(name, mac string) map[string]any {
	match := fmt.Sprintf(`mac(link.permanent_addr) == %[1]q || mac(link.permanent_addr) == "" && mac(link.hardware_addr) == %[1]q`, mac)
	return map[string]any{"apiVersion": "v1alpha1", "kind": netdoc.LinkAliasKind, "name": name, "selector": map[string]any{"match": match}}
}
