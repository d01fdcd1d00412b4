package dataplane

import (
	"context"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

const neutron = "/network/v2.0/"

// network is what Neutron has of the project. The public networks of a local OpenStack have loopback addresses.
type network struct {
	subnets  []subnet
	ports    []port
	floating []floatingIP
	routers  []router
	rules    []rule
}

type subnet struct {
	ID   string
	CIDR netip.Prefix
}

type fixedIP struct {
	Subnet  string     `json:"subnet_id"`
	Address netip.Addr `json:"ip_address"`
}

type port struct {
	ID       string
	Device   string    `json:"device_id"`
	Fixed    []fixedIP `json:"fixed_ips"`
	Filtered bool      `json:"port_security_enabled"`
	Groups   []string  `json:"security_groups"`
}

type floatingIP struct {
	Address netip.Addr `json:"floating_ip_address"`
	Port    string     `json:"port_id"`
}

type router struct {
	ID      string
	Gateway struct {
		Fixed []fixedIP `json:"external_fixed_ips"`
	} `json:"external_gateway_info"`
}

// rule is one of a security group. A field that is null matches everything.
type rule struct {
	Group                          string `json:"security_group_id"`
	Direction, Ethertype, Protocol string
	First                          uint16       `json:"port_range_min"`
	Last                           uint16       `json:"port_range_max"`
	From                           netip.Prefix `json:"remote_ip_prefix"`
	FromGroup                      string       `json:"remote_group_id"`
}

func (p *Plane) readPorts(ctx context.Context) (bool, error) {
	return into(p, &p.network.ports, "ports")(ctx)
}

func (n network) portsOf(device string) []port {
	return slices.DeleteFunc(slices.Clone(n.ports), func(p port) bool { return p.Device != device })
}

// fixed returns the IPv4 addresses of a server's ports.
func (n network) fixed(server string) (public netip.Addr, private []netip.Addr) {
	for _, p := range n.portsOf(server) {
		for _, ip := range p.Fixed {
			if ip.Address.IsLoopback() {
				public = ip.Address
			} else if ip.Address.Is4() {
				private = append(private, ip.Address)
			}
		}
	}
	return public, private
}

// floatingAt returns the floating IPs of a port.
func (n network) floatingAt(id string) (all []netip.Addr) {
	for _, f := range n.floating {
		if f.Port == id {
			all = append(all, f.Address)
		}
	}
	return all
}

// public returns the addresses under which others reach a server from outside.
func (n network) public(server string) (all []netip.Addr) {
	if a, _ := n.fixed(server); a.IsValid() {
		all = append(all, a)
	}
	for _, p := range n.portsOf(server) {
		all = append(all, n.floatingAt(p.ID)...)
	}
	return all
}

// outside returns the source address of what a server sends to a public address: its own public one, or else its router's.
func (n network) outside(server string) []netip.Addr {
	if all := n.public(server); len(all) > 0 {
		return all[:1]
	}
	for _, r := range n.routers {
		for _, p := range n.portsOf(r.ID) {
			if len(r.Gateway.Fixed) > 0 && len(p.Fixed) > 0 && n.isIn(server, p.Fixed[0].Subnet) {
				return []netip.Addr{r.Gateway.Fixed[0].Address}
			}
		}
	}
	return nil
}

func (n network) isIn(server, subnet string) bool {
	return slices.ContainsFunc(n.portsOf(server), func(p port) bool {
		return slices.ContainsFunc(p.Fixed, func(ip fixedIP) bool { return ip.Subnet == subnet })
	})
}

// admits reports whether a port of a server accepts TCP from one of the addresses, or from a member of one of the groups.
func (n network) admits(server string, to uint16, from []netip.Addr, groups []string) bool {
	return slices.ContainsFunc(n.portsOf(server), func(p port) bool {
		return !p.Filtered || slices.ContainsFunc(n.rules, func(r rule) bool {
			return slices.Contains(p.Groups, r.Group) && r.Direction == "ingress" && r.Ethertype == "IPv4" &&
				slices.Contains([]string{"", "tcp", "6"}, r.Protocol) && (r.First == 0 || r.First <= to && to <= r.Last) &&
				(!r.From.IsValid() || slices.ContainsFunc(from, r.From.Contains)) && (r.FromGroup == "" || slices.Contains(groups, r.FromGroup))
		})
	})
}

var (
	_ guest.Network      = (*Plane)(nil)
	_ guest.PacketFilter = (*Plane)(nil)
)

// at returns the machine that listens at a loopback address, or nil. The caller holds the lock.
func (p *Plane) at(loopback netip.Addr) *machine {
	for _, m := range p.machines {
		if m.loopback == loopback {
			return m
		}
	}
	return nil
}

// Identities implements guest.Network. Machines and load balancers reach machines from their private addresses.
func (p *Plane) Identities(source netip.Addr) []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.at(source); m != nil {
		if _, private := p.network.fixed(m.id); len(private) > 0 {
			return private
		}
	}
	for _, b := range p.balancers {
		if b.source == source {
			return b.identities(p.network)
		}
	}
	return []netip.Addr{source}
}

// outside is Identities for connections to a floating IP.
func (p *Plane) outside(source netip.Addr) []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.at(source); m != nil {
		return p.network.outside(m.id)
	}
	return []netip.Addr{source}
}

// Loopback implements guest.Network. Of machines with the same private address in different networks, it finds any.
func (p *Plane) Loopback(address netip.Addr) (netip.Addr, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.machines {
		_, private := p.network.fixed(m.id)
		if m.loopback.IsValid() && slices.Contains(append(private, p.network.public(m.id)...), address) {
			return m.loopback, true
		}
	}
	return netip.Addr{}, false
}

// Delivers implements guest.PacketFilter with the rules for ingress of security groups. Machines of other clouds get everything.
func (p *Plane) Delivers(source, machine netip.Addr, port uint16) bool {
	from := p.Identities(source)
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.at(machine)
	if to == nil {
		return true
	}
	var groups []string
	if m := p.at(source); m != nil {
		for _, own := range p.network.portsOf(m.id) {
			groups = append(groups, own.Groups...)
		}
	}
	return p.network.admits(to.id, port, from, groups)
}
