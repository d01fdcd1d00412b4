package machineconfig

import (
	"regexp"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// onlySystemDisk is a disk selector that no other disk matches.
var onlySystemDisk = regexp.MustCompile(`^(?:[^|]*&&)?\s*system_disk\s*(?:&&[^|]*)?$`)

// notSystemDisk is one that the system disk does not match.
var notSystemDisk = regexp.MustCompile(`^(?:[^|]*&&)?\s*!\s*system_disk\s*(?:&&[^|]*)?$`)

// dataDisks finds volumes that need a second disk, on a cloud.
func (n *inspection) dataDisks() {
	for _, doc := range n.cfg.Documents() {
		volume, ok := doc.(provisioned)
		if !ok || n.req.Spec.Cloud.HasPool() {
			continue
		}
		if selector, chosen := volume.Provisioning().DiskSelector().Get(); chosen && notSystemDisk.MatchString(selector.String()) {
			n.warn("%s %s needs a second disk, but Ichor gives a machine of a cloud only one, so the volume fails unless the flavor has "+
				"a local disk; put it on system_disk, or use the cloud's CSI driver", doc.Kind(), NameOf(doc))
		}
	}
}

// provisioned is the document of a volume that Talos creates.
type provisioned interface {
	Provisioning() config.VolumeProvisioningConfig
}

// partitions finds volumes on a system disk that EPHEMERAL fills. Talos creates that first, as large as its maxSize allows.
func (n *inspection) partitions() {
	onSystemDisk := func(p config.VolumeProvisioningConfig, byDefault bool) bool {
		if selector, chosen := p.DiskSelector().Get(); chosen {
			return onlySystemDisk.MatchString(selector.String())
		}
		return byDefault
	}
	ephemeral, _ := n.cfg.Volumes().ByName(constants.EphemeralPartitionLabel)
	if p := ephemeral.Provisioning(); p.MaxSize().IsPresent() || p.RelativeMaxSize().IsPresent() || !onSystemDisk(p, true) {
		return
	}
	for _, doc := range n.cfg.Documents() {
		volume, ok := doc.(provisioned)
		if ok && doc.Kind() != "VolumeConfig" && onSystemDisk(volume.Provisioning(), false) {
			n.warn("%s %s gets no space, since EPHEMERAL fills the system disk; choose another disk, or set provisioning.maxSize in a "+
				"VolumeConfig named EPHEMERAL, which replaces existing machines", doc.Kind(), NameOf(doc))
		}
	}
}
