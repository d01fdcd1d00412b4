package world

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// NewSystemDisk gives a machine a blank disk with a serial number in place of the one that has Talos, and boots a version of Talos from an ISO.
func (w *World) NewSystemDisk(name, serial, version string) {
	w.change(func() {
		b := w.box(name)
		if i := slices.IndexFunc(b.Disks, func(d Disk) bool { return d.Data == talosData }); i >= 0 {
			b.Disks[i] = Disk{Serial: serial}
		}
		if b.node != nil {
			b.node.struck = time.Now()
		}
	})
	w.BootISO(name, version, nil)
}

// NewMainboard gives a machine another MAC address and UUID, and switches it on. It keeps its address and its disks, so a node boots as the same
// node. For a mainboard with a blank disk, call NewSystemDisk too.
func (w *World) NewMainboard(name, mac, uuid string) {
	w.PowerBox(name, false)
	w.change(func() {
		b := w.box(name)
		b.MAC, b.UUID = mac, uuid
	})
	w.PowerBox(name, true)
}

// hasClaim reports whether a claim is that of the machine. A node keeps its claim when it gets a new mainboard.
func (b *box) hasClaim(c cluster.Claim) bool {
	return c.MAC == b.MAC || b.node != nil && !c.Free() && c.Use.MachineID == b.node.Ref.ID
}
