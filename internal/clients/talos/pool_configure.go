package talos

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Configure sends a config, plain or compressed, to a machine in maintenance mode whose certificate has a fingerprint. Talos answers before it
// installs itself, and keeps the config in memory until then.
// Errors: Conflict for another certificate, and Unavailable: nothing was sent. Invalid when Talos refuses the config. Ambiguous when the answer
// was lost, or when the machine has just got a config, which may be that of an earlier call.
func (Machines) Configure(ctx context.Context, address, fingerprint string, config secrets.Value) error {
	const op = "send the first config"
	err := onPinned(ctx, secrets.Value{}, address, func(n *system) error {
		if shown := fingerprintOf(n.cert); shown != fingerprint {
			return fault.New(fault.Conflict, op,
				"the certificate of %s has the fingerprint %s, not %s: the machine has made a new one, or another has the address",
				n.address, shown, fingerprint)
		}
		err := n.apply(ctx, config, once, &machine.ApplyConfigurationRequest{Mode: machine.ApplyConfigurationRequest_NO_REBOOT})
		return fault.Refine(err, func(f *fault.Error) {
			if f.Kind == fault.Unauthorized || f.Kind == fault.Conflict {
				f.Kind, f.Message = fault.Ambiguous, "the machine has just got a config: "+f.Message
			}
		})
	})
	return fault.Refine(err, func(f *fault.Error) {
		if f.Kind == fault.Unauthorized {
			f.Kind = fault.Conflict
		}
	})
}
