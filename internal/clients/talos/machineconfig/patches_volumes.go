package machineconfig

import (
	"fmt"
	"regexp"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// onlySystemDisk is a disk selector that no other disk matches.
var onlySystemDisk = regexp.MustCompile(`^(?:[^|]*&&)?\s*system_disk\s*(?:&&[^|]*)?$`)

// notSystemDisk is one that the system disk does not match.
var notSystemDisk = regexp.MustCompile(`^(?:[^|]*&&)?\s*!\s*system_disk\s*(?:&&[^|]*)?$`)

// dataDisks finds volumes for which a machine of a cloud has no disk. Only some flavors have a local one.
func (n *inspection) dataDisks() {
	k, _ := catalog.Named(n.req.Spec.Cloud.Provider)
	for _, doc := range n.cfg.Documents() {
		volume, ok := doc.(provisioned)
		if !ok || n.req.Spec.Cloud.HasPool() {
			continue
		}
		selector, chosen := volume.Provisioning().DiskSelector().Get()
		if !chosen || !notSystemDisk.MatchString(selector.String()) {
			continue
		}
		size := max(volume.Provisioning().MinSize().ValueOrZero(), volume.Provisioning().MaxSize().ValueOrZero(), 1)
		do := fmt.Sprintf("remove it, and add this to a node group: dataDisks: [{name: %s, sizeGiB: %d}]", strings.ToLower(NameOf(doc)), (size+1<<30-1)>>30)
		if doc.Kind() == block.VolumeConfigKind {
			do = "remove its diskSelector, and raise diskGiB"
		}
		if k.OneDisk {
			n.problemIfNew("%s %s needs a second disk, which no machine on %s has; %s", doc.Kind(), NameOf(doc), k.Name, do)
		} else {
			n.warn("%s %s needs a second disk, so it fails unless the flavor has a local one; otherwise %s", doc.Kind(), NameOf(doc), do)
		}
	}
}

// provisioned is the document of a volume that Talos creates.
type provisioned interface {
	Provisioning() config.VolumeProvisioningConfig
}

func onSystemDisk(p config.VolumeProvisioningConfig, byDefault bool) bool {
	if selector, chosen := p.DiskSelector().Get(); chosen {
		return onlySystemDisk.MatchString(selector.String())
	}
	return byDefault
}

// fillsSystemDisk reports whether EPHEMERAL does. Talos creates that first, as large as its maxSize allows.
func fillsSystemDisk(cfg coreconfig.Provider) bool {
	ephemeral, _ := cfg.Volumes().ByName(constants.EphemeralPartitionLabel)
	p := ephemeral.Provisioning()
	return !p.MaxSize().IsPresent() && !p.RelativeMaxSize().IsPresent() && onSystemDisk(p, true)
}

// partitions finds volumes on a system disk that EPHEMERAL fills.
func (n *inspection) partitions() {
	k, _ := catalog.Named(n.req.Spec.Cloud.Provider)
	if g, _ := plan.GroupNamed(n.req.Spec, n.req.Group); k.OneDisk && len(g.DataDisks) > 0 { // withDataDisks limits it, unless a patch does
		ephemeral, _ := n.cfg.Volumes().ByName(constants.EphemeralPartitionLabel)
		p, most := ephemeral.Provisioning(), int64(g.DiskGiB)<<30-plan.TalosPartitions
		if p.RelativeMaxSize().IsPresent() || p.MaxSizeNegative() || int64(p.MaxSize().ValueOrZero()) > most {
			n.problemIfNew("gives EPHEMERAL the room of dataDisks, which are on the same disk; remove its maxSize, or write at most %dMiB", most>>20)
		}
		return
	}
	if !fillsSystemDisk(n.cfg) {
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
