package talosnode

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Memory implements the machine service.
func (a *machineAPI) Memory(context.Context, *emptypb.Empty) (*machine.MemoryResponse, error) {
	total := uint64(guest.MemoryBytes(a.s.node.server.MemoryMiB)) >> 10

	return &machine.MemoryResponse{Messages: []*machine.Memory{{Meminfo: &machine.MemInfo{
		Memtotal: total, Memfree: total / 2, Memavailable: total / 4 * 3, Cached: total / 8,
	}}}}, nil
}

// SystemStat implements the machine service: the processors and the time of boot.
func (a *machineAPI) SystemStat(context.Context, *emptypb.Empty) (*machine.SystemStatResponse, error) {
	// Older versions serve maintenance mode with a few calls only.
	if _, err := a.s.running(); err != nil && !a.s.version.atLeast(13) {
		return nil, err
	}

	stat := &machine.SystemStat{BootTime: uint64(a.s.booted.Unix())}
	for range a.s.node.server.VCPUs {
		stat.Cpu = append(stat.Cpu, &machine.CPUStat{})
	}

	return &machine.SystemStatResponse{Messages: []*machine.SystemStat{stat}}, nil
}

// Mounts implements the machine service.
func (a *machineAPI) Mounts(context.Context, *emptypb.Empty) (*machine.MountsResponse, error) {
	size := uint64(guest.EphemeralBytes(a.s.node.server.DiskGiB))
	free := size / 4 * 3

	if a.s.node.Faults().DiskFull {
		free = 0
	}

	return &machine.MountsResponse{Messages: []*machine.Mounts{{Stats: []*machine.MountStat{
		{Filesystem: "/dev/vda4", Size: 100 << 20, Available: 90 << 20, MountedOn: "/system/state"},
		{Filesystem: "/dev/vda5", Size: size, Available: free, MountedOn: "/var"},
	}}}}, nil
}
