package poolplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// InstallCandidates are the disks on which Talos may be installed unless an entry names another.
func InstallCandidates(h live.Hardware) []live.Disk {
	return slices.DeleteFunc(slices.Clone(h.Disks), func(d live.Disk) bool { return d.ReadOnly || d.USB })
}

// SystemDisk returns the disk of a machine that has Talos or gets it, or why there is none. Talos itself takes the first disk that
// matches and overwrites it, so exactly one must match, and it must be blank. erased is Claim.Erased.
func SystemDisk(m cluster.PoolMachine, h live.Hardware, erased string) (live.Disk, string) {
	installed := slices.DeleteFunc(slices.Clone(h.Disks), func(d live.Disk) bool { return !d.System })
	found := InstallCandidates(h)
	switch {
	case m.Disk != "":
		found = h.DisksWith(m.Disk)
	case len(installed) > 0:
		found = installed
	}
	if why := oneDisk(m, h, found, installed); why != "" {
		return live.Disk{}, why
	}
	d := found[0]
	id := h.DiskID(d)
	switch {
	case id == "":
		return d, fmt.Sprintf("its disk %s has no WWID, serial number or bus path of its own; choose another disk, or give it a serial number", d.Device)
	case d.ReadOnly:
		return d, "its disk " + DescribeDisks(h, found) + " is read-only"
	case d.System || len(d.Contents) == 0:
		return d, ""
	case !slices.Contains(d.IDs(), m.Erase):
		return d, fmt.Sprintf("its disk %s is not blank; to overwrite it, %s", DescribeDisks(h, found), remedy.SetInPool(m.Name, "erase", id))
	case m.Erase == erased:
		return d, fmt.Sprintf("its disk %s has data again, and its setting erase has served once; to let it serve again: %s",
			DescribeDisks(h, found), remedy.ForgetMachine(m.Name))
	}
	return d, ""
}

// oneDisk returns why the disks that were found for an entry are not one that Talos would use.
func oneDisk(m cluster.PoolMachine, h live.Hardware, found, installed []live.Disk) string {
	switch {
	case len(installed) > 1:
		return "Talos is installed on several of its disks, and may use any: " + DescribeDisks(h, installed) + "; wipe all but one"
	case len(found) == 0 && m.Disk != "":
		why := fmt.Sprintf("it has no disk %q, only %s", m.Disk, DescribeDisks(h, h.Disks))
		blank := slices.DeleteFunc(InstallCandidates(h), func(d live.Disk) bool { return len(d.Contents) > 0 || h.DiskID(d) == "" })
		if len(blank) == 1 && len(installed) == 0 {
			why += "; if the blank one is its new system disk, " + string(remedy.SetInPool(m.Name, "disk", h.DiskID(blank[0])))
		}
		return why
	case len(found) == 0:
		return "it has no writable disk, except on USB; its disks: " + DescribeDisks(h, h.Disks)
	case len(found) > 1:
		blank := max(0, slices.IndexFunc(found, func(d live.Disk) bool { return len(d.Contents) == 0 && h.DiskID(d) != "" }))
		return fmt.Sprintf("Talos could be installed on %s; choose one, for example: %s",
			DescribeDisks(h, found), remedy.SetInPool(m.Name, "disk", h.DiskID(found[blank])))
	case len(installed) == 1 && !found[0].System:
		return fmt.Sprintf("Talos is installed on %s, and ignores the setting disk; wipe that disk, or %s",
			DescribeDisks(h, installed), remedy.SetInPool(m.Name, "disk", h.DiskID(installed[0])))
	}
	return ""
}

// DescribeDisks lists disks for people.
func DescribeDisks(h live.Hardware, disks []live.Disk) string {
	if len(disks) == 0 {
		return "none"
	}
	out := make([]string, len(disks))
	for i, d := range disks {
		has := "blank"
		if len(d.Contents) > 0 {
			has = "with " + strings.Join(slices.Concat(d.Contents, d.DataPartitions), ", ")
		}
		out[i] = fmt.Sprintf("%q (%s, %s, %s)", h.DiskID(d), d.Device, DiskSize(d), has)
	}
	return strings.Join(out, " and ")
}

// DiskSize returns the size of a disk in the decimal units of its label.
func DiskSize(d live.Disk) string {
	if d.Bytes < 1e9 {
		return fmt.Sprintf("%d MB", d.Bytes/1e6)
	}
	return fmt.Sprintf("%d GB", d.Bytes/1e9)
}

// dataDisks are the writable disks that are not blank, and the system disk if it has partitions beside Talos' own. USB drives count, except
// for Talos' ISO.
func dataDisks(h live.Hardware, system live.Disk) []live.Disk {
	return slices.DeleteFunc(slices.Clone(h.Disks), func(d live.Disk) bool {
		if d.Device == system.Device {
			return len(d.DataPartitions) == 0
		}
		return d.ReadOnly || len(d.Contents) == 0 || slices.Contains(d.Contents, "iso9660")
	})
}
