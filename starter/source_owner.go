package starter

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// adoptFrom returns from whom a source may take the clusters of its list. Those that were listed before are not asked for again:
// the flag repeats the whole list, also to add one name.
func adoptFrom(ctx context.Context, st *store.Store, src gitops.GitSource, listed []string) (map[string]string, error) {
	out := map[string]string{}
	for _, name := range src.Adopt {
		if slices.Contains(listed, name) {
			out[name] = src.AdoptFrom[name]
			continue
		}
		rec, _, err := st.Record(ctx, name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, fmt.Errorf("--adopt %q: %w", name, err)
		}
		out[name] = rec.Tenure()
	}
	return out, nil
}

// tellOwner says that a source follows a cluster, and what that means.
func (a storeAccess) tellOwner(ctx context.Context, name, effect string) {
	st, err := a.open(ctx)
	if err != nil {
		return // commands that need the store report that
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if text := ops.OwnerNotice(ctx, st, name, effect); text != "" {
		fmt.Fprintln(a.ui.err, text)
	}
}
