package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

const servers = "/compute/v2.1/servers"

// server is what Nova shows an administrator.
type server struct {
	ID, Name, Status string
	Task             string `json:"OS-EXT-STS:task_state"`
	Zone             string `json:"OS-EXT-AZ:availability_zone"`
	UserData         []byte `json:"OS-EXT-SRV-ATTR:user_data"`
	// Image is "" if the server boots from a volume.
	Image   any
	Volumes []struct{ ID string } `json:"os-extended-volumes:volumes_attached"`
	Flavor  struct {
		Name             string `json:"original_name"`
		VCPUs, RAM, Disk int
	}
}

// image has the properties by which a machine knows what it boots.
type image struct {
	ID           string
	Source       string `json:"image_id"` // in the copy that a volume has
	Schematic    string `json:"ichor_schematic"`
	Version      string `json:"ichor_version"`
	Architecture string
	Firmware     string `json:"hw_firmware_type"`
}

// machine is what runs on a server.
type machine struct {
	guest.Machine
	id string
	// loopback is where it listens, from its first boot until it is destroyed. The plane's lock guards it.
	loopback netip.Addr
	// off says that the server was last seen stopped. Only the watching goroutine uses it.
	off bool
}

// machine returns that of a server, which may never have run.
func (p *Plane) machine(id string) *machine {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.machines[id] == nil {
		p.machines[id] = &machine{id: id}
	}
	return p.machines[id]
}

// booted returns the machines that have run and are not destroyed.
func (p *Plane) booted() []*machine {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(p.machines)), func(m *machine) bool { return !m.loopback.IsValid() })
}

// Console returns the console of a server.
func (p *Plane) Console(id string) []string { return p.machine(id).Console() }

func (p *Plane) destroy(id string) {
	m := p.machine(id)
	m.Destroy()
	p.mu.Lock()
	defer p.mu.Unlock()
	m.loopback = netip.Addr{}
}

// readServers makes the machines follow their servers. A status such as UNKNOWN changes nothing.
func (p *Plane) readServers(ctx context.Context) (bool, error) {
	all, err := openstack.List[server](ctx, p.opts.Admin, servers+"/detail?all_tenants=1&project_id="+p.opts.Project, "servers")
	if err != nil {
		return false, err
	}
	settled := true
	var fresh []server
	for _, s := range all {
		settled = settled && s.Task == "" && s.Status != "BUILD"
		m := p.machine(s.ID)
		switch g, gone := m.Current(); {
		case gone || p.booter == nil:
		case s.Status == "ACTIVE" && g == nil:
			fresh = append(fresh, s)
		case s.Status == "ACTIVE" && m.off:
			m.off = false
			g.PowerOn()
		case s.Status == "SHUTOFF" && g != nil:
			m.off = true
			m.PowerOff()
		}
	}
	p.noteGone("server", func(id string) bool { return slices.ContainsFunc(all, func(s server) bool { return s.ID == id }) })
	return settled, errors.Join(p.destroyMissing(ctx, all), p.bootAll(ctx, fresh))
}

// destroyMissing asks for each server that a list lacks: while the database of a cell is down, a filtered list is empty.
func (p *Plane) destroyMissing(ctx context.Context, listed []server) error {
	for _, m := range p.booted() {
		if slices.ContainsFunc(listed, func(s server) bool { return s.ID == m.id }) {
			continue
		}
		err := p.opts.Admin.Do(ctx, http.MethodGet, servers+"/"+m.id, nil, nil)
		if refusal := (*openstack.StatusError)(nil); errors.As(err, &refusal) && refusal.Status == http.StatusNotFound {
			p.destroy(m.id)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (p *Plane) bootAll(ctx context.Context, fresh []server) error {
	if len(fresh) == 0 {
		return nil
	}
	if _, err := p.readPorts(ctx); err != nil {
		return err
	}
	var errs []error
	for _, s := range fresh {
		described, err := p.describe(ctx, s)
		if err != nil {
			errs = append(errs, fmt.Errorf("server %s: %w", s.Name, err))
			continue
		}
		m := p.machine(s.ID)
		m.PowerOn(func() guest.Guest {
			p.mu.Lock()
			m.loopback = described.Loopback
			p.mu.Unlock()
			p.opts.Log.Info("OpenStack: boot", "server", s.Name, "address", described.Loopback)
			p.note("server_is_running", s.ID)
			return p.booter.Boot(described)
		})
	}
	return errors.Join(errs...)
}

// describe returns what a machine finds in its hardware and on its config drive. That has no floating IP.
func (p *Plane) describe(ctx context.Context, s server) (g guest.Server, err error) {
	from, size, err := p.bootDisk(ctx, s)
	if err != nil {
		return g, err
	}
	g = guest.Server{
		UUID: s.ID, Name: s.Name + ".novalocal", Label: s.Name, Zone: s.Zone, UserData: s.UserData,
		Flavor: s.Flavor.Name, VCPUs: s.Flavor.VCPUs, MemoryMiB: s.Flavor.RAM, DiskGiB: size,
		Image: guest.Image{
			UUID: cmp.Or(from.Source, from.ID), Schematic: from.Schematic, TalosVersion: from.Version, Platform: "openstack", Arch: "amd64",
			UserDataHandling: "pass-through", Firmware: from.Firmware,
		},
	}
	if from.Architecture == "aarch64" {
		g.Image.Arch = "arm64"
	}
	g.Image.Extensions, _ = p.opts.Extensions(from.Schematic, from.Version)
	p.mu.Lock()
	g.Loopback, g.Private = p.network.fixed(s.ID)
	p.mu.Unlock()
	switch {
	case g.Loopback.IsValid():
		g.Public = true
	case len(g.Private) == 0:
		err = errors.New("it has no port")
	default:
		g.NAT = true
		g.Loopback, err = p.listenAddress(g.Private[0])
	}
	return g, err
}

// bootDisk returns the image on the first disk of a server, and its size in GiB.
func (p *Plane) bootDisk(ctx context.Context, s server) (from image, size int, err error) {
	if named, ok := s.Image.(map[string]any); ok {
		err = p.opts.Admin.Do(ctx, http.MethodGet, fmt.Sprint("/image/v2/images/", named["id"]), nil, &from)
		return from, s.Flavor.Disk, err
	}
	if len(s.Volumes) == 0 {
		return from, 0, errors.New("it has neither an image nor a volume")
	}
	var answer struct {
		Volume struct {
			Size  int
			Image image `json:"volume_image_metadata"`
		}
	}
	err = p.opts.Admin.Do(ctx, http.MethodGet, "/volume/v3/volumes/"+s.Volumes[0].ID, nil, &answer)
	return answer.Volume.Image, answer.Volume.Size, err
}
