package machines

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

const (
	// sharedHost is the last byte of an address that no machine gets, for the control planes to share. The machines follow it.
	sharedHost   = 10
	mostMachines = 254 - sharedHost
	// plainSchematic is the Image Factory's id of Talos without extensions.
	plainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
)

// pool is the machines that belong to no cloud.
type pool struct {
	fleet   *talosnode.Fleet
	network netip.Prefix

	mu       sync.Mutex
	machines []poolMachine
}

// poolMachine is a machine as the control API shows it.
type poolMachine struct {
	ID      string           `json:"id"`
	Address netip.Addr       `json:"address"`
	MAC     string           `json:"mac"`
	State   string           `json:"state"`
	Disks   []talosnode.Disk `json:"disks"`
	Console []string         `json:"console"`
}

// register adds the control API of the pool:
//
//	GET, POST /_devcloud/guests/pool           its machines; more of them
//	POST      /_devcloud/guests/pool/{id}/off  and …/on
func (p *pool) register(mux *http.ServeMux) {
	mux.HandleFunc("GET /_devcloud/guests/pool", p.list)
	mux.HandleFunc("POST /_devcloud/guests/pool", p.add)
	for word, press := range map[string]func(*talosnode.Node){"off": (*talosnode.Node).PowerOff, "on": (*talosnode.Node).PowerOn} {
		mux.HandleFunc("POST /_devcloud/guests/pool/{id}/"+word, func(rw http.ResponseWriter, r *http.Request) {
			if !slices.ContainsFunc(p.all(), func(m poolMachine) bool { return m.ID == r.PathValue("id") }) {
				reply(rw, http.StatusNotFound, detail("the pool has no such machine"))
				return
			}
			press(p.fleet.Node(r.PathValue("id")))
			rw.WriteHeader(http.StatusNoContent)
		})
	}
}

func (p *pool) all() []poolMachine {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]poolMachine{}, p.machines...)
}

func (p *pool) list(rw http.ResponseWriter, _ *http.Request) {
	machines := p.all()
	for i := range machines {
		m, n := &machines[i], p.fleet.Node(machines[i].ID)
		m.State, m.Disks, m.Console = n.State(), n.Disks(), n.Log()
	}
	reply(rw, http.StatusOK, map[string]any{"network": p.network, "vip": p.address(0), "machines": machines})
}

func (p *pool) add(rw http.ResponseWriter, r *http.Request) {
	var in struct {
		Count   int    `json:"count"`
		Talos   string `json:"talos"`
		OneDisk bool   `json:"oneDisk"`
	}
	err := decode(r, &in)
	if err == nil {
		err = p.boot(in.Count, in.Talos, in.OneDisk)
	}
	if err != nil {
		reply(rw, http.StatusBadRequest, detail(err.Error()))
		return
	}
	p.list(rw, r)
}

// address returns that of a machine by its number, and the shared one for 0.
func (p *pool) address(number int) netip.Addr {
	a := p.network.Addr().As4()
	a[3] = byte(sharedHost + number)
	return netip.AddrFrom4(a)
}

// boot powers on more machines with the ISO of a Talos version. The disk with data comes first, where an installation that names no disk would go.
func (p *pool) boot(count int, version string, oneDisk bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if room := mostMachines - len(p.machines); count < 1 || count > room {
		return fmt.Errorf("count: want 1 to %d", room)
	}
	if !slices.Contains(factory.Versions(), version) {
		return fmt.Errorf("talos: the Image Factory has no version %q", version)
	}
	for range count {
		n := len(p.machines) + 1
		m := poolMachine{ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", n), Address: p.address(n), MAC: fmt.Sprintf("52:54:00:00:00:%02x", n)}
		disks := []talosnode.Disk{
			{
				Name: "sda", Bytes: 500 << 30, Serial: fmt.Sprint("DATA-", n), Transport: "sata", Format: "gpt",
				Partitions: []talosnode.Partition{{Label: "data", Format: "xfs", Bytes: 499 << 30}},
			},
			{Name: "sdb", Bytes: 50 << 30, Serial: fmt.Sprint("BLANK-", n), Transport: "sata"},
		}
		if oneDisk {
			disks = disks[1:]
			disks[0].Name = "sda"
		}
		p.fleet.BootMetal(guest.Server{
			UUID: m.ID, Name: fmt.Sprint("talos-", n), VCPUs: 4, MemoryMiB: 8 << 10, DiskGiB: 50, Loopback: m.Address, Public: true,
			Image: guest.Image{Schematic: plainSchematic, TalosVersion: version, Arch: "amd64", Firmware: "uefi"},
		}, talosnode.Hardware{MACs: []string{m.MAC}, UUID: m.ID, Disks: disks})
		p.machines = append(p.machines, m)
	}
	return nil
}
