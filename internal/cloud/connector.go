package cloud

import "context"

// Connector is implemented by clouds on which a machine can be reached, and can reach the endpoint, only after further requests, which
// have to wait until it has started.
type Connector interface {
	// ConnectMachines makes those requests that are due for the owner's machines. It is called again and again until their nodes have joined.
	ConnectMachines(ctx context.Context, owner Owner) error
}

// Connect calls ConnectMachines if the provider has it.
func Connect(ctx context.Context, p Provider, owner Owner) error {
	if c, ok := p.(Connector); ok {
		return c.ConnectMachines(ctx, owner)
	}
	return nil
}
