package project

import (
	"net/netip"
	"slices"
)

// Router joins private networks.
type Router struct {
	Meta
	// Public is the address that connections to the internet get; zero unless it is an internet gateway.
	Public     netip.Addr
	Interfaces []Interface
}

func (r *Router) addresses() (out []Address) {
	for _, i := range r.Interfaces {
		out = append(out, i.Addresses...)
	}
	return out
}

// Routers are the routers of a project.
type Routers struct{ collection[Router, *Router] }

// Create creates a router without interfaces.
func (rs *Routers) Create(name, zone string, internetGateway bool, tags map[string]string) (Router, error) {
	rs.pr.mu.Lock()
	defer rs.pr.mu.Unlock()
	zone, err := pickZone(zone)
	if err != nil {
		return Router{}, err
	}
	if name == "" {
		return Router{}, invalid("name", "This field is required.")
	}
	r := &Router{Meta: rs.pr.newMeta(name, zone, tags)}
	if internetGateway {
		if r.Public, err = rs.pr.addresses.take(); err != nil {
			return Router{}, err
		}
	}
	rs.add(r)
	rs.pr.record("router_create", r.Meta)
	return *r, nil
}

// Attach gives a router an interface in a network.
func (rs *Routers) Attach(id, network string, addresses []AddressSpec) (Interface, error) {
	var i Interface
	err := rs.change(id, "update", func(r *Router) (err error) {
		i, err = rs.pr.Servers.attachPrivate(InterfaceSpec{Network: network, Addresses: addresses, HasAddrs: len(addresses) > 0}, r.Zone, nil)
		if err == nil {
			r.Interfaces = append(slices.Clone(r.Interfaces), i)
		}
		return err
	})
	return i, err
}

// Delete removes a router with its interfaces.
func (rs *Routers) Delete(id string) error {
	return rs.change(id, "delete", func(r *Router) error {
		rs.pr.addresses.give(r.Public)
		rs.remove(id)
		return nil
	})
}

// translated is Identities for connections to a public address. Those of a server without a public interface come from the router
// that is the gateway of its subnet, and without one from nowhere.
func (rs *Routers) translated(source netip.Addr) []netip.Addr {
	own := rs.pr.Identities(source)
	rs.pr.mu.Lock()
	defer rs.pr.mu.Unlock()
	servers := rs.pr.Servers.all()
	at := slices.IndexFunc(servers, func(s *Server) bool { return s.Loopback == source.Unmap() })
	if at < 0 || slices.ContainsFunc(servers[at].Interfaces, Interface.Public) {
		return own
	}
	for _, r := range rs.all() {
		for _, a := range r.addresses() {
			if subnet, err := rs.pr.Subnets.get(a.Subnet); err == nil && subnet.Gateway == a.Addr && r.Public.IsValid() && servers[at].isIn(a.Subnet) {
				return []netip.Addr{r.Public}
			}
		}
	}
	return nil
}
