package secrets

import (
	"context"
)

// ResolveOptional returns the value of a reference; empty for an empty one.
func ResolveOptional(ctx context.Context, from Resolver, ref string) (string, error) {
	if ref == "" {
		return "", nil
	}
	v, err := from.Resolve(ctx, Ref(ref))
	if err != nil {
		return "", err
	}
	return v.RevealString(), nil
}
