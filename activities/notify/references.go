package notify

import (
	"context"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// lastValues has the values that the references of receivers had last, by reference. They may be in the store or in the Kubernetes
// API whose failure is to be told.
type lastValues struct{ ofSpecs, own sync.Map }

// resolverOf returns the resolver for the references of a receiver.
func (n *Notices) resolverOf(r cluster.Receiver) secrets.Resolver {
	if slices.Contains(n.Receivers, r) {
		return rememberingResolver{n.Own, &n.references.own}
	}
	return rememberingResolver{n.Secrets, &n.references.ofSpecs}
}

// Remember reads the references of a cluster's receivers before a message needs them. ofSpec are those of its spec.
func Remember(ctx context.Context, n *Notices, ofSpec []cluster.Receiver) {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	if len(ofSpec) == 0 {
		ofSpec = n.Receivers
	}
	for _, r := range ofSpec {
		for _, ref := range []string{r.URL, r.Key} {
			_, _ = secrets.ResolveOptional(ctx, n.resolverOf(r), ref) // the next message shows the error
		}
	}
}

// rememberingResolver answers with the last value of a reference while that cannot be read.
type rememberingResolver struct {
	from secrets.Resolver
	last *sync.Map
}

// Resolve implements secrets.Resolver. A value that was removed, or may not be read any more for a spec, is forgotten.
func (r rememberingResolver) Resolve(ctx context.Context, ref secrets.Ref) (secrets.Value, error) {
	stored, _ := r.last.Load(ref)
	last, known := stored.(secrets.Value)
	if known { // the rest of the attempt is for the message
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, attempt.NodeTimeout)
		defer cancel()
	}
	v, err := r.from.Resolve(ctx, ref)
	switch {
	case err == nil:
		r.last.Store(ref, v)
	case fault.Is(err, fault.NotFound, fault.Unsafe):
		r.last.Delete(ref)
	case known:
		return last, nil
	}
	return v, err
}
