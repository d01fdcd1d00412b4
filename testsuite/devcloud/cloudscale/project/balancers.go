package project

import (
	"context"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/lb"
)

// Degraded is the status of a load balancer some of whose members are down.
const Degraded = "degraded"

// BalancerFlavor is the only size of load balancer.
const BalancerFlavor = "lb-standard"

// LoadBalancer forwards TCP to members.
type LoadBalancer struct {
	Meta
	Flavor string
	Status string
	VIPs   []VIP

	// ports holds the balancer's own address in each subnet with members; that
	// is what members see as the source of connections.
	ports    map[string]netip.Addr
	deleting bool
	forward  *lb.Balancer
}

// VIP is an address of a load balancer; Bind is where it listens, if anywhere.
type VIP struct {
	Addr   netip.Addr
	Subnet string // empty for public ones
	Bind   netip.Addr
}

// VIPSpec asks for an address in a private subnet.
type VIPSpec struct{ Subnet, Address string }

// Balancers are the load balancers of a project.
type Balancers struct {
	collection[LoadBalancer, *LoadBalancer]
}

// Create creates a load balancer, which becomes running later. Nil VIPs
// mean a public IPv4 and a public IPv6 address.
func (bs *Balancers) Create(name, zone, flavor string, vips []VIPSpec, tags map[string]string) (LoadBalancer, error) {
	bs.pr.mu.Lock()
	defer bs.pr.mu.Unlock()
	zone, err := pickZone(zone)
	if err != nil {
		return LoadBalancer{}, err
	}
	switch {
	case name == "":
		return LoadBalancer{}, invalid("name", "This field is required.")
	case flavor != BalancerFlavor:
		return LoadBalancer{}, invalid("flavor", "Object with slug=%s does not exist.", flavor)
	case over(bs.pr.limits.LoadBalancers, bs.len()+1):
		return LoadBalancer{}, refuse(Quota, QuotaText)
	}
	b := &LoadBalancer{Meta: bs.pr.newMeta(name, zone, tags), Flavor: flavor, Status: Changing, ports: map[string]netip.Addr{}}
	if err := bs.addVIPs(b, vips); err != nil {
		bs.giveVIPs(b)
		return LoadBalancer{}, err
	}
	bs.prepare(b)
	bs.add(b)
	bs.pr.record("load_balancer_create", b.Meta)
	bs.pr.background(func(ctx context.Context) {
		if bs.pr.clock.Sleep(ctx, bs.pr.lat.LoadBalancer) != nil {
			return
		}
		bs.pr.mu.Lock()
		defer bs.pr.mu.Unlock()
		if !b.deleting {
			b.Status = Running
			bs.pr.note("load_balancer_is_running", b.Meta)
			bs.reconfigure(b)
		}
	})
	return *b, nil
}

// prepare gives a balancer its forwarder, which does nothing until reconfigure.
func (bs *Balancers) prepare(b *LoadBalancer) {
	source := b.source()
	if bs.pr.wired {
		source = netip.Addr{} // the address of this host in the private network
	}
	clients := bs.pr.Identities
	if b.VIPs[0].Subnet == "" {
		clients = bs.pr.Routers.translated
	}
	b.forward = lb.New(lb.Options{
		Source: source, Identities: clients, Report: bs.reportMember, Net: bs.pr.net, Log: bs.pr.log,
		Reach: func(subnet string, to netip.AddrPort) (netip.Addr, error) {
			return bs.pr.Subnets.reach(source, subnet, to)
		},
	})
}

func (bs *Balancers) addVIPs(b *LoadBalancer, specs []VIPSpec) error {
	bind, err := bs.pr.addresses.take()
	if err != nil {
		return err
	}
	if specs == nil {
		b.VIPs = []VIP{{Addr: bind, Bind: bind}, {Addr: ipv6For(b.Zone, bind)}}
		return nil
	}
	if len(specs) != 1 {
		bs.pr.addresses.give(bind)
		return invalid("vip_addresses", "Exactly one address in a private subnet is possible.")
	}
	b.VIPs = []VIP{{Subnet: specs[0].Subnet, Bind: bind}}
	s, err := bs.pr.Subnets.get(specs[0].Subnet)
	if err != nil || s.Zone != b.Zone {
		return invalid("vip_addresses", "Subnet %s does not exist in zone %s.", specs[0].Subnet, b.Zone)
	}
	b.VIPs[0].Addr, err = bs.pr.Servers.claim(s, specs[0].Address, nil)
	b.VIPs[0].Bind = bs.pr.listensAt(bind, b.VIPs[0].Addr)
	return err
}

