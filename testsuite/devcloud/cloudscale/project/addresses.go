package project

import (
	"fmt"
	"net/netip"
)

// addressPool hands out loopback addresses. An address that was given back is reused only
// after all others of the pool, so that a client does not take a new machine for an old one.
type addressPool struct {
	prefix netip.Prefix
	next   int
	used   map[netip.Addr]bool
}

const poolSize = 250 * 254 // x.y.1.1 … x.y.250.254

func newAddressPool(prefix string) (*addressPool, error) {
	if prefix == "" {
		prefix = "127.77"
	}
	p, err := netip.ParsePrefix(prefix + ".0.0/16")
	if err != nil {
		return nil, fmt.Errorf("loopback prefix %q: want the first two octets, such as 127.77: %w", prefix, err)
	}
	if !p.Addr().IsLoopback() || p.Contains(netip.MustParseAddr("127.0.0.1")) {
		return nil, fmt.Errorf("loopback prefix %q: must lie in 127.0.0.0/8 and not contain 127.0.0.1", prefix)
	}
	return &addressPool{prefix: p, used: map[netip.Addr]bool{}}, nil
}

// publicAddresses returns the pool that options ask for.
func publicAddresses(o Options) (*addressPool, error) {
	if !o.Wired.IsValid() {
		return newAddressPool(o.LoopbackPrefix)
	}
	if !o.Wired.Addr().Is4() || o.Wired.Bits() != 16 {
		return nil, fmt.Errorf("wired network %s: want an IPv4 range of 16 bits", o.Wired)
	}
	return &addressPool{prefix: o.Wired, used: map[netip.Addr]bool{}}, nil
}

func (p *addressPool) take() (netip.Addr, error) {
	for range poolSize {
		n := p.next
		p.next = (p.next + 1) % poolSize
		b := p.prefix.Addr().As4()
		b[2], b[3] = byte(1+n/254), byte(1+n%254)
		a := netip.AddrFrom4(b)
		if !p.used[a] {
			p.used[a] = true
			return a, nil
		}
	}
	return netip.Addr{}, refuse(NoStock, "no public address left")
}

func (p *addressPool) give(a netip.Addr) { delete(p.used, a) }

// TakeAddress hands out a loopback address of the pool to another cloud that
// shares it; GiveAddress takes it back.
func (pr *Project) TakeAddress() (netip.Addr, error) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.addresses.take()
}

// GiveAddress takes back what TakeAddress handed out.
func (pr *Project) GiveAddress(a netip.Addr) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.addresses.give(a)
}

// Unused returns the 256 addresses before the first that the pool hands out.
func (pr *Project) Unused() netip.Prefix { return netip.PrefixFrom(pr.addresses.prefix.Addr(), 24) }

// ipv6For derives a plausible public IPv6 address from a public IPv4 one. Nothing listens
// there.
func ipv6For(zone string, v4 netip.Addr) netip.Addr {
	b := netip.MustParseAddr("2a06:c01:1:1102::").As16()
	if zone == DefaultZone {
		b[7] = 4
	}
	f := v4.As4()
	copy(b[12:], f[:])
	b[8], b[9], b[10], b[11] = 0x5e, 0x28, 0xfe, 0xed
	return netip.AddrFrom16(b)
}

// DHCP hands out .101 to .254 of a subnet, or of its lowest part, however large it is
// (the vendor's Ansible collection, subnet).
const dhcpFrom, dhcpTo = 101, 254

func dhcpFirst(s *Subnet) netip.Addr {
	b := s.CIDR.Addr().As4()
	b[3] = dhcpFrom
	return netip.AddrFrom4(b)
}

// freeIn returns an unused address of those that DHCP hands out in a subnet, walking
// on from the last one it gave.
func freeIn(s *Subnet, used map[netip.Addr]bool) (netip.Addr, error) {
	a, first := s.cursor, dhcpFirst(s)
	for range dhcpTo - dhcpFrom + 1 {
		if a = a.Next(); a.As4()[3] > dhcpTo || a.As4()[2] != first.As4()[2] {
			a = first
		}
		if !used[a] && a != s.Gateway {
			s.cursor = a
			return a, nil
		}
	}
	return netip.Addr{}, refuse(Quota, "subnet %s has no free address", s.CIDR)
}

// listensAt returns where something without a public address listens: at its private address if that is local to this host. It then
// gives back the loopback address that was taken for it.
func (pr *Project) listensAt(loopback, private netip.Addr) netip.Addr {
	if !pr.routed.Contains(private) {
		return loopback
	}
	pr.addresses.give(loopback)
	return private
}
