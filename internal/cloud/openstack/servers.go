package openstack

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var servers = collection[server]{of: nova, what: "server", path: "servers", one: "server", many: "servers", detail: "/detail"}

// server is one of Nova.
type server struct {
	record
	Created moment `json:"created"`
	// Metadata is nil if the database of the server's cell does not answer.
	Metadata map[string]string `json:"metadata"`
	Zone     string            `json:"OS-EXT-AZ:availability_zone"`
	Host     string            `json:"hostId"`
	Task     string            `json:"OS-EXT-STS:task_state"`
	Launched string            `json:"OS-SRV-USG:launched_at"`
	Flavor   struct {
		Name string `json:"original_name"`
	} `json:"flavor"`
	Fault struct {
		Message string `json:"message"`
	} `json:"fault"`
	// Addresses are by the names of networks. A server that is being built shows none.
	Addresses map[string][]struct {
		Addr string `json:"addr"`
		Type string `json:"OS-EXT-IPS:type"`
	} `json:"addresses"`
	Volumes []struct {
		ID   string `json:"id"`
		Goes bool   `json:"delete_on_termination"`
	} `json:"os-extended-volumes:volumes_attached"`
}

func (s *server) tags() map[string]string { return respelt(s.Metadata, plainPrefix, cluster.TagPrefix) }

func (s *server) tag(key string) string { return s.Metadata[plainKey(key)] }

// readable returns an error for a server of which Nova shows only the id.
func (s *server) readable(op string) error {
	if s.Metadata == nil {
		return fault.New(fault.Unavailable, op, "the cloud cannot read server %s: a database of its compute service does not answer", s.ID)
	}
	return nil
}

// listServers returns all of the project. While the database of a cell does not answer, a list with a filter, a limit or a marker succeeds
// without the cell's servers. Only the first page of a plain list shows that they exist. So the list is never filtered, and its first page
// is read again after others.
func (c *client) listServers(ctx context.Context) ([]server, error) {
	all, pages, err := servers.pages(ctx, c, nil)
	var again []server
	if err == nil && pages > 1 && !slices.ContainsFunc(all, func(s server) bool { return s.Metadata == nil }) {
		again, _, err = servers.page(ctx, c, nil)
	}
	for _, s := range slices.Concat(all, again) {
		err = cmp.Or(err, s.readable("list servers"))
	}
	return all, err
}

// allServers returns a complete list, which callers must not change.
func (c *client) allServers(ctx context.Context) ([]server, error) {
	return cloud.OncePerBatch(ctx, "servers", func() ([]server, error) { return c.servers.Get(ctx, "list servers", "") })
}

// serversOf returns the servers that are machines of an owner.
func (c *client) serversOf(ctx context.Context, owner cloud.Owner) ([]server, error) {
	if owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list servers", "the owner has no cluster uid")
	}
	all, err := c.allServers(ctx)
	var out []server
	for i := range all {
		if s := &all[i]; s.tag(cluster.TagCluster) == owner.Cluster.UID && s.tag(cluster.TagMachine) != "" &&
			(owner.Group == "" || s.tag(cluster.TagGroup) == owner.Group) {
			out = append(out, *s)
		}
	}
	return out, err
}

// serversNamed returns all servers with the identity of a machine, the one to keep first.
func (c *client) serversNamed(ctx context.Context, ref cloud.MachineRef) ([]server, error) {
	if ref.ID == "" {
		return nil, fault.New(fault.Internal, "find server", "a machine needs an id and a cluster uid")
	}
	found, err := c.serversOf(ctx, ref.Owner)
	found = slices.DeleteFunc(found, func(s server) bool { return s.tag(cluster.TagMachine) != ref.ID })
	slices.SortFunc(found, keptFirst)
	return found, err
}

// keptFirst orders duplicates: the oldest that has neither failed nor is being deleted comes first. Every process finds the same order.
func keptFirst(a, b server) int {
	rank := map[cloud.MachineState]int{cloud.MachineFailed: 1, cloud.MachineDeleting: 2}
	return cmp.Or(rank[a.state()]-rank[b.state()], a.Created.Compare(b.Created.Time), strings.Compare(a.ID, b.ID))
}

