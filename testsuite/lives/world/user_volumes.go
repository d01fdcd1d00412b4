package world

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Volumes implements activities.NodeVolumes. A machine of a cloud has room for every volume of its config.
func (a machineAPI) Volumes(ctx context.Context, bundle secrets.Value, address string) ([]live.Volume, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) (out []live.Volume) {
		if m.box != nil {
			return m.box.reportedVolumes()
		}
		for _, v := range m.active.volumes() {
			out = append(out, live.Volume{ID: v.id, Swap: v.filesystem == block.FilesystemTypeSwap, Open: true})
		}
		return out
	})
}
