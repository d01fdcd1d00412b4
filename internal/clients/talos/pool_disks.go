package talos

import (
	"context"
	"regexp"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Contents of a disk for which Talos' probe has no name.
const (
	// contentsUnknown: the probe has failed, or waits for a lock.
	contentsUnknown = "unknown contents"
	// contentsPartitions: Linux sees partitions. The probe reads GPT, but not MBR.
	contentsPartitions = "partitions"
	// contentsMember: a RAID array, a multipath device or the like is built on it.
	contentsMember = "member of another device"
)

// notHardware matches the names of devices that files, memory, the network or other disks back, and the boot areas of eMMC, which have the
// identifiers of their disk. RAID arrays count as disks, since Talos may be installed on one.
var notHardware = regexp.MustCompile(`^((loop|dm-|ram|zram|nbd|rbd|drbd|zd)\d+|mmcblk\d+(boot\d+|rpmb))$`)

// readDisks reads the disks with what is on them.
func (r *hardwareReader) readDisks(ctx context.Context) error {
	const op = "read the disks"
	if err := r.discoveryEnded(ctx); err != nil {
		return err
	}
	volumes, err := listResources[*block.DiscoveredVolume](ctx, r.node, op)
	if err != nil {
		return err
	}
	devices, err := listResources[*block.Device](ctx, r.node, op)
	if err != nil {
		return err
	}
	disks, err := listResources[*block.Disk](ctx, r.node, op)
	if err != nil {
		return err
	}
	// Another controller describes the disks, and has no status. Without one of them, the rest might seem the only choice.
	for _, v := range volumes {
		id, spec := v.Metadata().ID(), v.TypedSpec()
		described := slices.ContainsFunc(disks, func(d *block.Disk) bool { return d.Metadata().ID() == id })
		if spec.Type == block.DeviceTypeDisk && spec.Size > 0 && !notHardware.MatchString(id) && !described {
			return fault.New(fault.NotYet, op, "%s has not described its disk %s yet", r.node.address, id)
		}
	}
	for _, d := range disks {
		id, spec := d.Metadata().ID(), d.TypedSpec()
		if spec.Size == 0 || notHardware.MatchString(id) {
			continue
		}
		disk := live.Disk{
			Device: machineText(spec.DevPath), Bytes: spec.Size, Model: machineText(spec.Model),
			WWID: diskIdentifier(spec.WWID), Serial: diskIdentifier(spec.Serial), BusPath: busPath(spec),
			USB: spec.Transport == "usb", NoTransport: spec.Transport == "", ReadOnly: spec.Readonly || spec.CDROM,
			Contents: diskContents(id, volumes, devices),
			System:   slices.ContainsFunc(volumes, func(v *block.DiscoveredVolume) bool { return v.TypedSpec().Parent == id && isMETA(v.TypedSpec()) }),
		}
		if disk.System {
			disk.DataPartitions = dataPartitions(id, volumes)
		}
		r.out.Disks = append(r.out.Disks, disk)
	}
	return nil
}

// discoveryEnded returns NotYet until Talos has probed all devices. It requests that when udev has settled, and the status has the number
// of the request when the probes have ended.
//
// Source: DiscoveryController of Talos; the request is from VolumeManagerController in 1.13, and DiscoveredVolumesStatusController in 1.14.
func (r *hardwareReader) discoveryEnded(ctx context.Context) error {
	const op = "read the discovery of volumes"
	requests, err := listResources[*block.DiscoveryRefreshRequest](ctx, r.node, op)
	if err != nil {
		return err
	}
	ended, err := listResources[*block.DiscoveryRefreshStatus](ctx, r.node, op)
	if err == nil && (len(requests) == 0 || len(ended) == 0 || ended[0].TypedSpec().Request < requests[0].TypedSpec().Request) {
		return fault.New(fault.NotYet, op, "%s has not probed its disks yet", r.node.address)
	}
	return err
}

// diskContents returns nothing only for a disk on which the probe has found nothing, and Linux neither.
func diskContents(id string, volumes []*block.DiscoveredVolume, devices []*block.Device) []string {
	var found []string
	probed := false
	for _, v := range volumes { // a disk comes before its partitions
		itself, name := v.Metadata().ID() == id, machineText(v.TypedSpec().Name)
		probed = probed || itself
		if (itself || v.TypedSpec().Parent == id) && name != "" && !slices.Contains(found, name) {
			found = append(found, name)
		}
	}
	switch {
	case len(found) > 0:
		return found
	case !probed:
		return []string{contentsUnknown}
	case slices.ContainsFunc(devices, func(d *block.Device) bool { return d.TypedSpec().Parent == id }):
		return []string{contentsPartitions}
	case slices.ContainsFunc(devices, func(d *block.Device) bool { return slices.Contains(d.TypedSpec().Secondaries, id) }):
		return []string{contentsMember}
	}
	return nil
}

// isMETA recognises the partition by which Talos counts as installed. With the label alone, it would overwrite the disk.
//
// Source: metaMatch of Talos.
func isMETA(v *block.DiscoveredVolumeSpec) bool {
	return v.PartitionLabel == constants.MetaPartitionLabel && (v.Name == "" || v.Name == "talosmeta") && v.Size == 1<<20
}

// busPath drops the path of a RAID array. Loop devices and those of the device mapper have the same one, and Talos would install itself on
// the first of them.
//
// Source: GetProperties of go-blockdevice, and MatchDisks of Talos.
func busPath(d *block.DiskSpec) string {
	if d.BusPath == "/virtual" {
		return ""
	}
	return diskIdentifier(d.BusPath)
}

// diskIdentifier drops an identifier that cannot be kept as it is: a changed one would not select the disk.
func diskIdentifier(id string) string {
	if machineText(id) != id {
		return ""
	}
	return id
}
