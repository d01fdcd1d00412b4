package talos

import (
	"context"
	"regexp"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// defaultEntryFile is the EFI variable in which the installer names the system that sd-boot starts next.
const defaultEntryFile = constants.EFIVarsMountPoint + "/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// ukiName finds the version in the name of such a system: "Talos-v1.13.5.efi", or "Talos-v1.13.5~1.efi" for a second one.
//
// Source: generateNextUKIName of Talos.
var ukiName = regexp.MustCompile(`(?i)^talos-(v[^~]+)(~[0-9]+)?\.efi$`)

// installation finds out whether a node has installed a system in this boot. Talos' API does not say that, but it
// shows sd-boot's default. Where that does not decide (GRUB, or the same version under another name), each write
// to the partitions of the boot loader counts as an installation.
func (n *system) installation(ctx context.Context) (live.Installation, error) {
	booted, next, err := n.bootEntries(ctx)
	if err != nil || booted != "" && strings.EqualFold(booted, next) {
		return live.Installation{}, err
	}
	if name := ukiName.FindStringSubmatch(next); name != nil {
		// The booted entry cannot replace this: after kexec it is that of an earlier boot, unless the kernel has efibc.
		if runs, err := n.tag(ctx); err != nil || runs != name[1] {
			version, _ := cluster.SplitBuild(name[1])
			return live.Installation{Earlier: true, Version: version}, err
		}
	}
	written, err := n.bootPartitionWritten(ctx)
	return live.Installation{Earlier: written}, err
}

// bootEntries returns the entry that sd-boot has started and the one that it starts next; nothing with GRUB.
func (n *system) bootEntries(ctx context.Context) (booted, next string, err error) {
	const op = "read the boot entries"
	res, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*runtime.BootedEntry, error) {
		return getResource[*runtime.BootedEntry](ctx, n, runtime.BootedEntryID)
	})
	if err != nil || res == nil {
		return "", "", err
	}
	booted = res.TypedSpec().BootedEntry
	value, err := n.read(ctx, op, defaultEntryFile)
	if fault.Is(err, fault.NotFound) {
		return booted, booted, nil // no installer has ever set it
	}
	// Four bytes of attributes precede an ASCII name in UTF-16.
	return booted, strings.ReplaceAll(value[min(4, len(value)):], "\x00", ""), err
}

// bootPartitionWritten reports whether the kernel has written to a partition of the boot loader since it started.
// A running Talos mounts them only to install, to roll back and to reboot.
func (n *system) bootPartitionWritten(ctx context.Context) (bool, error) {
	const op = "read the boot partition's statistics"
	volumes, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (safe.List[*block.DiscoveredVolume], error) {
		return safe.StateListAll[*block.DiscoveredVolume](ctx, n.api.COSI)
	})
	if err != nil {
		return false, err
	}
	var unseen error = fault.New(fault.NotYet, op, "%s shows no partition of its boot loader", n.address)
	for v := range volumes.All() {
		if label := v.TypedSpec().PartitionLabel; label != constants.BootPartitionLabel && label != constants.EFIPartitionLabel {
			continue
		}
		stat, err := n.read(ctx, op, "/sys/class/block/"+v.Metadata().ID()+"/stat")
		if fault.Is(err, fault.NotFound) {
			continue // the first boot deletes the partitions of the boot loader that it does not use
		}
		// Source: Documentation/block/stat.rst of Linux.
		const sectorsWritten = 6
		if fields := strings.Fields(stat); err != nil || len(fields) <= sectorsWritten || fields[sectorsWritten] != "0" {
			return true, err
		}
		unseen = nil
	}
	return false, unseen
}