func (bs *Balancers) giveVIPs(b *LoadBalancer) {
	if a := b.source(); a.IsValid() {
		bs.pr.addresses.give(a)
	}
}

// source is the loopback address that the balancer connects from.
func (b *LoadBalancer) source() netip.Addr {
	for _, v := range b.VIPs {
		if v.Bind.IsValid() {
			return v.Bind
		}
	}
	return netip.Addr{}
}

// identities returns what members see: the balancer's addresses in private
// subnets, never its public ones.
func (b *LoadBalancer) identities() []netip.Addr {
	var out []netip.Addr
	for _, v := range b.VIPs {
		if v.Subnet != "" {
			out = append(out, v.Addr)
		}
	}
	for _, a := range b.ports {
		out = append(out, a)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

func (b *LoadBalancer) stop() { b.forward.Close() }

// Delete removes a load balancer with everything that belongs to it.
func (bs *Balancers) Delete(id string) error {
	bs.pr.mu.Lock()
	defer bs.pr.mu.Unlock()
	b, err := bs.steady(id)
	if err != nil {
		return err
	}
	bs.dismantle(b)
	b.Status = Changing
	bs.pr.record("load_balancer_delete", b.Meta)
	bs.pr.background(func(ctx context.Context) {
		b.stop()
		if bs.pr.clock.Sleep(ctx, bs.pr.lat.LBDelete) != nil {
			return
		}
		bs.pr.mu.Lock()
		defer bs.pr.mu.Unlock()
		if _, err := bs.get(id); err == nil {
			bs.giveVIPs(b)
			bs.remove(id)
			bs.pr.note("load_balancer_is_gone", b.Meta)
		}
	})
	return nil
}

// steady returns a load balancer that is not in a transition.
func (bs *Balancers) steady(id string) (*LoadBalancer, error) {
	b, err := bs.get(id)
	if err != nil {
		return nil, err
	}
	if b.Status == Changing {
		return nil, refuse(Busy, ChangingText)
	}
	return b, nil
}

// dismantle removes what belongs to a balancer.
func (bs *Balancers) dismantle(b *LoadBalancer) {
	b.deleting = true
	for _, p := range bs.pr.Pools.all() {
		if p.Balancer == b.UUID {
			bs.pr.Pools.drop(p)
		}
	}
	for _, l := range bs.pr.Listeners.all() {
		if l.Balancer == b.UUID {
			bs.pr.Listeners.remove(l.UUID)
		}
	}
	for _, f := range bs.pr.FloatingIPs.all() {
		if f.LoadBalancer == b.UUID {
			f.LoadBalancer, f.NextHop = "", ""
		}
	}
}

func (bs *Balancers) forget(b *LoadBalancer) {
	b.deleting = true
	bs.giveVIPs(b)
}

// reportMember takes the result of a health check.
func (bs *Balancers) reportMember(id string, up bool) {
	bs.pr.mu.Lock()
	defer bs.pr.mu.Unlock()
	m, err := bs.pr.Members.get(id)
	if err != nil {
		return
	}
	m.Status = MemberDown
	if up {
		m.Status = MemberUp
	}
	if b, err := bs.get(m.Balancer); err == nil {
		bs.assess(b)
	}
}

// assess computes the status of a balancer from its members' health.
func (bs *Balancers) assess(b *LoadBalancer) {
	if b.Status == Changing {
		return
	}
	up, down := 0, 0
	for _, m := range bs.pr.Members.all() {
		if m.Balancer == b.UUID && m.Enabled {
			switch m.Status {
			case MemberUp:
				up++
			case MemberDown:
				down++
			}
		}
	}
	switch {
	case down == 0:
		b.Status = Running
	case up == 0:
		b.Status = Failed
	default:
		b.Status = Degraded
	}
}
