package talosnode

import (
	"context"
	"net/netip"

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

// Netstat implements the machine service: the accepted connections, which are all of the host's network and on sockets for both families.
func (a *machineAPI) Netstat(_ context.Context, in *machine.NetstatRequest) (*machine.NetstatResponse, error) {
	if _, err := a.s.running(); err != nil && !a.s.version.atLeast(13) {
		return nil, err
	}

	out := &machine.Netstat{}

	if in.GetNetns().GetHostnetwork() && in.GetL4Proto().GetTcp6() && in.GetFilter() != machine.NetstatRequest_LISTENING {
		for _, l := range a.s.openListeners() {
			for _, c := range l.connections() {
				local, remote := netip.MustParseAddrPort(c.LocalAddr().String()), netip.MustParseAddrPort(c.RemoteAddr().String())
				out.Connectrecord = append(out.Connectrecord, &machine.ConnectRecord{
					L4Proto: "tcp6", State: machine.ConnectRecord_ESTABLISHED, Process: &machine.ConnectRecord_Process{},
					Localip: local.Addr().String(), Localport: uint32(local.Port()), Remoteip: remote.Addr().String(), Remoteport: uint32(remote.Port()),
				})
			}
		}
	}

	return &machine.NetstatResponse{Messages: []*machine.Netstat{out}}, nil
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
