package talos

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Reboot restarts a node into the slot that was written last, without draining:
// that is the caller's. The answer comes before anything happens; whether it
// happened, the boot id shows: while something else holds the node, Talos drops an
// accepted request. Errors: Ambiguous when the answer was lost.
func (n *system) Reboot(ctx context.Context, mode live.RebootMode) error {
	const op = "reboot"
	var want machine.RebootRequest_Mode
	switch mode {
	case live.RebootDefault, "":
		want = machine.RebootRequest_DEFAULT
	case live.RebootPowerCycle:
		want = machine.RebootRequest_POWERCYCLE
	default:
		return fault.New(fault.Internal, op, "there is no reboot mode %q", string(mode))
	}
	_, err := call(ctx, n, op, once, writeTimeout, func(ctx context.Context) (*machine.RebootResponse, error) {
		return n.api.MachineClient.Reboot(ctx, &machine.RebootRequest{Mode: want})
	})
	return err
}

// Shutdown turns the machine off without draining it or leaving etcd; its disk stays.
// The answer comes before anything happens. Errors: Ambiguous when it was lost.
func (n *system) Shutdown(ctx context.Context) error {
	_, err := call(ctx, n, "shut down", once, writeTimeout, func(ctx context.Context) (*machine.ShutdownResponse, error) {
		// Without force the node drains itself first, which takes a Kubernetes API.
		return n.api.MachineClient.Shutdown(ctx, &machine.ShutdownRequest{Force: true})
	})
	return err
}

// Rollback makes the other slot the one to boot and reboots at once, without
// draining, whatever else goes on there. Errors: Unsafe when the other slot is
// empty, Ambiguous when the answer was lost: then the
// boot id and the version show what happened, and a blind repetition might
// switch back.
func (n *system) Rollback(ctx context.Context) error {
	_, err := call(ctx, n, "roll back", once, writeTimeout, func(ctx context.Context) (*machine.RollbackResponse, error) {
		return n.api.MachineClient.Rollback(ctx, &machine.RollbackRequest{})
	})
	return rollbackError(err)
}

// rollbackError recognises the boot loaders' ways to say that there is nothing
// to go back to.
//
// Vendor text: Talos has no code for it.
func rollbackError(err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		if containsAny(f.Message, "cannot rollback", "cannot revert bootloader", "previous UKI not found") {
			f.Kind = fault.Unsafe
		}
	})
}
