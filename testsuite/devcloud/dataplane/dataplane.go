// Package dataplane adds to one project of a local OpenStack what its control plane lacks: machines behind servers, floating IPs
// and load balancers that forward TCP, and security groups that filter it. It reads the project as an administrator and changes
// nothing there.
package dataplane

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/lb"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

// Options connect a Plane with OpenStack and with devcloud.
type Options struct {
	Admin *openstack.Client
	// Project is the id of the project.
	Project string
	// Clock divides the time between two health checks.
	Clock guest.Clock
	// Address returns an unused loopback address, for a machine or load balancer without a public one.
	Address func() (netip.Addr, error)
	// Routed is a range of private addresses that are local to this host. What has such an address listens there instead.
	Routed netip.Prefix
	// Extensions is factory.Factory's.
	Extensions func(schematic, version string) ([]string, bool)
	Log        *slog.Logger
}

// Plane is the data plane of one project. It implements guest.Network and guest.PacketFilter.
type Plane struct {
	opts   Options
	booter guest.Booter
	looks  []*look
	wake   chan struct{}
	stop   context.CancelFunc
	done   sync.WaitGroup

	// translators forward the floating IPs of machines. Only the watching goroutine uses them.
	translators map[translation]*lb.Balancer

	mu        sync.Mutex
	network   network
	machines  map[string]*machine  // by the id of the server; those of deleted servers stay
	balancers map[string]*balancer // by id
	health    map[string]string    // the operating status of members, by id
	timeline  []Event
}

// New returns a plane that does nothing before Start.
func New(o Options) *Plane {
	p := &Plane{
		opts: o, wake: make(chan struct{}, 1), stop: func() {},
		translators: map[translation]*lb.Balancer{}, machines: map[string]*machine{}, balancers: map[string]*balancer{}, health: map[string]string{},
	}
	p.looks = p.allLooks()
	return p
}

// Start follows the project until Close. Without a booter nothing runs on servers.
func (p *Plane) Start(booter guest.Booter) {
	ctx, stop := context.WithCancel(context.Background())
	p.booter, p.stop = booter, stop
	p.done.Go(func() { p.watch(ctx) })
}

// Close stops forwarding and destroys the machines. Their servers stay.
func (p *Plane) Close() {
	p.stop()
	p.done.Wait()
	for _, t := range p.translators {
		t.Close()
	}
	for _, b := range p.balancers {
		b.forward.Close()
	}
	for _, m := range p.booted() {
		m.Destroy()
	}
}

// listenAddress is where something listens that has only a private address.
func (p *Plane) listenAddress(private netip.Addr) (netip.Addr, error) {
	if p.opts.Routed.Contains(private) {
		return private, nil
	}
	return p.opts.Address()
}
