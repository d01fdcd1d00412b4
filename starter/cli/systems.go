package cli

import (
	"context"
	"net/http"

	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/inspect"
	"github.com/ichor-project/ichor/internal/specs/importer"
)

// Systems says how commands reach Temporal and nodes. The zero value uses the network.
type Systems struct {
	// Temporal are more options for the connection.
	Temporal []grpc.DialOption
	// NodeConfig returns the machine config that a node runs.
	NodeConfig func(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
	// Hardware returns what a machine reports of itself. The bundle is empty for one in maintenance mode.
	Hardware func(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error)
	// Inspect reads the state and the logs of nodes.
	Inspect inspect.Clients
	// Import reads a cluster that Ichor does not manage yet.
	Import importer.Client
	// Transport carries the requests to the server of a sign-in.
	Transport http.RoundTripper
	// Serve takes the place of the listener of ichor server, until ctx ends.
	Serve func(ctx context.Context, h http.Handler) error
}

// ReadConfig is NodeConfig, or its default.
func (s Systems) ReadConfig(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	if s.NodeConfig != nil {
		return s.NodeConfig(ctx, bundle, address)
	}
	return talos.Machines{}.Config(ctx, bundle, address)
}

// ReadHardware is Hardware, or its default.
func (s Systems) ReadHardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error) {
	if s.Hardware != nil {
		return s.Hardware(ctx, bundle, address)
	}
	return talos.Machines{}.Hardware(ctx, bundle, address)
}
