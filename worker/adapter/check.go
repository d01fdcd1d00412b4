package adapter

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// Checker implements activities.Checker. It reads the stored documents of a spec, too: an input of a workflow may have been
// published by an older release, or edited since, and an upgrade gives recorded patches to another version of Talos.
type Checker struct{ Store *store.Store }

// Check implements activities.Checker. It completes a spec that no command has read, or whose version of Kubernetes an upgrade has
// changed, and then stores the manifest of the built-in cloud controller manager.
func (k Checker) Check(ctx context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	reader := SpecReader(k.Store)
	c, controller, err := reader.Complete(ctx, c)
	if err != nil {
		return cluster.Cluster{}, "", err
	}
	normalised, digest, err := check.Checker{}.Check(ctx, c)
	if err != nil {
		return normalised, digest, err
	}
	ifNew, err := reader.NewProblems(ctx, c)
	if err == nil {
		err = check.Error(ifNew)
	}
	if err == nil && controller != nil {
		_, _, err = k.Store.PutBody(ctx, c.Metadata.Name, secrets.NewValue(controller))
	}
	return normalised, digest, err
}
