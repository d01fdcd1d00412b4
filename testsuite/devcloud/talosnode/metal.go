package talosnode

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Hardware is what a machine has beside the processors and the memory of its guest.Server.
type Hardware struct {
	// MACs are the permanent addresses of eth0, eth1 and so on. The first link has the machine's addresses.
	MACs []string
	// NoPermanentMAC says that their driver reports only the current address.
	NoPermanentMAC bool
	// Bond joins them in bond0, which then has the addresses; all show the MAC of the first.
	Bond bool
	// UUID and Serial are what the firmware says. Several machines may have the same.
	UUID, Serial string
	Disks        []Disk
}

// Disk is a block device.
type Disk struct {
	// Name is that in /dev, such as "sda".
	Name                         string
	Bytes                        uint64
	Model, WWID, Serial, BusPath string
	// Transport is "sata", "nvme", "usb" or the like; empty means "virtio".
	Transport       string
	ReadOnly, CDROM bool
	// Format is what Talos' probe finds: "gpt", "ext4" and so on. It finds nothing on a blank disk, and on one with an MBR and partitions.
	Format     string
	Partitions []Partition
	// Unreadable makes the probe fail.
	Unreadable bool
	// Members are the disks on which it is built, as a RAID array or a multipath device is.
	Members []string
}

// Partition is a part of a Disk.
type Partition struct {
	Label, Format string
	Bytes         uint64
	// salt is set if all its keys are locked to STATE.
	salt string
}

// platformMetal is the platform of Talos' ISO.
const platformMetal = "metal"

// BootMetal powers on a machine with Talos' ISO, whose version and schematic are those of the server's image. It boots from the ISO while no disk
// has Talos. Its platform is "metal" unless the server names another. The server's UUID only names it in the fleet.
func (f *Fleet) BootMetal(s guest.Server, h Hardware) *Node {
	s.Platform = cmp.Or(s.Platform, platformMetal)
	s.Image.Platform = s.Platform

	n := newNode(f, s, h)
	n.iso = true
	f.add(n)

	return n
}

// cloudHardware is that of a cloud's server, whose disk is an image of Talos.
func cloudHardware(s guest.Server) Hardware {
	ip := s.Loopback.As16()
	disks := []Disk{Disk{Name: "vda", Bytes: uint64(s.DiskGiB) << 30, BusPath: "/pci0000:00/0000:00:04.0/virtio1"}.WithTalos()}

	for i, size := range s.DataGiB {
		bus := fmt.Sprintf("/pci0000:00/0000:00:%02x.0/virtio%d", 5+i, 2+i)
		disks = append(disks, Disk{Name: fmt.Sprintf("vd%c", 'b'+i), Bytes: uint64(size) << 30, BusPath: bus})
	}

	return Hardware{MACs: []string{fmt.Sprintf("52:54:00:%02x:%02x:%02x", ip[13], ip[14], ip[15])}, UUID: s.UUID, Disks: disks}
}

// WithTalos returns the disk as Talos' installer or its disk image leaves it, with the sizes of PartitionSizes in its imager/quirks.
func (d Disk) WithTalos() Disk {
	d.Format, d.Unreadable = "gpt", false
	d.Partitions = []Partition{
		{Label: constants.EFIPartitionLabel, Format: "vfat", Bytes: 2101 << 20},
		{Label: constants.MetaPartitionLabel, Format: "talosmeta", Bytes: metaBytes},
	}

	return d
}

const metaBytes = 1 << 20

// partition returns the name of the partition with an index from 0.
func (d Disk) partition(i int) string {
	if last := d.Name[len(d.Name)-1]; last >= '0' && last <= '9' {
		return fmt.Sprintf("%sp%d", d.Name, i+1)
	}

	return fmt.Sprintf("%s%d", d.Name, i+1)
}

// find returns the index of the partition with a label, or -1.
func (d Disk) find(label string) int {
	return slices.IndexFunc(d.Partitions, func(p Partition) bool { return p.Label == label })
}

// drives are the disks of a machine.
type drives []Disk

func (all drives) clone() drives {
	all = slices.Clone(all)
	for i := range all {
		all[i].Partitions = slices.Clone(all[i].Partitions)
	}

	return all
}

// system returns the first disk with Talos' META partition, nil if Talos is not installed.
//
// Source: metaMatch and MachineState.Installed of Talos.
func (all drives) system() *Disk {
	for i, d := range all {
		if at := d.find(constants.MetaPartitionLabel); at >= 0 && d.Format == "gpt" && d.Partitions[at].Bytes == metaBytes {
			return &all[i]
		}
	}

	return nil
}

// named returns the disk with a path such as /dev/sda, or nil.
func (all drives) named(path string) *Disk {
	if i := slices.IndexFunc(all, func(d Disk) bool { return "/dev/"+d.Name == path }); i >= 0 {
		return &all[i]
	}

	return nil
}

// Disks returns the disks with what is on them now.
func (n *Node) Disks() []Disk { return n.read().drives }

// SwapDisks gives two disks each other's names, as another order of detection does, and resets the machine.
func (n *Node) SwapDisks(i, j int) {
	n.PowerOff()
	n.write(func(d *disk) { d.drives[i].Name, d.drives[j].Name = d.drives[j].Name, d.drives[i].Name })
	n.PowerOn()
}

// Move resets the machine, which then has another loopback address. The fleet's Network must know that. To swap two addresses, power
// both machines off first.
func (n *Node) Move(to netip.Addr) {
	n.PowerOff()
	n.address.Store(&to)
	n.PowerOn()
}

// loopback is the address at which the machine listens.
func (n *Node) loopback() netip.Addr { return *n.address.Load() }

// Fingerprint returns that of the last certificate for maintenance mode, as the console shows it.
func (n *Node) Fingerprint() string {
	n.mu.Lock()
	defer n.mu.Unlock()

	return n.fingerprint
}
