package world

import (
	"context"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Volumes implements activities.NodeVolumes. A machine of a cloud has room for every volume of its config that suits its disk.
func (a machineAPI) Volumes(ctx context.Context, bundle secrets.Value, address string) ([]live.Volume, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) (out []live.Volume) {
		if m.box != nil {
			return m.box.reportedVolumes()
		}
		for _, v := range a.w.madeVolumes(m) {
			out = append(out, live.Volume{ID: v.id, Swap: v.filesystem == block.FilesystemTypeSwap, Open: true})
		}
		return out
	})
}

// madeVolumes are those of a cloud's machine, without the partitions for which Talos has found no disk.
func (w *World) madeVolumes(m *machine) []volumeConfig {
	failed := w.failedVolumes(m)
	return slices.DeleteFunc(slices.Clone(m.active.volumes()), func(v volumeConfig) bool {
		return v.kind == block.VolumeTypePartition && slices.ContainsFunc(failed, func(f live.FailedVolume) bool { return f.ID == v.id })
	})
}
