package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ControllerConfigurer is implemented by clouds whose controllers in a cluster read files instead of the credentials as they are.
type ControllerConfigurer interface {
	// ControllerFile returns one of the Files of the controller in the catalog. It only reads. The result is never empty, and is the
	// same while the credentials and the account are, since drift detection compares it. Errors: Invalid for another name.
	ControllerFile(ctx context.Context, name string, spec ControllerSpec) (secrets.Value, error)
}

// ControllerSpec is what such files say of a cluster.
type ControllerSpec struct {
	// Cluster is zero for a check of the credentials.
	Cluster cluster.Ref
	// Network is that of the spec.
	Network cluster.Network
	// LoadBalancerProvider is empty for the cloud's default.
	LoadBalancerProvider string
}
