package dataplane

import (
	"net/netip"
	"strconv"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/testsuite/devcloud/lb"
)

// translation leads from a floating IP to the address at which a machine listens.
type translation struct{ floating, machine netip.Addr }

// forward makes machines and load balancers answer at their floating IPs, and only while those are associated.
func (p *Plane) forward() {
	wanted := map[translation]bool{}
	p.mu.Lock()
	n := p.network
	for _, m := range p.machines {
		if !m.loopback.IsValid() {
			continue
		}
		for _, own := range n.portsOf(m.id) {
			for _, a := range n.floatingAt(own.ID) {
				wanted[translation{a, m.loopback}] = true
			}
		}
	}
	p.mu.Unlock()
	for t, b := range p.translators {
		if !wanted[t] {
			b.Close()
			delete(p.translators, t)
		}
	}
	for t := range wanted {
		if p.translators[t] == nil {
			p.translators[t] = p.translate(t)
		}
	}
	for _, b := range p.balancers {
		c := b.config
		c.Binds = append(n.floatingAt(b.port), b.source)
		b.forward.Apply(c)
	}
}

// translate forwards the ports that a node serves. The node sees the address of the client.
func (p *Plane) translate(t translation) *lb.Balancer {
	b := lb.New(lb.Options{
		Log: p.opts.Log, ReachFrom: func(netip.Addr, string, netip.AddrPort) (netip.Addr, error) { return t.machine, nil },
	})
	c := lb.Config{Binds: []netip.Addr{t.floating}}
	for _, port := range []uint16{constants.ApidPort, constants.TrustdPort, constants.DefaultControlPlanePort} {
		id := strconv.Itoa(int(port))
		c.Listeners = append(c.Listeners, lb.Listener{ID: id, Port: port, Pool: id})
		c.Pools = append(c.Pools, lb.Pool{ID: id, Preserve: true, Members: []lb.Member{{ID: id, Address: t.machine, Port: port}}})
	}
	b.Apply(c)
	return b
}
