package talos

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	netres "github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// readLinks reads the physical links, and the others that have an address. That leaves out the links of pods.
func (r *hardwareReader) readLinks(ctx context.Context) error {
	const op = "read the network links"
	links, err := listResources[*netres.LinkStatus](ctx, r.node, op)
	if err != nil {
		return err
	}
	addresses, err := listResources[*netres.AddressStatus](ctx, r.node, op)
	if err != nil {
		return err
	}
	shared, err := r.sharedAddresses(ctx)
	if err != nil {
		return err
	}
	own := map[uint32][]netip.Prefix{}
	for _, a := range addresses {
		spec := a.TypedSpec()
		if ip := spec.Address.Addr(); ip.IsValid() && spec.Scope == nethelpers.ScopeGlobal && !ip.IsLinkLocalUnicast() && !slices.Contains(shared, ip) {
			own[spec.LinkIndex] = append(own[spec.LinkIndex], spec.Address)
		}
	}
	for _, l := range links {
		if spec := l.TypedSpec(); spec.Physical() || len(own[spec.Index]) > 0 {
			r.out.Links = append(r.out.Links, live.Link{
				Name: machineText(l.Metadata().ID()), AltNames: slices.Collect(netres.AllLinkAliases(l)), MAC: permanentMAC(spec), Addresses: own[spec.Index],
				// Some drivers report no state. Talos counts that as up (OperatorSpecController).
				Down: spec.OperationalState != nethelpers.OperStateUp && spec.OperationalState != nethelpers.OperStateUnknown,
			})
		}
	}
	if !slices.ContainsFunc(r.out.Links, func(l live.Link) bool { return len(l.Addresses) > 0 }) {
		return fault.New(fault.NotYet, op, "%s shows no link with an address yet", r.node.address)
	}
	return nil
}

// sharedAddresses are those that a node holds while it is elected. The election needs etcd, so maintenance mode has none.
func (r *hardwareReader) sharedAddresses(ctx context.Context) ([]netip.Addr, error) {
	if r.out.Maintenance {
		return nil, nil
	}
	operators, err := listResources[*netres.OperatorSpec](ctx, r.node, "read the shared addresses")
	var out []netip.Addr
	for _, o := range operators {
		if o.TypedSpec().Operator == netres.OperatorVIP {
			out = append(out, o.TypedSpec().VIP.IP)
		}
	}
	return out, err
}

// permanentMAC falls back to the current address where the driver reports no permanent one, except in a bond, whose members all show the same.
func permanentMAC(l *netres.LinkStatusSpec) string {
	isSet := func(mac nethelpers.HardwareAddr) bool {
		return len(mac) == 6 && slices.ContainsFunc(mac, func(b byte) bool { return b != 0 })
	}
	switch {
	case !l.Physical():
		return ""
	case isSet(l.PermanentAddr):
		return net.HardwareAddr(l.PermanentAddr).String()
	case isSet(l.HardwareAddr) && l.SlaveKind != netres.LinkKindBond:
		return net.HardwareAddr(l.HardwareAddr).String()
	}
	return ""
}
