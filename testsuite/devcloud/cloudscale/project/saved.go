package project

import (
	"context"
	"encoding/json"
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// saved is a project at rest. The maps hold, by UUID, what resources do not export.
type saved struct {
	Servers     []Server
	Groups      []ServerGroup
	Volumes     []Volume
	Snapshots   []Snapshot
	Networks    []Network
	Subnets     []Subnet
	Routers     []Router
	FloatingIPs []FloatingIP
	Images      []Image
	Imports     []Import
	Users       []ObjectsUser
	Balancers   []LoadBalancer
	Pools       []Pool
	Members     []Member
	Listeners   []Listener
	Monitors    []Monitor

	UserData map[string][]byte
	Root     map[string]bool
	Cursor   map[string]netip.Addr
	Boots    map[string]guest.Image
	Ports    map[string]map[string]netip.Addr

	NextAddress   int
	UsedAddresses map[netip.Addr]bool
	Journal       []Action
}

// Save returns all resources and the log, for Load. It refuses while a resource is in a transition, which nothing
// would end after Load.
func (pr *Project) Save() ([]byte, error) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if name := pr.changing(); name != "" {
		return nil, refuse(Busy, "%s is changing", name)
	}
	return json.Marshal(saved{
		Servers: pr.Servers.copies(), Groups: pr.Groups.copies(), Volumes: pr.Volumes.copies(), Snapshots: pr.Snapshots.copies(),
		Networks: pr.Networks.copies(), Subnets: pr.Subnets.copies(), Routers: pr.Routers.copies(), FloatingIPs: pr.FloatingIPs.copies(),
		Images: pr.Images.copies(), Imports: pr.Imports.copies(), Users: pr.Users.copies(), Balancers: pr.Balancers.copies(),
		Pools: pr.Pools.copies(), Members: pr.Members.copies(), Listeners: pr.Listeners.copies(), Monitors: pr.Monitors.copies(),

		UserData: byUUID(pr.Servers.table, func(v *Server) []byte { return v.userData }),
		Root:     byUUID(pr.Volumes.table, func(v *Volume) bool { return v.root }),
		Cursor:   byUUID(pr.Subnets.table, func(v *Subnet) netip.Addr { return v.cursor }),
		Boots:    byUUID(pr.Images.table, func(v *Image) guest.Image { return v.guest }),
		Ports:    byUUID(pr.Balancers.table, func(v *LoadBalancer) map[string]netip.Addr { return v.ports }),

		NextAddress: pr.addresses.next, UsedAddresses: pr.addresses.used, Journal: pr.journal,
	})
}

// changing returns the name of a resource in a transition, or nothing.
func (pr *Project) changing() string {
	for _, v := range pr.Servers.all() {
		if v.Status == Changing {
			return "server " + v.Name
		}
	}
	for _, v := range pr.Balancers.all() {
		if v.Status == Changing {
			return "load balancer " + v.Name
		}
	}
	for _, v := range pr.Snapshots.all() {
		if v.Status != "available" {
			return "snapshot " + v.Name
		}
	}
	for _, v := range pr.Imports.all() {
		if v.Status == "started" || v.Status == "in_progress" {
			return "import " + v.Name
		}
	}
	return ""
}

// Load fills a new project with what Save returned. Load balancers forward again, and the booter gets the servers
// that ran.
func (pr *Project) Load(data []byte) error {
	var s saved
	if err := json.Unmarshal(data, &s); err != nil {
		return err
	}
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.addresses.next, pr.addresses.used, pr.journal = s.NextAddress, s.UsedAddresses, s.Journal
	pr.Groups.fill(s.Groups, nil)
	pr.Volumes.fill(s.Volumes, func(v *Volume) { v.root = s.Root[v.UUID] })
	pr.Snapshots.fill(s.Snapshots, nil)
	pr.Networks.fill(s.Networks, nil)
	pr.Subnets.fill(s.Subnets, func(v *Subnet) { v.cursor = s.Cursor[v.UUID] })
	pr.Routers.fill(s.Routers, nil)
	pr.FloatingIPs.fill(s.FloatingIPs, nil)
	pr.Images.fill(s.Images, func(v *Image) { v.guest = s.Boots[v.UUID] })
	pr.Imports.fill(s.Imports, nil)
	pr.Users.fill(s.Users, nil)
	pr.Pools.fill(s.Pools, nil)
	pr.Members.fill(s.Members, nil)
	pr.Listeners.fill(s.Listeners, nil)
	pr.Monitors.fill(s.Monitors, nil)
	pr.Servers.fill(s.Servers, func(v *Server) {
		v.userData, v.machine = s.UserData[v.UUID], &guest.Machine{}
		v.ctx, v.cancel = context.WithCancel(pr.ctx)
		if boot := pr.Servers.guestSpec(v); v.Status == Running {
			pr.background(func(context.Context) { v.machine.PowerOn(func() guest.Guest { return pr.Servers.boot(boot) }) })
		}
	})
	pr.Balancers.fill(s.Balancers, func(v *LoadBalancer) {
		v.ports = s.Ports[v.UUID]
		pr.Balancers.prepare(v)
		pr.Balancers.reconfigure(v)
	})
	return nil
}

func byUUID[T resource, V any](t table[T], field func(T) V) map[string]V {
	out := map[string]V{}
	for _, v := range t.all() {
		out[v.meta().UUID] = field(v)
	}
	return out
}

// fill adds resources, and calls complete, unless it is nil, for each. The caller holds the lock.
func (c *collection[E, P]) fill(rows []E, complete func(P)) {
	for i := range rows {
		c.add(&rows[i])
		if complete != nil {
			complete(&rows[i])
		}
	}
}
