package live

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Hardware is what a machine reports of itself, in maintenance mode or as a node. Fields that it does not report are empty.
type Hardware struct {
	// Maintenance says that it waits for a config. Fingerprint is then that of its certificate, as its console shows it.
	Maintenance bool   `json:"maintenance,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"`
	// Callers has the address from which a machine in maintenance mode sees the reader. Behind NAT, it also has those of its other clients.
	Callers []netip.Addr `json:"-"`
	// Version, Build and Schematic are those of cluster.System. BootID changes with every boot; only nodes report it.
	Version   string `json:"version"`
	Build     string `json:"build,omitempty"`
	Schematic string `json:"schematic,omitempty"`
	BootID    string `json:"bootID,omitempty"`
	// Stage is that of NodeProbe, but "installing" for as long as a machine with a config has not left its ISO.
	Stage string `json:"stage,omitempty"`
	// Platform is Talos' name for the image that runs, such as "metal".
	Platform   string `json:"platform"`
	SecureBoot bool   `json:"secureBoot,omitempty"`
	Arch       string `json:"arch"`
	UUID       string `json:"uuid,omitempty"`
	Serial     string `json:"serial,omitempty"`
	CPUs       int    `json:"cpus"`
	MemoryMiB  int    `json:"memoryMiB"`
	Links      []Link `json:"links"`
	// Disks are whole devices, without loop devices and those of the device mapper.
	Disks []Disk `json:"disks"`
	// Volumes and Static, the addresses of its links, are those of the config of a node.
	Volumes []Volume     `json:"volumes,omitempty"`
	Static  []netip.Addr `json:"static,omitempty"`
	// Failed are the volumes of its config that Talos has tried to set up, in vain.
	Failed []FailedVolume `json:"failedVolumes,omitempty"`
	// LacksVIPLink says that its config puts the virtual IP address on a link that is gone, or has no address.
	LacksVIPLink bool `json:"lacksVIPLink,omitempty"`
}

// System returns the Talos that runs.
func (h Hardware) System() cluster.System {
	return cluster.System{Version: h.Version, Build: h.Build, Schematic: h.Schematic}
}

// FailedVolume has Talos' name of a volume, and its error.
type FailedVolume struct {
	ID    string `json:"id"`
	Error string `json:"error"`
	// Located says that it has a device, and Undecrypted that the encryption of the config does not open what is on that.
	Located     bool `json:"located,omitempty"`
	Undecrypted bool `json:"undecrypted,omitempty"`
}

// Volume is a user volume, a raw volume or a swap volume of a node.
type Volume struct {
	// ID is Talos' name for it, such as u-data.
	ID string `json:"id"`
	// Partition says that it is one, and Directory that it lies on EPHEMERAL. Otherwise it is a whole disk.
	Partition bool `json:"partition,omitempty"`
	Directory bool `json:"directory,omitempty"`
	Swap      bool `json:"swap,omitempty"`
	// Locked says that it is encrypted, and is not known to have a key that works without the salt in STATE.
	Locked bool `json:"locked,omitempty"`
	// Open says that the node can use it.
	Open bool `json:"open,omitempty"`
}

// Link is a network interface.
type Link struct {
	Name string `json:"name"`
	// AltNames are its other names, which a config may use, too.
	AltNames []string `json:"-"`
	// MAC is the permanent address in lower case with colons. It is empty for a bond, a bridge or a VLAN.
	MAC string `json:"mac,omitempty"`
	// Addresses have their prefix lengths. A shared address of control planes is not among them.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	// Down says that it is switched off, or has no carrier.
	Down bool `json:"-"`
}

// Disk is a block device.
type Disk struct {
	// Device is its name in this boot, such as /dev/sda.
	Device  string `json:"device"`
	Bytes   uint64 `json:"bytes"`
	Model   string `json:"model,omitempty"`
	WWID    string `json:"wwid,omitempty"`
	Serial  string `json:"serial,omitempty"`
	BusPath string `json:"busPath,omitempty"`
	USB     bool   `json:"usb,omitempty"`
	// NoTransport says that Talos does not know how it is attached, as with some RAID controllers and hypervisors.
	NoTransport bool `json:"noTransport,omitempty"`
	// ReadOnly is also set for optical drives.
	ReadOnly bool `json:"readOnly,omitempty"`
	// Contents are the partition table, file systems and other formats that Talos has found on it. A blank disk has none.
	Contents []string `json:"contents,omitempty"`
	// System says that it has a META partition, so that Talos counts as installed on it.
	System bool `json:"system,omitempty"`
	// DataPartitions names the partitions of a system disk that are not Talos' own. They outlast a reset.
	DataPartitions []string `json:"dataPartitions,omitempty"`
}

