package machineconfig

import (
	"fmt"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// partitionSlackMiB is left on a disk for the partition tables and for alignment.
const partitionSlackMiB = 16

// withDataDisks adds a user volume for each data disk of a group. A patch with the same name may add to it, for example encryption.
func withDataDisks(cfg coreconfig.Provider, spec cluster.Spec, group string) (_ coreconfig.Provider, err error) {
	g, _ := plan.GroupNamed(spec, group)
	k, _ := catalog.Named(spec.Cloud.Provider)
	volume := func(kind, name string, provisioning map[string]any) {
		if err == nil {
			cfg, err = merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": kind, "name": name, "provisioning": provisioning})
		}
	}
	for _, d := range g.DataDisks {
		// Only the size tells it from the local disks of a flavor. It is filled, so that another volume takes the next disk of that size.
		size, selector := fmt.Sprintf("%dMiB", d.SizeGiB<<10-partitionSlackMiB), fmt.Sprintf("!system_disk && disk.size == %du * GiB", d.SizeGiB)
		if k.OneDisk {
			selector = "system_disk"
		}
		volume(block.UserVolumeConfigKind, d.Name, map[string]any{"diskSelector": map[string]any{"match": selector}, "minSize": size, "maxSize": size})
	}
	if err == nil && k.OneDisk && len(g.DataDisks) > 0 && fillsSystemDisk(cfg) {
		volume(block.VolumeConfigKind, constants.EphemeralPartitionLabel, map[string]any{
			"maxSize": fmt.Sprintf("%dMiB", (int64(g.DiskGiB)<<30-plan.TalosPartitions)>>20),
		})
	}
	return cfg, err
}
