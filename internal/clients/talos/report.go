package talos

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Report reads what people look at when a node does not work. Errors as of Machines.Probe; they come with what was read.
func (Machines) Report(ctx context.Context, bundle secrets.Value, address string) (live.MachineReport, error) {
	return askNode(ctx, bundle, address, func(n *Node) (out live.MachineReport, err error) {
		if out.Version, err = n.Version(ctx); err != nil {
			return out, err
		}
		status, err := n.MachineStatus(ctx)
		if err != nil && !fault.Is(err, fault.NotYet) {
			return out, err
		}
		out.Stage, out.Ready, out.Unmet = status.Stage, status.Ready, status.Unmet
		if out.Services, err = n.Services(ctx); err != nil {
			return out, err
		}
		slices.SortFunc(out.Services, func(a, b live.TalosService) int { return strings.Compare(a.ID, b.ID) })
		var unread error // Talos fails for all file systems if one of a pod is broken
		out.Mounts, unread = n.mounts(ctx)
		disks, err := listResources[*block.Disk](ctx, n.system, "read the disks")
		for _, d := range disks {
			if spec := d.TypedSpec(); spec.Size > 0 && !notHardware.MatchString(d.Metadata().ID()) {
				out.Disks = append(out.Disks, live.NodeDisk{Path: spec.DevPath, Model: spec.Model, Bytes: int64(min(spec.Size, 1<<62))})
			}
		}
		return out, cmp.Or(unread, err)
	})
}

// mounts has each device once, with the first place at which it is mounted.
func (n *system) mounts(ctx context.Context) (out []live.NodeMount, err error) {
	resp, err := call(ctx, n, "read the file systems", repeatable, readTimeout, func(ctx context.Context) (*machine.MountsResponse, error) {
		return n.api.MachineClient.Mounts(ctx, &emptypb.Empty{})
	})
	for _, m := range resp.GetMessages() {
		for _, s := range m.GetStats() {
			device, at := s.GetFilesystem(), s.GetMountedOn()
			if isBelow(device, "/dev") && !strings.HasPrefix(device, "/dev/loop") && !isBelow(at, "/var/lib/kubelet") && s.GetSize() > 0 &&
				!slices.ContainsFunc(out, func(o live.NodeMount) bool { return o.Device == device }) {
				out = append(out, live.NodeMount{
					Device: device, Path: at, Bytes: int64(min(s.GetSize(), 1<<62)), FreeBytes: int64(min(s.GetAvailable(), 1<<62)),
				})
			}
		}
	}
	return out, err
}

// Log writes the last lines of the log of a service, in pieces of any size. Errors as of Machines.Probe; NotYet if the node has no such log.
func (Machines) Log(ctx context.Context, bundle secrets.Value, address, service string, lines int, to io.Writer) error {
	const op = "read the log"
	return onNode(ctx, bundle, address, func(n *Node) error {
		// Talos' error for a missing log has no code.
		known, err := call(ctx, n.system, "list the logs", repeatable, readTimeout, func(ctx context.Context) (*machine.LogsContainersResponse, error) {
			return n.api.MachineClient.LogsContainers(ctx, &emptypb.Empty{})
		})
		if err != nil {
			return err
		}
		var ids []string
		for _, m := range known.GetMessages() {
			ids = append(ids, m.GetIds()...)
		}
		if slices.Sort(ids); !slices.Contains(ids, service) {
			return fault.New(fault.NotYet, op, "%s has not logged anything on this node since its boot; the node has: %s", service, strings.Join(ids, ", "))
		}
		return receive(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (machine.MachineService_LogsClient, error) {
			return n.api.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, service, false, int32(min(lines, 1<<20)))
		}, func(d *common.Data) error {
			_, err := to.Write(d.GetBytes())
			return err
		})
	})
}
