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

// Validate returns the problems of the ranges, or nil.
func (a Admins) Validate() error {
	var p Problems
	Network{AdminCIDRs: a.CIDRs, AllowWorld: a.AllowWorld}.validateAdmins(&p)
	return p.Err()
}

// Refuses reports whether nodes refuse their machine API to an address. It is false for a text that is none.
func (n Network) Refuses(from string) bool {
	address, err := netip.ParseAddr(from)
	return err == nil && !slices.ContainsFunc(append([]string{n.PrivateCIDR()}, n.AdminCIDRs...), func(text string) bool {
		p, err := netip.ParsePrefix(text)
		return err == nil && p.Contains(address)
	})
}
