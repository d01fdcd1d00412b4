package talosnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	blockconfig "github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// promotable are the volumes that are directories on EPHEMERAL, unless a config for Talos 1.14 gives them partitions.
var promotable = []string{constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID}

// provision adds the partitions that a config needs to the system disk, if there is one.
func (d *disk) provision(c *nodeConfig) {
	system := d.drives.system()
	if system == nil {
		return
	}

	if d.encryption == nil {
		d.encryption = encryptionOf(c)
	}

	add := func(label string, size uint64) {
		if system.find(label) < 0 {
			system.Partitions = append(system.Partitions, Partition{Label: label, Format: "xfs", Bytes: size})
		}
	}

	add(constants.StatePartitionLabel, 100<<20)

	for _, label := range promotable {
		if volume, _ := c.provider.Volumes().ByName(label); blockconfig.ProvisioningRequested(volume.Provisioning()) {
			add(label, 1<<30)
		}
	}

	add(constants.EphemeralPartitionLabel, uint64(guest.EphemeralPartitionBytes(int(system.Bytes>>30))))
	d.provisionUserVolumes(c)
}

// publishVolumes publishes the system volumes. Without a config Talos knows only META and STATE.
func (p *resourcePublisher) publishVolumes(configured bool) {
	state := p.s.node.read()
	system := state.drives.system()
	labels := []string{constants.MetaPartitionLabel, constants.StatePartitionLabel}

	if configured {
		labels = append(append(labels, constants.EphemeralPartitionLabel), promotable...)
	}

	for _, label := range labels {
		spec := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseMissing}

		switch {
		case system != nil && system.find(label) >= 0:
			i := system.find(label)
			spec.Phase, spec.Location, spec.ParentLocation = block.VolumePhaseReady, "/dev/"+system.partition(i), "/dev/"+system.Name
			spec.Size, spec.EncryptionProvider = system.Partitions[i].Bytes, state.encryption[label]
		case slices.Contains(promotable, label):
			spec.Type, spec.Phase = block.VolumeTypeDirectory, block.VolumePhaseReady
		case configured && label != constants.MetaPartitionLabel:
			spec.Phase = block.VolumePhaseWaiting
		}

		publish(p.s, block.NewVolumeStatus(block.NamespaceName, label), func(r *block.VolumeStatus) { *r.TypedSpec() = spec })
	}
}

// resetLabels checks a request as Talos does before it answers, and returns the partitions to wipe.
//
// Source: Server.Reset of machined, Talos 1.13 and 1.14.
func (q *sequencer) resetLabels(ctx context.Context, in *machine.ResetRequest) ([]string, error) {
	partitions := in.GetSystemPartitionsToWipe()

	if len(in.GetUserDisksToWipe()) > 0 && in.GetMode() == machine.ResetRequest_SYSTEM_DISK ||
		len(partitions) > 0 && in.GetMode() == machine.ResetRequest_USER_DISKS {
		return nil, errors.New("reset failed: invalid input, the wipe mode doesn't support this parameter")
	}

	withEphemeral := slices.ContainsFunc(partitions, func(p *machine.ResetPartitionSpec) bool {
		return p.GetLabel() == constants.EphemeralPartitionLabel && p.GetWipe()
	})

	var labels []string

	for _, p := range partitions {
		volume, err := safe.StateGetByID[*block.VolumeStatus](ctx, q.s.cosi, p.GetLabel())
		if err != nil {
			return nil, fmt.Errorf("failed to get volume status with label %q: %w", p.GetLabel(), err)
		}

		switch spec := volume.TypedSpec(); {
		case spec.Location == "" && (spec.Type != block.VolumeTypeDirectory || !withEphemeral || !q.s.version.atLeast(14)):
			return nil, fmt.Errorf("failed to reset: volume %q is not located", p.GetLabel())
		case spec.Location != "" && p.GetWipe():
			labels = append(labels, p.GetLabel())
		}
	}

	return labels, nil
}

// wipe drops partitions with what is on them. A request that names none wipes the whole system disk.
func (q *sequencer) wipe(in *machine.ResetRequest, labels []string) error {
	if in.GetGraceful() {
		if err := q.s.etcd.leave(); err != nil {
			return fmt.Errorf("leaving etcd: %w", err)
		}
	}

	q.s.etcd.stop()

	var lost etcdData

	q.s.node.write(func(d *disk) {
		for _, path := range in.GetUserDisksToWipe() {
			if user := d.drives.named(path); user != nil && user != d.drives.system() {
				user.Format, user.Partitions = "", nil
			}
		}

		if system := d.drives.system(); system != nil && in.GetMode() != machine.ResetRequest_USER_DISKS {
			lost = d.drop(system, labels, len(in.GetSystemPartitionsToWipe()) == 0)
		}
	})
	q.s.fleet.etcdDataLost(lost)

	return nil
}

// drop removes some partitions, or all of the system disk, and returns the data of etcd if that is lost with them.
func (d *disk) drop(system *Disk, labels []string, all bool) (lost etcdData) {
	gone := func(label string) bool {
		if system.find(label) < 0 && slices.Contains(promotable, label) {
			label = constants.EphemeralPartitionLabel
		}

		return all || slices.Contains(labels, label)
	}

	if gone(constants.EtcdDataVolumeID) {
		lost, d.etcd = d.etcd, etcdData{}
	}

	if gone(constants.CRIContainerdVolumeID) {
		d.images, d.damaged = nil, ""
	}

	if gone(constants.KubeletDataVolumeID) {
		d.kubelet = nil
	}

	if gone(constants.EphemeralPartitionLabel) {
		d.recovery, d.volume.ID, d.volume.Files = nil, newID(), nil
	}

	if gone(constants.StatePartitionLabel) {
		d.config, d.staged, d.encryption, d.nodeID = nil, nil, nil, newID()
	}

	for i := range d.drives {
		d.drives[i].Partitions = slices.DeleteFunc(d.drives[i].Partitions, func(p Partition) bool { return slices.Contains(labels, p.Label) })
	}

	if all {
		system.Format, system.Partitions = "", nil
	}

	return lost
}
