package talos

import (
	"context"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/controller/generic"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Hardware reads a machine in maintenance mode, for which the bundle may be empty, or a node of the bundle's cluster. All of it comes from
// the peer whose fingerprint it returns. MemoryMiB is what Linux has, a little less than is installed.
// Errors: Unavailable when nothing answers; Unauthorized when the machine has another config; NotYet until Talos has discovered its links,
// disks and volumes, and while it leaves maintenance mode.
func (Machines) Hardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error) {
	var r hardwareReader
	err := onPinned(ctx, bundle, address, func(n *system) error {
		r = hardwareReader{node: n, out: live.Hardware{Maintenance: isMaintenance(n.cert), Fingerprint: fingerprintOf(n.cert)}}
		// When the disks are discovered, udev has also loaded the drivers of the links.
		reads := []func(context.Context) error{
			r.readVersion, r.readDisks, r.readLinks, r.readFirmware, r.readSize, r.readCallers, r.readBoot, r.readInstall, r.readVolumes,
		}
		for _, read := range reads {
			if err := read(ctx); err != nil {
				return fault.Refine(err, func(f *fault.Error) {
					// A control plane may show its new certificate a moment before it takes roles from those of clients.
					if !r.out.Maintenance && f.Code == codes.PermissionDenied.String() {
						f.Kind = fault.NotYet
					}
				})
			}
		}
		return nil
	})
	if err != nil {
		return live.Hardware{}, err
	}
	return r.out, nil
}

// hardwareReader collects what a machine reports. In maintenance mode it has the role os:reader, which reads no files and no sensitive resources.
type hardwareReader struct {
	node *system
	out  live.Hardware
}

// listResources returns all resources of a type, sorted by id.
func listResources[R generic.ResourceWithRD](ctx context.Context, n *system, op string) ([]R, error) {
	return call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) ([]R, error) {
		list, err := safe.StateListAll[R](ctx, n.api.COSI)
		return slices.Collect(list.All()), err
	})
}

func (r *hardwareReader) readVersion(ctx context.Context) error {
	resp, err := call(ctx, r.node, "read version", repeatable, readTimeout, func(ctx context.Context) (*machine.VersionResponse, error) {
		return r.node.api.MachineClient.Version(ctx, &emptypb.Empty{})
	})
	for _, m := range resp.GetMessages() {
		r.out.Version, r.out.Build = cluster.SplitBuild(machineText(m.GetVersion().GetTag()))
		r.out.Platform, r.out.Arch = machineText(m.GetPlatform().GetName()), machineText(m.GetVersion().GetArch())
	}
	return err
}

// readSize asks Linux, since the firmware's tables may lack processors and memory.
func (r *hardwareReader) readSize(ctx context.Context) error {
	stat, err := call(ctx, r.node, "count processors", repeatable, readTimeout, func(ctx context.Context) (*machine.SystemStatResponse, error) {
		return r.node.api.MachineClient.SystemStat(ctx, &emptypb.Empty{})
	})
	if r.out.Maintenance && fault.Is(err, fault.Invalid) {
		return nil // the maintenance mode of older versions lacks both calls; the caller can still name the version that it needs
	} else if err != nil {
		return err
	}
	for _, m := range stat.GetMessages() {
		r.out.CPUs = len(m.GetCpu())
	}
	memory, err := call(ctx, r.node, "read memory", repeatable, readTimeout, func(ctx context.Context) (*machine.MemoryResponse, error) {
		return r.node.api.MachineClient.Memory(ctx, &emptypb.Empty{})
	})
	for _, m := range memory.GetMessages() {
		r.out.MemoryMiB = int(m.GetMeminfo().GetMemtotal() >> 10)
	}
	return err
}

// readCallers lists the peers of the machine API, of which this connection is one. Talos does not say which.
//
// Source: since 1.13 machined serves maintenance mode, and its rules allow Netstat to os:reader.
func (r *hardwareReader) readCallers(ctx context.Context) error {
	if !r.out.Maintenance {
		return nil
	}
	resp, err := call(ctx, r.node, "list connections", repeatable, readTimeout, func(ctx context.Context) (*machine.NetstatResponse, error) {
		return r.node.api.MachineClient.Netstat(ctx, &machine.NetstatRequest{
			Filter: machine.NetstatRequest_CONNECTED, Netns: &machine.NetstatRequest_NetNS{Hostnetwork: true},
			L4Proto: &machine.NetstatRequest_L4Proto{Tcp: true, Tcp6: true}, // a socket for both families lists IPv4 peers under tcp6
		})
	})
	if fault.Is(err, fault.Invalid) {
		return nil // as in readSize; no cluster takes such a version
	}
	for _, m := range resp.GetMessages() {
		for _, c := range m.GetConnectrecord() {
			peer, bad := netip.ParseAddr(c.GetRemoteip())
			if bad == nil && c.GetLocalport() == constants.ApidPort && c.GetState() == machine.ConnectRecord_ESTABLISHED {
				r.out.Callers = append(r.out.Callers, peer.Unmap())
			}
		}
	}
	slices.SortFunc(r.out.Callers, netip.Addr.Compare)
	r.out.Callers = slices.Compact(r.out.Callers)
	if own, _ := netip.ParseAddr(Machines{}.CallsFrom(r.node.address)); slices.Contains(r.out.Callers, own) {
		r.out.Callers = []netip.Addr{own}
	}
	return err
}

func (r *hardwareReader) readBoot(ctx context.Context) error {
	f := factsReader{node: r.node}
	reads := []func(context.Context) error{f.readSecurity, f.readExtensions, f.readStatus}
	if !r.out.Maintenance {
		reads = append(reads, f.readBootID)
	}
	for _, read := range reads {
		if err := read(ctx); err != nil {
			return err
		}
	}
	r.out.SecureBoot, r.out.Stage = f.facts.SecureBoot, f.facts.Stage
	r.out.Schematic, r.out.BootID = machineText(f.facts.Schematic), machineText(f.facts.BootID)
	if r.out.Maintenance && r.out.Stage != MaintenanceStage {
		return fault.New(fault.NotYet, "read machine status", "%s has the certificate of maintenance mode, but is in stage %s", r.node.address, r.out.Stage)
	}
	return nil
}

// readInstall corrects the stage while an UnattendedInstallConfig is carried out. Talos says "booting" meanwhile, and "running" for a moment
// when the reboot cancels that boot. The status exists before the installer writes to a disk, and versions before 1.14 refuse its type.
//
// Source: UnattendedInstallController and MachineStatusController of Talos.
func (r *hardwareReader) readInstall(ctx context.Context) error {
	if v, _ := cluster.ParseVersion(r.out.Version); r.out.Maintenance || v.Minor < 14 {
		return nil
	}
	list, err := listResources[*runtime.UnattendedInstallStatus](ctx, r.node, "read the state of the installation")
	if len(list) > 0 && list[0].TypedSpec().Phase != runtime.UnattendedInstallPhaseInstalled {
		r.out.Stage = runtime.MachineStageInstalling.String()
	}
	return err
}

// readFirmware reads SMBIOS, which some boards do not have.
func (r *hardwareReader) readFirmware(ctx context.Context) error {
	list, err := listResources[*hardware.SystemInformation](ctx, r.node, "read system information")
	for _, info := range list {
		r.out.UUID, r.out.Serial = validate.PlausibleUUID(info.TypedSpec().UUID), validate.PlausibleSerial(machineText(info.TypedSpec().SerialNumber))
	}
	return err
}