// IDs returns the identifiers of a disk that outlast a boot, the most reliable first.
func (d Disk) IDs() []string {
	all := []string{cluster.DiskByWWID + d.WWID, cluster.DiskBySerial + d.Serial, cluster.DiskByPath + d.BusPath}
	return slices.DeleteFunc(all, func(id string) bool {
		return id == cluster.DiskByWWID || id == cluster.DiskBySerial || id == cluster.DiskByPath
	})
}

// DisksWith returns the disks that have an identifier.
func (h Hardware) DisksWith(id string) []Disk {
	return slices.DeleteFunc(slices.Clone(h.Disks), func(d Disk) bool { return !slices.Contains(d.IDs(), id) })
}

// DiskID returns the first identifier of a disk that no other disk of the machine has, empty if there is none. Talos reads a *
// as a wildcard, so an identifier with one does not count.
func (h Hardware) DiskID(d Disk) string {
	for _, id := range d.IDs() {
		if len(h.DisksWith(id)) == 1 && !strings.Contains(id, "*") {
			return id
		}
	}
	return ""
}

// LinkIn returns the first link with an address in a range, and that address.
func (h Hardware) LinkIn(subnet netip.Prefix) (Link, netip.Addr, bool) {
	for _, l := range h.Links {
		for _, a := range l.Addresses {
			if subnet.Contains(a.Addr()) {
				return l, a.Addr(), true
			}
		}
	}
	return Link{}, netip.Addr{}, false
}

// Is reports whether the machine has an identity. A UUID or serial number only excludes machines, since a product line may share one.
func (h Hardware) Is(i cluster.Identity) bool {
	return i.MAC != "" && slices.ContainsFunc(h.Links, func(l Link) bool { return l.MAC == i.MAC }) &&
		(i.UUID == "" || strings.EqualFold(i.UUID, h.UUID)) && (i.Serial == "" || i.Serial == h.Serial)
}

// Identity describes the machine for people, with all its MAC addresses.
func (h Hardware) Identity() cluster.Identity {
	var all []string
	for _, l := range h.Links {
		if l.MAC != "" {
			all = append(all, l.MAC)
		}
	}
	return cluster.Identity{MAC: strings.Join(all, " and "), UUID: h.UUID, Serial: h.Serial}
}

// RunningInstaller returns the installer of the system that a node of a pool reports. It is empty if that is not known.
func RunningInstaller(r cluster.Record, group, node string, h Hardware) string {
	wanted, has := r.Pinned.ForNode(group, node), r.Nodes[node].InstallerIn(h.BootID, h.System())
	counted := r.CountedSchematic(node, h.BootID, h.System())
	switch {
	case h.Version == wanted.TalosVersion && wanted.Schematic == cmp.Or(h.Schematic, counted) && (h.Schematic != "" || counted == cluster.CustomSchematic) &&
		!h.SecureBoot:
		return r.InstallerFor(node, wanted.InstallerImage)
	case h.Schematic != "" && (counted != cluster.CustomSchematic || h.SecureBoot):
		name, _ := strings.CutSuffix(cluster.ParseInstaller(r.Pinned.InstallerImage).Repository, "/"+r.Pinned.Schematic)
		if name = strings.TrimSuffix(cluster.OnPlatform(name+"/", h.Platform), "/"); h.SecureBoot {
			name += "-secureboot"
		}
		return name + "/" + h.Schematic + ":" + h.Version
	case has.Schematic() != "" || has.Repository == "":
		return ""
	case has.Version() == "" && has.Tag+has.Digest != "":
		return has.String()
	}
	return cluster.ParseInstaller(has.Following(h.Version)).For(h.Version)
}
