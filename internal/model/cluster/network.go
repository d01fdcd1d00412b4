package cluster

import (
	"net/netip"
	"slices"
)

// Admins are the fields adminCIDRs and allowWorld of a Network.
type Admins struct {
	CIDRs      []string `json:"cidrs"`
	AllowWorld bool     `json:"allowWorld,omitempty"`
}

// Admins returns those of the network.
func (n Network) Admins() Admins { return Admins{CIDRs: n.AdminCIDRs, AllowWorld: n.AllowWorld} }

// WithAdmins returns the spec with other administrators, in their normal form.
func (s Spec) WithAdmins(a Admins) Spec {
	s.Network.AdminCIDRs, s.Network.AllowWorld = nil, a.AllowWorld
	for _, c := range a.CIDRs {
		s.Network.AdminCIDRs = append(s.Network.AdminCIDRs, canonicalCIDR(c))
	}
	slices.Sort(s.Network.AdminCIDRs)
	s.Network.AdminCIDRs = slices.Compact(s.Network.AdminCIDRs)
	return s
}

// And returns the administrators of both.
func (a Admins) And(b Admins) Admins {
	return Admins{CIDRs: slices.Concat(a.CIDRs, b.CIDRs), AllowWorld: a.AllowWorld || b.AllowWorld}
}

// Refuses reports whether nodes refuse their machine API to an address. It is false for a text that is none.
func (n Network) Refuses(from string) bool {
	address, err := netip.ParseAddr(from)
	return err == nil && !slices.ContainsFunc(append([]string{n.PrivateCIDR()}, n.AdminCIDRs...), func(text string) bool {
		p, err := netip.ParsePrefix(text)
		return err == nil && p.Contains(address)
	})
}

// Has reports whether an id is that of the network or of one of its subnets. A nil network has none.
func (e *ExistingNetwork) Has(id string) bool {
	return e != nil && (id == e.Network || id == e.Subnet || slices.ContainsFunc(e.Subnets, func(s ZoneSubnet) bool { return s.ID == id }))
}

// Lacks reports whether the network has subnets for zones, and none for this one. A nil network lacks none.
func (e *ExistingNetwork) Lacks(zone string) bool {
	return e != nil && len(e.Subnets) > 0 && !slices.ContainsFunc(e.Subnets, func(s ZoneSubnet) bool { return s.Zone == zone })
}

// Ranges returns those of the load balancer's own subnets. A nil load balancer has none.
func (l *LoadBalancer) Ranges() []string {
	if l == nil {
		return nil
	}
	var out []string
	for _, s := range l.Subnets {
		out = append(out, s.CIDR)
	}
	return out
}
