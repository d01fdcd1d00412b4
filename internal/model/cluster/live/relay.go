package live

import "context"

// Relay is a way to the machine API of nodes through that of a control plane, which Talos lets forward calls. Nodes then see the
// connection come from their own network.
type Relay struct {
	// Address leads to a control plane: its own, or that of a load balancer.
	Address string
	// Planes are the addresses of which the certificate there must name one.
	Planes []string
}

type relayKey struct{}

// WithRelay makes calls of the machine API go through a relay. Their address is then the private one of their node.
func WithRelay(ctx context.Context, r Relay) context.Context {
	return context.WithValue(ctx, relayKey{}, r)
}

// RelayOf returns the relay of a call, if it has one.
func RelayOf(ctx context.Context) (Relay, bool) {
	r, ok := ctx.Value(relayKey{}).(Relay)
	return r, ok
}
