package world

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// NewSystemDisk gives a machine a blank disk with a serial number in place of the one that has Talos, and boots a version of Talos from an ISO.
func (w *World) NewSystemDisk(name, serial, version string) {
	w.change(func() {
		b := w.box(name)
		if i := slices.IndexFunc(b.Disks, func(d Disk) bool { return d.Data == talosData }); i >= 0 {
			b.Disks[i] = Disk{Serial: serial}
			w.loseState(b, nil, func(v *volume) bool { return v.disk == i })
		}
		if b.node != nil {
			b.node.struck = time.Now()
		}
	})
	w.BootISO(name, version, nil)
}

// NewMainboard gives a machine another MAC address and UUID, and switches it on. It keeps its lease and its disks, so a node boots as the same
// node, but stays silent if its config gives a static address to the former MAC address.
func (w *World) NewMainboard(name, mac, uuid string) {
	w.PowerBox(name, false)
	w.change(func() {
		b := w.box(name)
		if m := b.node; m != nil {
			_, static := m.saved.staticAddress(netip.MustParseAddr(b.Address))
			m.lacksLink = m.lacksLink || static && strings.Contains(m.saved.text, b.MAC)
			m.lostMACs = append(m.lostMACs, b.MAC)
		}
		b.MAC, b.UUID, b.board = mac, uuid, b.board+1
		for _, v := range b.volumes {
			if v.data && len(v.keys) > 0 && !slices.ContainsFunc(v.keys, func(k volumeKey) bool { return b.opens(v, k) }) {
				v.data, w.losses = false, append(w.losses, Loss{Box: name, Volume: v.id})
			}
		}
	})
	w.PowerBox(name, true)
}

// lacksVIP reports whether a node that is up has its virtual IP address on the alias of a former mainboard's link.
func (m *machine) lacksVIP() bool {
	for _, mac := range m.lostMACs {
		for _, alias := range m.active.provider.NetworkLinkAliasConfigs() {
			for _, vip := range m.active.provider.NetworkVirtualIPConfigs() {
				if vip.Link() == alias.Name() && strings.Contains(alias.LinkSelector().String(), mac) {
					return true
				}
			}
		}
	}
	return false
}

// ResetAtConsole is the entry of the boot menu that wipes STATE and EPHEMERAL.
func (w *World) ResetAtConsole(name string) {
	w.change(func() {
		b := w.box(name)
		w.loseState(b, nil, func(*volume) bool { return false })
		w.leaveCluster(b.node)
	})
}

// leaveCluster reboots a machine that has lost its config.
func (w *World) leaveCluster(m *machine) {
	w.halt(m)
	m.gone, m.box.node, m.box.system = true, nil, m.system
	w.bootToMaintenance(m.box)
}

// hasClaim reports whether a claim is that of the machine. A node keeps its claim when it gets a new mainboard.
func (b *box) hasClaim(c cluster.Claim) bool {
	return c.MAC == b.MAC || b.node != nil && !c.Free() && c.Use.MachineID == b.node.Ref.ID
}
