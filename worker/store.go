package worker

import (
	"context"
	"log/slog"

	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func (c config) store() store.Options { return store.Options{URL: c.Store, Key: c.StoreKey} }

// openStore opens the worker's store, or creates it if Temporal shows no installation that has
// another one.
func openStore(ctx context.Context, c config, logger *slog.Logger) (*store.Store, error) {
	find := installation.FindWithRetries(installation.Query{TaskQueue: c.TaskQueue, Groups: api.ListedGroups}, logger)
	st, made, err := installation.OpenStore(ctx, c.store(), find)
	if made {
		logger.InfoContext(ctx, "made a new store; back up its key", "store", st.Location())
	}
	if err != nil {
		return nil, err
	}
	if err := st.Maintenance().EnsureCopies(ctx); err != nil {
		logger.WarnContext(ctx, "some objects of the store have no copy", "error", err)
	}
	return st, nil
}
