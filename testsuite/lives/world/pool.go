package world

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Times of a machine of a pool.
const (
	// writeTime is how long the installer of an ISO takes, and firmwareTime what a reboot takes beyond bootTime.
	writeTime    = 40 * time.Second
	firmwareTime = 30 * time.Second
)

// PoolTimes are the durations of the steps from maintenance mode to a cluster. Leader is how long the controller manager and the
// scheduler must have kept their leases before a control plane counts as healthy.
type PoolTimes struct{ Install, Reboot, Services, Voter, Leader time.Duration }

// TimesOfAPool returns those of this simulator.
func TimesOfAPool() PoolTimes {
	return PoolTimes{Install: writeTime, Reboot: firmwareTime + bootTime, Services: serviceTime, Voter: learnTime, Leader: 30 * time.Second}
}

// CriticalPath is the time of a creation in which all machines get their configs at once, and etcd is bootstrapped as soon as they have
// rebooted. The other control planes become voters one by one, while kubelets and API servers start and leaders prove themselves.
func (t PoolTimes) CriticalPath(controlPlanes int) time.Duration {
	return t.Install + t.Reboot + max(t.Services+t.Leader, time.Duration(controlPlanes-1)*t.Voter)
}

// Box is a machine that people own. It begins in maintenance mode, booted from an ISO.
type Box struct {
	Name, Address, MAC, UUID string
	// Talos is the version of the ISO.
	Talos string
	Disks []Disk
	// Shuffles gives its disks other device names in each boot.
	Shuffles bool
}

// Disk is a disk of a Box.
type Disk struct {
	Serial string
	// Data is the format of what people have on it; empty for none.
	Data string
	// Installs counts how often Talos has overwritten it.
	Installs int
	// mayErase says that people allow one installation over its data.
	mayErase bool
}

// box is the state of a Box. Between its config and its reset it is a machine, too.
type box struct {
	Box
	system system
	node   *machine
	// waits says that it answers in maintenance mode.
	waits, off bool
	boots      int
	// configs counts the configs that it has accepted in maintenance mode.
	configs int
	// ignoresResets says that it gets its config again after a reset.
	ignoresResets bool
	// writing is since when the ISO installs Talos, and zero at other times.
	writing time.Time
	// salt stands for the one in STATE. mayLose are the ids of the volumes that people give up for its next reset.
	volumes []*volume
	salt    int
	mayLose []string
	// board counts its former mainboards.
	board int
}

// plainSchematic is the Image Factory's id of Talos without extensions.
const plainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

// AddBox adds a machine.
func (w *World) AddBox(b Box) {
	b.Disks = slices.Clone(b.Disks)
	w.change(func() { w.boxes = append(w.boxes, &box{Box: b, system: plainSystem(b.Talos), waits: true}) })
}

// BoxState is what a test sees of a Box.
type BoxState struct {
	Box
	// Maintenance says that it waits for a config, with a certificate that has the Fingerprint. Configs counts those that it has accepted.
	Maintenance bool
	Fingerprint string
	Configs     int
}

// Box returns the state of a machine.
func (w *World) Box(name string) BoxState {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.box(name)
	out := BoxState{Box: b.Box, Maintenance: b.waits && !b.off, Fingerprint: b.fingerprint(), Configs: b.configs}
	out.Disks, out.Talos = slices.Clone(b.Disks), b.system.version
	return out
}

func (w *World) box(name string) *box {
	return firstOf(w.boxes, func(b *box) bool { return b.Name == name })
}

// MoveBoxes gives machines other addresses, by their names, as a DHCP server does.
func (w *World) MoveBoxes(addresses map[string]string) {
	w.change(func() {
		for name, address := range addresses {
			b := w.box(name)
			if b.Address = address; b.node != nil {
				b.node.takeAddress()
			}
		}
	})
}

// PowerBox switches a machine on or off.
func (w *World) PowerBox(name string, on bool) {
	w.change(func() {
		b := w.box(name)
		switch b.off = !on; {
		case b.node == nil && on:
			w.bootToMaintenance(b)
		case on:
			w.restart(b.node)
		case b.node != nil:
			b.node.struck = time.Now()
			w.halt(b.node)
		}
	})
}

// BootISO wipes the disks with Talos, and boots a version of it from an ISO. It gives data to the disks with some serial numbers.
func (w *World) BootISO(name, version string, data map[string]string) {
	w.change(func() {
		b := w.box(name)
		w.loseState(b, nil, func(v *volume) bool { return b.Disks[v.disk].Data == talosData || data[b.Disks[v.disk].Serial] != "" })
		for i := range b.Disks {
			if d := &b.Disks[i]; d.Data == talosData || data[d.Serial] != "" {
				d.Data = data[d.Serial]
			}
		}
		if b.node != nil {
			w.halt(b.node)
			b.node.gone, b.node = true, nil
		}
		b.system, b.waits, b.off, b.writing = plainSystem(version), true, false, time.Time{}
		b.boots++
	})
}

// MendBox brings back a machine that was killed. One that has vanished gets a new system disk, and boots a version of Talos from an ISO.
func (w *World) MendBox(name, version string) {
	w.mu.Lock()
	m := w.box(name).node
	gone := m == nil || m.gone
	w.mu.Unlock()
	if gone {
		w.BootISO(name, version, nil)
	} else {
		w.PowerBox(name, true)
	}
}

// AllowErase notes that people accept the loss of the data on a disk, once.
func (w *World) AllowErase(name, serial string) {
	w.change(func() {
		disks := w.box(name).Disks
		disks[slices.IndexFunc(disks, func(d Disk) bool { return d.Serial == serial })].mayErase = true
	})
}

// IgnoreResets makes a machine come back with its config, as a VM with user data does.
func (w *World) IgnoreResets(name string) { w.change(func() { w.box(name).ignoresResets = true }) }

func (w *World) bootToMaintenance(b *box) {
	b.waits = false
	w.after(firmwareTime+bootTime, func() {
		b.boots++
		b.waits = b.node == nil
	})
}

func (b *box) fingerprint() string {
	sum := sha256.Sum256(fmt.Append(nil, b.MAC, b.boots))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// talosData is the Data of a disk with Talos.
const talosData = "talosmeta"

func (b *box) installed() bool {
	return slices.ContainsFunc(b.Disks, func(d Disk) bool { return d.Data == talosData })
}

// hardware is what the machine reports.
func (b *box) hardware() live.Hardware {
	h := live.Hardware{
		Version: b.system.version, Build: b.system.build, Schematic: b.system.schematic,
		Platform: b.platform(), Arch: "amd64", UUID: b.UUID, CPUs: 4, MemoryMiB: 8 << 10,
		Links: []live.Link{{Name: "eth0", MAC: b.MAC, Addresses: []netip.Prefix{netip.PrefixFrom(netip.MustParseAddr(b.address()), 24)}}},
	}
	turn := 0
	if b.Shuffles {
		turn = b.boots + b.configs
	}
	for i, d := range b.Disks {
		disk := live.Disk{Device: fmt.Sprintf("/dev/sd%c", 'a'+(i+turn)%len(b.Disks)), Bytes: diskBytes, Serial: d.Serial, System: d.Data == talosData}
		if disk.System && time.Since(b.writing) < writeTime/2 { // the installer has not made the partitions yet
			disk.System = false
		} else if d.Data != "" {
			disk.Contents, disk.DataPartitions = []string{d.Data}, b.dataPartitions(i)
		}
		h.Disks = append(h.Disks, disk)
	}
	slices.SortFunc(h.Disks, func(a, b live.Disk) int { return strings.Compare(a.Device, b.Device) })
	return h
}
