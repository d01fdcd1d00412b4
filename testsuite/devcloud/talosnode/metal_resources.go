package talosnode

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Indexes of links. The physical ones follow.
const (
	loopbackIndex = 1 + iota
	bondIndex
	firstLinkIndex
)

// publishHardware publishes the firmware's identity, the links and their addresses.
func (p *resourcePublisher) publishHardware() {
	h := p.s.node.hardware

	publish(p.s, hardware.NewSystemInformation(hardware.SystemInformationID), func(r *hardware.SystemInformation) {
		r.TypedSpec().UUID, r.TypedSpec().SerialNumber = h.UUID, h.Serial
	})

	link := func(name string, spec network.LinkStatusSpec) {
		if spec.Type == nethelpers.LinkEther { // Linux does not know the state of the loopback
			spec.OperationalState, spec.LinkState = nethelpers.OperStateUp, true
		}

		publish(p.s, network.NewLinkStatus(network.NamespaceName, name), func(r *network.LinkStatus) { *r.TypedSpec() = spec })
	}
	mac := func(i int) nethelpers.HardwareAddr {
		parsed, _ := net.ParseMAC(h.MACs[i]) // a link without an address has none

		return nethelpers.HardwareAddr(parsed)
	}

	link("lo", network.LinkStatusSpec{Index: loopbackIndex, Type: nethelpers.LinkLoopbck})
	p.publishAddress("lo", loopbackIndex, netip.MustParsePrefix("127.0.0.1/8"), nethelpers.ScopeHost)

	for i := range h.MACs {
		spec := network.LinkStatusSpec{Index: uint32(firstLinkIndex + i), Type: nethelpers.LinkEther, HardwareAddr: mac(i), PermanentAddr: mac(i)}
		if h.NoPermanentMAC {
			spec.PermanentAddr = nil
		}

		if h.Bond {
			spec.HardwareAddr, spec.MasterIndex, spec.SlaveKind = mac(0), bondIndex, network.LinkKindBond
		}

		link(fmt.Sprint("eth", i), spec)
	}

	name, index := h.uplink()
	if h.Bond {
		link(name, network.LinkStatusSpec{Index: index, Type: nethelpers.LinkEther, Kind: network.LinkKindBond, HardwareAddr: mac(0)})
	}

	p.publishAddress(name, index, netip.MustParsePrefix("fe80::1/64"), nethelpers.ScopeLink)

	for _, a := range p.s.addresses() {
		p.publishAddress(name, index, netip.PrefixFrom(a, subnetBits), nethelpers.ScopeGlobal)
	}
}

// uplink is the link with the machine's addresses.
func (h Hardware) uplink() (name string, index uint32) {
	if h.Bond {
		return "bond0", bondIndex
	}

	return firstLink, firstLinkIndex
}

func (p *resourcePublisher) publishAddress(link string, index uint32, address netip.Prefix, scope nethelpers.Scope) {
	publish(p.s, network.NewAddressStatus(network.NamespaceName, network.AddressID(link, address)), func(r *network.AddressStatus) {
		*r.TypedSpec() = network.AddressStatusSpec{Address: address, LinkName: link, LinkIndex: index, Scope: scope}
	})
}

// publishSharedAddresses shows the shared addresses of a config on each node, as Talos does on the one that is elected.
func (p *resourcePublisher) publishSharedAddresses(c *nodeConfig) {
	name, index := p.s.node.hardware.uplink()

	for _, vip := range c.provider.NetworkVirtualIPConfigs() {
		spec := network.OperatorSpecSpec{Operator: network.OperatorVIP, LinkName: name, VIP: network.VIPOperatorSpec{IP: vip.VIP()}}

		publish(p.s, network.NewOperatorSpec(network.NamespaceName, network.OperatorID(spec)), func(r *network.OperatorSpec) { *r.TypedSpec() = spec })
		p.publishAddress(name, index, netip.PrefixFrom(vip.VIP(), vip.VIP().BitLen()), nethelpers.ScopeGlobal)
	}
}

// publishDisks publishes the block devices as Linux has them, and then what the probes find.
//
// Source: the controllers for devices, disks and discovery in machined's controllers/block.
func (p *resourcePublisher) publishDisks() {
	state := p.s.node.read()
	probe := p.probed.Load() || !p.s.node.Faults().ProbesHang

	publish(p.s, block.NewDiscoveryRefreshRequest(block.NamespaceName, block.RefreshID), func(r *block.DiscoveryRefreshRequest) { r.TypedSpec().Request = 1 })

	for _, d := range append(state.drives, Disk{Name: "loop0", Bytes: 75 << 20, ReadOnly: true, Format: "squashfs"}) {
		p.publishDisk(d)

		if probe && !d.Unreadable {
			p.publishProbe(d, state.grub)
		}
	}

	if d := state.drives.system(); d != nil {
		publish(p.s, block.NewSystemDisk(block.NamespaceName, block.SystemDiskID), func(r *block.SystemDisk) {
			r.TypedSpec().DiskID, r.TypedSpec().DevPath = d.Name, "/dev/"+d.Name
		})
	}

	publish(p.s, block.NewDiscoveryRefreshStatus(block.NamespaceName, block.RefreshID), func(r *block.DiscoveryRefreshStatus) {
		if probe {
			r.TypedSpec().Request = 1
		}
	})
	p.probed.Store(probe)
}

func (p *resourcePublisher) publishDisk(d Disk) {
	publish(p.s, block.NewDevice(block.NamespaceName, d.Name), func(r *block.Device) {
		r.TypedSpec().Type, r.TypedSpec().Secondaries = block.DeviceTypeDisk, d.Members
	})

	for i := range d.Partitions {
		publish(p.s, block.NewDevice(block.NamespaceName, d.partition(i)), func(r *block.Device) {
			r.TypedSpec().Type, r.TypedSpec().Parent, r.TypedSpec().PartitionNumber = block.DeviceTypePartition, d.Name, i+1
		})
	}

	if d.Bytes == 0 && !d.CDROM {
		return
	}

	publish(p.s, block.NewDisk(block.NamespaceName, d.Name), func(r *block.Disk) {
		*r.TypedSpec() = block.DiskSpec{
			DevPath: "/dev/" + d.Name, Model: d.Model, WWID: d.WWID, Serial: d.Serial, BusPath: d.BusPath, Transport: cmp.Or(d.Transport, "virtio"),
			Readonly: d.ReadOnly, CDROM: d.CDROM, SecondaryDisks: d.Members,
		}
		r.TypedSpec().SetSize(d.Bytes)
	})
}

func (p *resourcePublisher) publishProbe(d Disk, grub bool) {
	found := func(id string, spec block.DiscoveredVolumeSpec) {
		spec.DevPath = "/dev/" + id
		spec.SetSize(spec.Size)
		publish(p.s, block.NewDiscoveredVolume(block.NamespaceName, id), func(r *block.DiscoveredVolume) { *r.TypedSpec() = spec })
	}

	found(d.Name, block.DiscoveredVolumeSpec{Type: block.DeviceTypeDisk, Name: d.Format, Size: d.Bytes})

	if d.Format != "gpt" {
		return
	}

	for i, part := range d.Partitions {
		if grub && part.Label == constants.EFIPartitionLabel {
			part.Label = constants.BootPartitionLabel
		}

		found(d.partition(i), block.DiscoveredVolumeSpec{
			Type: block.DeviceTypePartition, Name: part.Format, Size: part.Bytes, Parent: d.Name, ParentDevPath: "/dev/" + d.Name,
			PartitionLabel: part.Label, PartitionIndex: uint(i + 1),
		})
	}
}
