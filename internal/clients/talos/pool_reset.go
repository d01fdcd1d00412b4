package talos

import (
	"context"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Reset wipes the config and the data of Kubernetes from a node, which then reboots into maintenance mode. It neither drains the node nor
// leaves etcd. The boot loader, META, volumes with partitions or disks of their own, and all other data stay, except for the partitions of the
// volumes with the ids in also. The answer comes before anything happens: while it installs, upgrades or reboots,
// Talos drops an accepted request.
// Errors: Conflict when the node is not in that boot; NotYet in maintenance mode, and until the node has located its volumes; Unavailable and
// Unauthorized as of Hardware. After these nothing is wiped. Ambiguous when the answer was lost.
func (Machines) Reset(ctx context.Context, bundle secrets.Value, address, bootID string, also ...string) error {
	const op = "reset"
	return onPinned(ctx, bundle, address, func(n *system) error {
		if isMaintenance(n.cert) {
			return fault.New(fault.NotYet, op, "%s is in maintenance mode: it waits for a config", n.address)
		}
		id, err := n.bootID(ctx)
		if err != nil {
			return err
		}
		if id == "" || id != bootID {
			return fault.New(fault.Conflict, op, "%s has the boot id %q, not %q: it has rebooted, or another node has the address", n.address, id, bootID)
		}
		volumes, err := listResources[*block.VolumeStatus](ctx, n, "read the volumes")
		if err != nil {
			return err
		}
		wipe, missing := volumesToWipe(volumes)
		if missing != "" {
			return fault.New(fault.NotYet, op, "%s has not located its volume %s yet", n.address, missing)
		}
		for _, id := range also {
			wipe = slices.Insert(wipe, 0, &machine.ResetPartitionSpec{Label: id, Wipe: true})
		}
		_, err = call(ctx, n, op, once, writeTimeout, func(ctx context.Context) (*machine.ResetResponse, error) {
			// In this mode Talos refuses to wipe user disks.
			return n.api.MachineClient.Reset(ctx, &machine.ResetRequest{Reboot: true, Mode: machine.ResetRequest_SYSTEM_DISK, SystemPartitionsToWipe: wipe})
		})
		return err
	})
}

// volumesToWipe returns the partitions with data of the cluster, or a volume for which Talos still looks. STATE is always among them, since
// an empty list would wipe the whole system disk. It is the last, so that a machine that loses its power on the way is not in maintenance
// mode with old data.
//
// The first four are directories on EPHEMERAL, unless Talos 1.14 or later was told to give them partitions. Talos 1.13 refuses their names.
func volumesToWipe(volumes []*block.VolumeStatus) (wipe []*machine.ResetPartitionSpec, missing string) {
	for _, label := range []string{
		constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID,
		constants.EphemeralPartitionLabel, constants.StatePartitionLabel,
	} {
		i := slices.IndexFunc(volumes, func(v *block.VolumeStatus) bool {
			return v.Metadata().ID() == label && v.TypedSpec().Type == block.VolumeTypePartition
		})
		switch {
		case i >= 0 && volumes[i].TypedSpec().Location != "":
			wipe = append(wipe, &machine.ResetPartitionSpec{Label: label, Wipe: true})
		case label == constants.StatePartitionLabel, i < 0 && label == constants.EphemeralPartitionLabel:
			return nil, label
		case i >= 0 && volumes[i].TypedSpec().Phase != block.VolumePhaseFailed: // one that could not be created has no data
			return nil, label
		}
	}
	return wipe, ""
}
