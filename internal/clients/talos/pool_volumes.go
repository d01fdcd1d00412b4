package talos

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	resources "github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Volumes returns the volumes of a node's config that exist and may have data, and the partitions of those that the config has lost: Talos
// only unmounts them. Errors as of Machines.Config.
func (Machines) Volumes(ctx context.Context, bundle secrets.Value, address string) ([]live.Volume, error) {
	n, err := Dial(ctx, bundle, address)
	if err != nil {
		return nil, err
	}
	r := hardwareReader{node: n.system}
	var found []*block.DiscoveredVolume
	if err = r.readVolumes(ctx); err == nil {
		found, err = listResources[*block.DiscoveredVolume](ctx, n.system, "read the partitions")
	}
	if err := closeAfter(n, err); err != nil {
		return nil, err
	}
	for _, d := range found {
		id := machineText(d.TypedSpec().PartitionLabel)
		own := strings.HasPrefix(id, constants.UserVolumePrefix) || strings.HasPrefix(id, constants.RawVolumePrefix)
		if own && !slices.ContainsFunc(r.out.Volumes, func(v live.Volume) bool { return v.ID == id }) {
			r.out.Volumes = append(r.out.Volumes, live.Volume{ID: id, Partition: true})
		}
	}
	return r.out.Volumes, nil
}

// readVolumes reads what depends on the config of a node: its volumes and its addresses. The status of a volume tells only of the key
// that has opened it, so the others are taken from the config.
func (r *hardwareReader) readVolumes(ctx context.Context) error {
	const op = "read the volumes"
	if r.out.Maintenance {
		return nil
	}
	active, err := call(ctx, r.node, op, repeatable, readTimeout, func(ctx context.Context) (*resources.MachineConfig, error) {
		return getResource[*resources.MachineConfig](ctx, r.node, resources.ActiveID)
	})
	if err != nil {
		return err
	}
	if active == nil {
		return fault.New(fault.NotYet, op, "%s has not loaded its config yet", r.node.address)
	}
	states, err := listResources[*block.VolumeStatus](ctx, r.node, op)
	if err != nil {
		return err
	}
	found, err := listResources[*block.DiscoveredVolume](ctx, r.node, op)
	r.out.Volumes, r.out.Static = volumesOf(active.Provider(), states, found), StaticAddressesOf(active.Provider())
	r.out.Failed, r.out.LacksVIPLink = failedVolumes(states, found), machineconfig.LacksVIPLink(active.Provider(), r.out.Links)
	return err
}

// oneLine returns an error that Talos reports as a short line.
func oneLine(text string) string {
	const most = 300
	return printable(strings.Join(strings.Fields(text), " "), most)
}

// isOwnVolume reports whether a volume is a user, raw, swap or existing volume.
func isOwnVolume(id string) bool {
	prefixes := []string{constants.UserVolumePrefix, constants.RawVolumePrefix, constants.SwapVolumePrefix, constants.ExistingVolumePrefix}
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(id, p) })
}

// failedVolumes returns those of them that are in the phase failed or missing, or whose disk is gone. Their node is ready all the same, and Talos
// does not look at a ready volume again (VolumeManagerController of machined). Only an existing volume is ever missing.
func failedVolumes(states []*block.VolumeStatus, found []*block.DiscoveredVolume) (out []live.FailedVolume) {
	for _, s := range states {
		id, status := s.Metadata().ID(), s.TypedSpec()
		disk := cmp.Or(status.ParentLocation, status.Location)
		switch {
		case !isOwnVolume(id):
		case status.Phase == block.VolumePhaseFailed:
			out = append(out, live.FailedVolume{
				ID: machineText(id), Error: oneLine(status.ErrorMessage),
				Located: status.Location != "", Undecrypted: status.PreFailPhase == block.VolumePhaseProvisioned,
			})
		case status.Phase == block.VolumePhaseMissing:
			out = append(out, live.FailedVolume{ID: machineText(id), Error: "no partition or disk matches its selector"})
		case status.Phase == block.VolumePhaseReady && disk != "" && len(found) > 0 &&
			!slices.ContainsFunc(found, func(d *block.DiscoveredVolume) bool { return d.TypedSpec().DevPath == disk }):
			out = append(out, live.FailedVolume{ID: machineText(id), Error: "its disk " + machineText(disk) + " is gone", Located: true})
		}
	}
	return out
}

// waitLimit is how long a volume may wait for the devices of its node, or for the volumes that Talos provisions before it.
const waitLimit = 10 * time.Minute

// stuckVolumes returns those that have been in the phase waiting for too long. It takes the time of the node, which may jump after its boot.
func stuckVolumes(states []*block.VolumeStatus, now time.Time, uptime time.Duration) (out []live.FailedVolume) {
	for _, s := range states {
		if s.TypedSpec().Phase == block.VolumePhaseWaiting && min(now.Sub(s.Metadata().Updated()), uptime) >= waitLimit {
			out = append(out, live.FailedVolume{ID: machineText(s.Metadata().ID()), Error: "it keeps waiting for devices or for another volume", Located: true})
		}
	}
	return out
}

