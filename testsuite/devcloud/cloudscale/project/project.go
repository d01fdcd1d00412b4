// Package project simulates the one cloudscale.ch project of devcloud: its resources and their
// states, how long changes take, and which requests are refused. It does not depend on HTTP.
// All methods may be called concurrently; values they return are copies.
package project

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

// Project is a simulated project at cloudscale.ch.
type Project struct {
	clock    guest.Clock
	lat      Latencies
	wired    bool
	routed   netip.Prefix
	booter   guest.Booter
	client   *http.Client
	imageURL func(string) (string, error)
	describe DescribeFunc
	slow     func(string) bool
	net      *memnet.Network
	log      *slog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	limits    Limits
	addresses *addressPool
	lastStamp time.Time
	journal   []Action

	Servers     Servers
	Groups      Groups
	Volumes     Volumes
	Snapshots   Snapshots
	Networks    Networks
	Subnets     Subnets
	Routers     Routers
	FloatingIPs FloatingIPs
	Images      Images
	Imports     Imports
	Users       Users
	Balancers   Balancers
	Pools       Pools
	Members     Members
	Listeners   Listeners
	Monitors    Monitors
}

// Action is an event in the project.
type Action struct {
	Time    time.Time `json:"time"`
	Name    string    `json:"name"`    // "server_create"
	Subject string    `json:"subject"` // UUID
	Message string    `json:"message"`
	// Internal marks an event without a request, such as a server that has become running. The
	// project log of the API does not show it.
	Internal bool `json:"internal"`
}

// New returns an empty project. Close stops all that it runs.
func New(o Options) (*Project, error) {
	p, err := publicAddresses(o)
	if err != nil {
		return nil, err
	}
	pr := &Project{
		clock: guest.NewClock(o.Speed), lat: DefaultLatencies(), limits: o.Limits, addresses: p, wired: o.Wired.IsValid(), routed: o.Routed,
		booter: o.Booter, client: o.ImageClient, imageURL: o.ImageURL, describe: o.Describe, slow: o.Slow, net: o.Net, log: o.Log,
	}
	if o.Latencies != nil {
		pr.lat = *o.Latencies
	}
	if pr.client == nil {
		pr.client = &http.Client{Timeout: 30 * time.Second}
	}
	if pr.imageURL == nil {
		pr.imageURL = func(u string) (string, error) { return u, nil }
	}
	if pr.describe == nil {
		pr.describe = func(string) (guest.Image, bool) { return guest.Image{}, false }
	}
	if pr.slow == nil {
		pr.slow = func(string) bool { return false }
	}
	if pr.log == nil {
		pr.log = slog.New(slog.DiscardHandler)
	}
	pr.Servers = Servers{newCollection[Server](pr, "server")}
	pr.Groups = Groups{newCollection[ServerGroup](pr, "server_group")}
	pr.Volumes = Volumes{newCollection[Volume](pr, "volume")}
	pr.Snapshots = Snapshots{newCollection[Snapshot](pr, "volume_snapshot")}
	pr.Networks = Networks{newCollection[Network](pr, "network")}
	pr.Subnets = Subnets{newCollection[Subnet](pr, "subnet")}
	pr.Routers = Routers{newCollection[Router](pr, "router")}
	pr.FloatingIPs = FloatingIPs{newCollection[FloatingIP](pr, "floating_ip")}
	pr.Images = Images{newCollection[Image](pr, "custom_image")}
	pr.Imports = Imports{newCollection[Import](pr, "custom_image_import")}
	pr.Users = Users{newCollection[ObjectsUser](pr, "objects_user")}
	pr.Balancers = Balancers{newCollection[LoadBalancer](pr, "load_balancer")}
	pr.Pools = Pools{newCollection[Pool](pr, "load_balancer_pool")}
	pr.Members = Members{newCollection[Member](pr, "load_balancer_pool_member")}
	pr.Listeners = Listeners{newCollection[Listener](pr, "load_balancer_listener")}
	pr.Monitors = Monitors{newCollection[Monitor](pr, "load_balancer_health_monitor")}
	pr.ctx, pr.cancel = context.WithCancel(context.Background())
	return pr, nil
}

