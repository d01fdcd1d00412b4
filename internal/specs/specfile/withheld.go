package specfile

import (
	"context"
	"errors"
	"maps"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// errWithheld says that the store lacks a patch that a pool names by reference.
var errWithheld = errors.New("is not in the store of this cluster, which gets withheld patches in the second step of its import")

// withheldOfPool reads a patch of a machine that is given by reference. With SkipUnreachable, one that cannot be read is left out: the result is nil.
func (r Reader) withheldOfPool(ctx context.Context, l *Loaded, s cluster.Source) ([]byte, error) {
	body, err := r.storedOrNil(ctx, l.Cluster.Metadata.Name, s)
	switch {
	case body != nil:
		return body, nil
	case r.SkipUnreachable:
		l.Unread = true
		l.Warnings = l.Warnings.With(input.Problems{{Field: cluster.PoolField, Reason: "has withheld patches, which were not checked without the store"}})
		return nil, nil
	case err != nil:
		l.Unread = true
		return nil, err
	}
	return nil, errWithheld
}

// withWithheld returns the documents of a spec, and for an imported cluster also the patches that are given by reference, as far as the
// store has them. The others are valid without these, and the worker checks that they exist.
func (r Reader) withWithheld(ctx context.Context, l Loaded) map[string][]byte {
	out := maps.Clone(l.Documents)
	for _, s := range l.Cluster.Sources() {
		if !l.Cluster.Spec.Talos.IsPlain() || !s.IsPatch() || s.Source.Ref == "" {
			continue
		}
		if body, _ := r.storedOrNil(ctx, l.Cluster.Metadata.Name, *s.Source); body != nil {
			out[s.Field] = body
		}
	}
	return out
}
