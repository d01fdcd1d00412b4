package talos

import (
	"context"

	resources "github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Complete gives a node the whole of its config if it booted with the first document of
// it, and leaves any other alone. Errors as of Apply; NotYet while the node does not say
// what it booted with.
func (n *system) Complete(ctx context.Context, whole func() (secrets.Value, error)) error {
	const op = "complete the machine config"
	res, err := call(ctx, n, op, repeatable, readTimeout, func(ctx context.Context) (*resources.MachineConfig, error) {
		return getResource[*resources.MachineConfig](ctx, n, resources.ActiveID)
	})
	switch {
	case err != nil:
		return err
	case res == nil:
		return fault.New(fault.NotYet, op, "%s has no config yet", n.address)
	case !machineconfig.IsFirstDocument(res.Provider()):
		return nil
	}
	data, err := whole()
	if err != nil {
		return err
	}
	return n.Apply(ctx, data, false)
}