// state converts the statuses of Nova (its guide, "Server concepts"). A server that is being deleted keeps its status. One in a
// rescue system is not running Talos.
func (s *server) state() cloud.MachineState {
	if s.Task == "deleting" || s.Task == "soft-deleting" {
		return cloud.MachineDeleting
	}
	switch s.Status {
	case "ACTIVE", "MIGRATING", "PASSWORD", "REBOOT", "HARD_REBOOT", "VERIFY_RESIZE":
		return cloud.MachineRunning
	case "BUILD":
		return cloud.MachineCreating
	case "SHUTOFF", "PAUSED", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED", "RESCUE":
		return cloud.MachineStopped
	case "DELETED", "SOFT_DELETED":
		return cloud.MachineDeleting
	case "ERROR":
		return cloud.MachineFailed
	}
	return cloud.MachineUnknown
}

// addresses returns the first IPv4 addresses of each type that Nova shows. Nova does not say which network is public, so a server has
// that in its tags. Of an adopted one the address itself has to tell.
func (s *server) addresses() (floating, public, private string) {
	subnet, err := netip.ParsePrefix(s.tag(tagSubnet))
	direct := s.tag(tagPublic)
	_, named := s.Addresses[direct] // it may have been renamed
	for _, network := range slices.Sorted(maps.Keys(s.Addresses)) {
		for _, a := range s.Addresses[network] {
			switch addr, _ := netip.ParseAddr(a.Addr); {
			case !addr.Is4():
			case a.Type == "floating":
				floating = cmp.Or(floating, a.Addr)
			case named && network == direct:
				public = cmp.Or(public, a.Addr)
			case subnet.Contains(addr), err != nil && addr.IsPrivate():
				private = cmp.Or(private, a.Addr)
			case !named && (direct != "" || err != nil):
				public = cmp.Or(public, a.Addr)
			}
		}
	}
	return floating, public, private
}

// awaitsAddress reports whether a server runs, and Nova does not show the floating IP that was allocated for it.
func (s *server) awaitsAddress() bool {
	floating, _, _ := s.addresses()
	return s.tag(tagAddress) != "" && floating != s.tag(tagAddress) && s.state() == cloud.MachineRunning
}

// machine converts a server. It does not know yet whether a floating IP leads to it.
func (s *server) machine() cloud.Machine {
	tags := s.tags()
	floating, public, private := s.addresses()
	m := cloud.Machine{
		Ref: cloud.RefOf(tags, s.ID), Name: s.Name, ProviderID: facts.Specifics.ProviderIDPrefix() + s.ID, Role: cluster.Role(tags[cluster.TagRole]),
		Zone: cmp.Or(s.Zone, tags[tagZone]), Flavor: s.Flavor.Name, ImageID: tags[cluster.TagImage], State: s.state(), CreatedAt: s.Created.Time,
		Public: cmp.Or(tags[tagAddress], public), Private: private,
	}
	if tags[cluster.TagImage] == "" { // adopted
		m.Public = cmp.Or(floating, public)
	}
	// A flavor's own disk may be larger than what was requested, and cannot change. SetDiskSizes reads the size of a volume.
	m.Details.DiskGiB, _ = strconv.Atoi(tags[tagDisk])
	m.Details.DataGiB, _ = strconv.Atoi(tags[tagData])
	if m.State == cloud.MachineUnknown || m.State == cloud.MachineStopped && s.Status != "SHUTOFF" {
		m.Note = "the cloud reports " + safe(s.Status)
	}
	if m.State != cloud.MachineFailed {
		return m
	}
	why := refusalOf(s.Fault.Message)
	if why.Kind == fault.Capacity && m.Role == cluster.RoleControlPlane && tags[tagSpread] != "" {
		why.Message += " Each control plane needs a host of its own; if the cloud has too few, " + string(remedy.ShareHosts())
	}
	if m.Note = "the cloud reports ERROR: " + why.Message; s.Launched == "" && s.Fault.Message != "" {
		m.Refusal = why
	}
	return m
}

// explained returns a failed server with its fault. A list has only the faults in the database of Nova's API process (fill_faults), and
// so never that of a server without a host. Nova also records the status a moment before the fault.
func (m *machines) explained(ctx context.Context, s server) (server, error) {
	for n := 0; n < 2 && s.state() == cloud.MachineFailed && s.Launched == "" && s.Fault.Message == ""; n++ {
		if err := httpcall.Pause(ctx, time.Duration(n)*m.calls.Waits.Poll); err != nil {
			return s, err
		}
		read, err := servers.get(ctx, m.client, s.ID)
		if fault.Is(err, fault.NotFound) {
			break
		}
		if err != nil || read.Metadata == nil {
			return s, cmp.Or(err, read.readable("read server"))
		}
		s = read
	}
	return s, nil
}
