package talos

import (
	"context"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Encryption reads which of the volumes that a node has opened are encrypted, by their ids. A volume stays as it was
// opened, whatever config the node has got since. Errors as of Machines.Probe; NotYet until it has tried its system volumes.
func (Machines) Encryption(ctx context.Context, bundle secrets.Value, address string) (map[string]bool, error) {
	const op = "read the volumes"
	n, err := Dial(ctx, bundle, address)
	if err != nil {
		return nil, err
	}
	list, err := call(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (safe.List[*block.VolumeStatus], error) {
		return safe.StateListAll[*block.VolumeStatus](ctx, n.api.COSI)
	})
	if err = closeAfter(n, err); err != nil {
		return nil, err
	}
	out, tried := map[string]bool{}, map[string]bool{}
	for v := range list.All() {
		id, spec := v.Metadata().ID(), v.TypedSpec()
		tried[id] = spec.Phase == block.VolumePhaseReady || spec.Phase == block.VolumePhaseFailed
		if spec.Phase == block.VolumePhaseReady {
			out[id] = spec.EncryptionProvider != block.EncryptionProviderNone
		}
	}
	if !tried[constants.StatePartitionLabel] || !tried[constants.EphemeralPartitionLabel] {
		return nil, fault.New(fault.NotYet, op, "%s has not opened its system volumes yet", address)
	}
	return out, nil
}
