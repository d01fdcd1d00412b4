package worker

import (
	"context"

	"github.com/ichor-project/ichor/internal/check"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specfile"
)

// checker implements activities.Checker. It reads the stored patches of a spec, too: an input of a workflow may have been
// published by an older release, or edited since, and an upgrade gives recorded patches to another version of Talos.
type checker struct{ store *store.Store }

// Check implements activities.Checker.
func (k checker) Check(ctx context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	normalised, digest, err := check.Checker{}.Check(ctx, c)
	if err != nil {
		return normalised, digest, err
	}
	from := repositories{store: k.store}
	flaws, err := specfile.Reader{Record: from.record, Stored: from.stored}.NewFlaws(ctx, c)
	if err == nil {
		err = check.Error(flaws)
	}
	return normalised, digest, err
}
