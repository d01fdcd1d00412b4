package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/lb"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

const octavia = "/load-balancer/v2/lbaas/"

// minInterval is the shortest time between two health checks, whatever the speed of the clock.
const minInterval = 100 * time.Millisecond

type reference struct{ ID string }

type loadBalancer struct {
	ID     string
	Status string     `json:"provisioning_status"`
	VIP    netip.Addr `json:"vip_address"`
	Port   string     `json:"vip_port_id"`
}

// listener has its timeouts in milliseconds.
type listener struct {
	ID         string
	Balancers  []reference    `json:"loadbalancers"`
	Port       uint16         `json:"protocol_port"`
	Pool       string         `json:"default_pool_id"`
	Allowed    []netip.Prefix `json:"allowed_cidrs"`
	ClientIdle int            `json:"timeout_client_data"`
	MemberIdle int            `json:"timeout_member_data"`
	Connect    int            `json:"timeout_member_connect"`
}

type member struct {
	ID          string
	Address     netip.Addr
	Port        uint16 `json:"protocol_port"`
	MonitorPort uint16 `json:"monitor_port"`
	Subnet      string `json:"subnet_id"`
}

// monitor has its times in seconds.
type monitor struct {
	Pools          []reference
	Type           string
	Delay, Timeout int
	Up             int    `json:"max_retries"`
	Down           int    `json:"max_retries_down"`
	Method         string `json:"http_method"`
	Path           string `json:"url_path"`
	Codes          string `json:"expected_codes"`
}

// balancer forwards for a load balancer of Octavia, as an amphora would.
type balancer struct {
	forward *lb.Balancer
	// source is the loopback address that stands for vip.
	source, vip netip.Addr
	port        string
	// config lacks its addresses. The watching goroutine changes it under the plane's lock.
	config lb.Config
}

// identities returns what members see of it. A real amphora also has a port in each other subnet that members name. A local OpenStack
// makes none, so the subnet's own address stands for it.
func (b *balancer) identities(n network) []netip.Addr {
	for _, s := range n.subnets {
		for _, pool := range b.config.Pools {
			if !s.CIDR.Contains(b.vip) && slices.ContainsFunc(pool.Members, func(m lb.Member) bool { return m.Subnet == s.ID }) {
				return []netip.Addr{s.CIDR.Addr()}
			}
		}
	}
	return []netip.Addr{b.vip}
}

func (p *Plane) readBalancers(ctx context.Context) (bool, error) {
	all, err := list[loadBalancer](ctx, p, octavia, "loadbalancers")
	if err != nil {
		return false, err
	}
	for _, b := range all {
		if b.Status != "PENDING_CREATE" {
			p.note("load_balancer_is_running", b.ID)
		}
	}
	p.noteGone("load_balancer", func(id string) bool { return slices.ContainsFunc(all, func(b loadBalancer) bool { return b.ID == id }) })
	if slices.ContainsFunc(all, func(b loadBalancer) bool { return strings.HasPrefix(b.Status, "PENDING_") }) {
		return false, nil
	}
	for id, b := range p.balancers {
		if !slices.ContainsFunc(all, func(have loadBalancer) bool { return have.ID == id }) {
			b.forward.Close()
			p.mu.Lock()
			delete(p.balancers, id)
			p.mu.Unlock()
		}
	}
	if len(all) == 0 {
		return true, nil
	}
	listeners, errListeners := list[listener](ctx, p, octavia, "listeners")
	monitors, errMonitors := list[monitor](ctx, p, octavia, "healthmonitors")
	if err := errors.Join(errListeners, errMonitors); err != nil {
		return false, err
	}
	for _, read := range all {
		b, err := p.balancer(read)
		if err != nil {
			return false, err
		}
		config, err := p.configOf(ctx, read.ID, listeners, monitors)
		if err != nil {
			return false, err
		}
		p.mu.Lock()
		b.config = config
		p.mu.Unlock()
	}
	return true, nil
}

// balancer returns that of a load balancer, which it starts if there is none.
func (p *Plane) balancer(of loadBalancer) (*balancer, error) {
	if b := p.balancers[of.ID]; b != nil {
		return b, nil
	}
	source, err := p.listenAddress(of.VIP)
	if of.VIP.IsLoopback() {
		source = of.VIP
	}
	if err != nil {
		return nil, err
	}
	clients := p.outside
	if p.opts.Routed.Contains(source) {
		clients = p.Identities
	}
	b := &balancer{source: source, vip: of.VIP, port: of.Port, forward: lb.New(lb.Options{
		Source: source, Identities: clients, Report: p.report, Log: p.opts.Log,
		Reach: func(_ string, to netip.AddrPort) (netip.Addr, error) { return p.reach(source, to) },
	})}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.balancers[of.ID] = b
	return b, nil
}

func (p *Plane) configOf(ctx context.Context, id string, listeners []listener, monitors []monitor) (c lb.Config, err error) {
	for _, l := range listeners {
		if !slices.Contains(l.Balancers, reference{id}) || l.Pool == "" {
			continue
		}
		c.Listeners = append(c.Listeners, lb.Listener{
			ID: l.ID, Port: l.Port, Pool: l.Pool, Allowed: l.Allowed, Connect: time.Duration(l.Connect) * time.Millisecond,
			ClientIdle: time.Duration(l.ClientIdle) * time.Millisecond, MemberIdle: time.Duration(l.MemberIdle) * time.Millisecond,
		})
		members, err := openstack.List[member](ctx, p.opts.Admin, octavia+"pools/"+l.Pool+"/members", "members")
		if err != nil {
			return c, err
		}
		pool := lb.Pool{ID: l.Pool}
		for _, m := range members {
			pool.Members = append(pool.Members, lb.Member{ID: m.ID, Subnet: m.Subnet, Address: m.Address, Port: m.Port, MonitorPort: m.MonitorPort})
		}
		for _, m := range monitors {
			if slices.Contains(m.Pools, reference{l.Pool}) {
				pool.Monitor = &lb.Monitor{
					Type: strings.ToLower(m.Type), Up: m.Up, Down: m.Down, Method: m.Method, Path: m.Path, Codes: strings.Split(m.Codes, ","),
					Interval: max(p.opts.Clock.Scale(time.Duration(m.Delay)*time.Second), minInterval), Timeout: time.Duration(m.Timeout) * time.Second,
				}
			}
		}
		c.Pools = append(c.Pools, pool)
	}
	return c, nil
}

// reach returns where a member listens, or why a load balancer cannot connect to it.
func (p *Plane) reach(source netip.Addr, to netip.AddrPort) (netip.Addr, error) {
	loopback, ok := p.Loopback(to.Addr())
	p.mu.Lock()
	m := p.at(loopback)
	p.mu.Unlock()
	if !ok || m == nil {
		return netip.Addr{}, fmt.Errorf("no machine has the address %s", to.Addr())
	}
	g, _ := m.Current()
	if f, ok := g.(guest.Firewalled); ok && to.Port() != 0 && !f.Admits(source, to.Port()) {
		return netip.Addr{}, fmt.Errorf("%s drops packets from the load balancer", to)
	}
	return loopback, nil
}
