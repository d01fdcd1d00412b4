package talosnode

import (
	"slices"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// formatLUKS is what the probe finds on an encrypted partition.
const formatLUKS = "luks"

// userPartition is a user volume of the type partition. Other types have no status here.
//
// Source: controllers/block/internal/volumes of machined.
type userPartition struct {
	config.UserVolumeConfig
}

func userPartitions(c *nodeConfig) (out []userPartition) {
	for _, v := range c.provider.UserVolumeConfigs() {
		if v.Type().ValueOr(block.VolumeTypePartition) == block.VolumeTypePartition {
			out = append(out, userPartition{v})
		}
	}

	return out
}

func (v userPartition) label() string { return constants.UserVolumePrefix + v.Name() }

func (v userPartition) format() string {
	if v.Encryption() != nil {
		return formatLUKS
	}

	return v.Filesystem().Type().String()
}

func (v userPartition) locked() bool {
	return v.Encryption() != nil && !slices.ContainsFunc(v.Encryption().Keys(), func(k config.EncryptionKey) bool { return !k.LockToSTATE() })
}

// withLabel returns the disk that has a partition, or nil.
func (all drives) withLabel(label string) *Disk {
	if i := slices.IndexFunc(all, func(d Disk) bool { return d.find(label) >= 0 }); i >= 0 {
		return &all[i]
	}

	return nil
}

// provisionUserVolumes adds each partition that no disk has to the first one that its selector matches.
func (d *disk) provisionUserVolumes(c *nodeConfig) {
	for _, v := range userPartitions(c) {
		selector, ok := v.Provisioning().DiskSelector().Get()

		for i := 0; ok && i < len(d.drives) && d.drives.withLabel(v.label()) == nil; i++ {
			on := &d.drives[i]
			spec := &blockpb.DiskSpec{DevPath: "/dev/" + on.Name, Size: on.Bytes, Serial: on.Serial, Wwid: on.WWID, Model: on.Model, Transport: on.Transport}

			// A selector that cannot be evaluated matches nothing.
			matches, _ := selector.EvalBool(celenv.DiskLocator(), map[string]any{"disk": spec, "system_disk": on == d.drives.system()})
			if !matches || on.ReadOnly || on.Format != "" && on.Format != "gpt" {
				continue
			}

			part := Partition{Label: v.label(), Format: v.format(), Bytes: v.Provisioning().MaxSize().ValueOr(1 << 30)}
			if v.locked() {
				part.salt = d.nodeID // which is in STATE, too
			}

			on.Format, on.Partitions = "gpt", append(on.Partitions, part)
		}
	}
}

// publishUserVolumes publishes their states. A partition in another format, or with the salt of an earlier STATE, fails.
func (p *resourcePublisher) publishUserVolumes(c *nodeConfig) {
	state := p.s.node.read()

	for _, v := range userPartitions(c) {
		spec := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseFailed, ErrorMessage: "no disk suits it"}

		if on := state.drives.withLabel(v.label()); on != nil {
			i := on.find(v.label())
			part := on.Partitions[i]
			spec.Location, spec.ParentLocation, spec.Size = "/dev/"+on.partition(i), "/dev/"+on.Name, part.Bytes

			switch {
			case part.Format == v.format() && (part.salt == "" || part.salt == state.nodeID):
				spec.Phase, spec.EncryptionLockedToState, spec.ErrorMessage = block.VolumePhaseReady, v.locked(), ""
			case v.Encryption() != nil:
				spec.PreFailPhase, spec.ErrorMessage = block.VolumePhaseProvisioned, "no key\n\topens it"
			default:
				spec.PreFailPhase, spec.ErrorMessage = block.VolumePhasePrepared, "it has another format"
			}

			if spec.Phase == block.VolumePhaseReady && part.Format == formatLUKS {
				spec.EncryptionProvider = block.EncryptionProviderLUKS2
			}
		}

		publish(p.s, block.NewVolumeStatus(block.NamespaceName, v.label()), func(r *block.VolumeStatus) { *r.TypedSpec() = spec })
	}
}