// SetBooter sets the booter for new servers. Options cannot hold it, because booters need the
// clock and the network of the project.
func (pr *Project) SetBooter(b guest.Booter) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.booter = b
}

// Clock returns the clock of the simulation.
func (pr *Project) Clock() guest.Clock { return pr.clock }

// Latencies returns how long things take, before scaling.
func (pr *Project) Latencies() Latencies { return pr.lat }

// Limits returns the quotas.
func (pr *Project) Limits() Limits {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.limits
}

// SetLimits replaces the quotas.
func (pr *Project) SetLimits(l Limits) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.limits = l
}

// Close removes everything and waits until nothing of it runs any more.
func (pr *Project) Close() {
	pr.Reset()
	pr.mu.Lock()
	pr.cancel()
	pr.mu.Unlock()
	pr.wg.Wait()
}

// Reset removes all resources and the log at once.
func (pr *Project) Reset() {
	pr.mu.Lock()
	var guests sync.WaitGroup
	for _, s := range pr.Servers.all() {
		pr.Servers.forget(s)
		guests.Go(s.machine.Destroy)
	}
	for _, b := range pr.Balancers.all() {
		pr.Balancers.forget(b)
		guests.Go(b.stop)
	}
	pr.Servers.table, pr.Groups.table, pr.Volumes.table = table[*Server]{}, table[*ServerGroup]{}, table[*Volume]{}
	pr.Snapshots.table, pr.Networks.table, pr.Subnets.table = table[*Snapshot]{}, table[*Network]{}, table[*Subnet]{}
	pr.FloatingIPs.table, pr.Images.table, pr.Imports.table = table[*FloatingIP]{}, table[*Image]{}, table[*Import]{}
	pr.Users.table, pr.Balancers.table, pr.Pools.table = table[*ObjectsUser]{}, table[*LoadBalancer]{}, table[*Pool]{}
	pr.Members.table, pr.Listeners.table, pr.Monitors.table = table[*Member]{}, table[*Listener]{}, table[*Monitor]{}
	pr.Routers.table, pr.journal = table[*Router]{}, nil
	pr.mu.Unlock()
	guests.Wait()
}

// Journal returns the project log since a time, oldest first.
func (pr *Project) Journal(since time.Time) []Action {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	out := []Action{}
	for _, a := range pr.journal {
		if !a.Internal && !a.Time.Before(since) {
			out = append(out, a)
		}
	}
	return out
}

// Timeline returns all events, internal ones included.
func (pr *Project) Timeline() []Action {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return append([]Action{}, pr.journal...)
}

// record logs the action of a request.
func (pr *Project) record(action string, m Meta) { pr.happened(action, m, false) }

// note logs an internal event.
func (pr *Project) note(action string, m Meta) { pr.happened(action, m, true) }

func (pr *Project) happened(action string, m Meta, internal bool) {
	pr.journal = append(pr.journal, Action{
		Time: time.Now().UTC(), Name: action, Subject: m.UUID, Message: action + " " + m.UUID + " " + m.Name, Internal: internal,
	})
	pr.log.Debug(action, "uuid", m.UUID, "name", m.Name)
}

// newMeta fills the common part; creation times are strictly increasing, so
// that "the oldest" is always one.
func (pr *Project) newMeta(name, zone string, tags map[string]string) Meta {
	now := time.Now().UTC().Truncate(time.Microsecond)
	if !now.After(pr.lastStamp) {
		now = pr.lastStamp.Add(time.Microsecond)
	}
	pr.lastStamp = now
	if tags == nil {
		tags = map[string]string{}
	}
	return Meta{UUID: uuid.NewString(), Name: name, Zone: zone, Tags: tags, CreatedAt: now}
}

// background runs f until it returns or the project is closed. The caller holds the lock.
func (pr *Project) background(f func(ctx context.Context)) {
	if pr.ctx.Err() != nil {
		return
	}
	pr.wg.Go(func() { f(pr.ctx) })
}

func pickZone(zone string) (string, error) {
	if zone == "" {
		return DefaultZone, nil
	}
	if !zoneExists(zone) {
		return "", invalid("zone", "Object with slug=%s does not exist.", zone)
	}
	return zone, nil
}

// IsKind reports whether err is a refusal of this kind.
func IsKind(err error, k Kind) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == k
}