// volumesOf returns the volumes of a config that may have data. Existing and external volumes are left out: Talos neither encrypts nor wipes them.
//
// Source: the transformers in volumeconfig/user_volumes.go of machined.
func volumesOf(cfg coreconfig.Provider, states []*block.VolumeStatus, found []*block.DiscoveredVolume) (out []live.Volume) {
	add := func(v live.Volume, encryption config.EncryptionConfig) {
		var status block.VolumeStatusSpec
		if i := slices.IndexFunc(states, func(s *block.VolumeStatus) bool { return s.Metadata().ID() == v.ID }); i >= 0 {
			status = *states[i].TypedSpec()
		}
		v.Open = status.Phase == block.VolumePhaseReady
		// A node that has just booted has not located its partitions yet.
		i := slices.IndexFunc(found, func(d *block.DiscoveredVolume) bool {
			return d.TypedSpec().PartitionLabel == v.ID || status.Location != "" && d.TypedSpec().DevPath == status.Location
		})
		if v.Partition && i < 0 && status.Location == "" {
			return
		}
		plain := !v.Open && i >= 0 && !slices.Contains([]string{"", "luks"}, found[i].TypedSpec().Name) // Talos encrypts only what is empty
		v.Locked = !plain && lockedToState(encryption, status)
		out = append(out, v)
	}
	for _, c := range cfg.UserVolumeConfigs() {
		kind := c.Type().ValueOr(block.VolumeTypePartition)
		add(live.Volume{
			ID: constants.UserVolumePrefix + c.Name(), Partition: kind == block.VolumeTypePartition, Directory: kind == block.VolumeTypeDirectory,
		}, c.Encryption())
	}
	for _, c := range cfg.RawVolumeConfigs() {
		add(live.Volume{ID: constants.RawVolumePrefix + c.Name(), Partition: true}, c.Encryption())
	}
	for _, c := range cfg.SwapVolumeConfigs() {
		add(live.Volume{ID: constants.SwapVolumePrefix + c.Name(), Partition: true, Swap: true}, c.Encryption())
	}
	return out
}

// lockedToState reports whether a volume may have no key without the salt in STATE. Talos adds a new key of the config only when it opens the
// volume, at a boot, and lists the types of the keys that it had then.
//
// Source: HandleEncryptionWithHandler of machined.
func lockedToState(e config.EncryptionConfig, status block.VolumeStatusSpec) bool {
	if e == nil || status.Phase == block.VolumePhaseReady && status.EncryptionProvider == block.EncryptionProviderNone {
		return status.EncryptionLockedToState
	}
	return !slices.ContainsFunc(e.Keys(), func(k config.EncryptionKey) bool {
		added := len(status.EncryptionFailedSyncs) == 0 && slices.Contains(status.ConfiguredEncryptionKeys, KeyType(k).String())
		return !k.LockToSTATE() && (added || !status.EncryptionLockedToState)
	})
}

// KeyType returns the type of a key of an encrypted volume.
func KeyType(k config.EncryptionKey) block.EncryptionKeyType {
	switch {
	case k.NodeID() != nil:
		return block.EncryptionKeyNodeID
	case k.KMS() != nil:
		return block.EncryptionKeyKMS
	case k.TPM() != nil:
		return block.EncryptionKeyTPM
	}
	return block.EncryptionKeyStatic
}

// StaticAddressesOf returns the addresses that a config gives its links, in both forms.
func StaticAddressesOf(cfg coreconfig.Provider) (out []netip.Addr) {
	for _, a := range machineconfig.LinkSettingsOf(cfg).Static {
		out = append(out, a.Addr())
	}
	return out
}

// ownPartitions are those that Talos makes for itself on its system disk.
var ownPartitions = []string{
	constants.EFIPartitionLabel, constants.BIOSGrubPartitionLabel, constants.BootPartitionLabel, constants.MetaPartitionLabel,
	constants.StatePartitionLabel, constants.EphemeralPartitionLabel, constants.ImageCachePartitionLabel,
	constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID,
}

// dataPartitions returns the labels of the other partitions of a disk, or their devices where they have none.
func dataPartitions(disk string, found []*block.DiscoveredVolume) (out []string) {
	for _, v := range found {
		switch spec := v.TypedSpec(); {
		case spec.Parent != disk || slices.Contains(ownPartitions, spec.PartitionLabel):
		case spec.PartitionLabel == "":
			out = append(out, machineText(spec.DevPath))
		default:
			out = append(out, machineText(spec.PartitionLabel))
		}
	}
	return out
}
