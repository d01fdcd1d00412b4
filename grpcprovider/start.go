package grpcprovider

import (
	"context"
	"log/slog"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/grpcprovider/snapshot"
	"github.com/ichor-project/ichor/grpcprovider/standalone"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// Pauses between attempts to start, while Temporal or the store is unavailable.
const (
	firstPause = time.Second
	lastPause  = 15 * time.Second
)

// retryUnavailable repeats f while its error may be temporary, and returns any other at once.
func retryUnavailable(ctx context.Context, l *slog.Logger, what string, f func(context.Context) error) error {
	last := ""
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		err := f(ctx)
		if !fault.Is(err, fault.Unavailable, fault.RateLimited, fault.NotYet, fault.Ambiguous) {
			return err
		}
		if err.Error() != last { // each error once
			l.Warn("waiting to "+what, "error", err)
			last = err.Error()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

func (c config) store() store.Options { return store.Options{URL: c.Store, Key: c.StoreKey} }

// openStore opens the store. With --config the provider writes user data to it, so it creates the
// store unless Temporal shows that another one is in use.
func openStore(ctx context.Context, c config, l *slog.Logger) (*store.Store, error) {
	o := c.store()
	if c.File == "" {
		return store.Open(ctx, o)
	}
	st, made, err := installation.OpenStore(ctx, o, installation.FindWithRetries(installation.Query{TaskQueue: c.TaskQueue, Groups: api.ListedGroups}, l))
	if made {
		l.InfoContext(ctx, "made a new store; back up its key", "store", st.Location())
	}
	return st, err
}

// standaloneGroups reads the file of --config and makes sure that the workflows
// of its groups run; nil without a file.
func standaloneGroups(ctx context.Context, c config, st *store.Store, t client.Client, cfg snapshot.Config, l *slog.Logger) (*standalone.Setup, error) {
	if c.File == "" {
		return nil, nil
	}
	var s standalone.Setup
	err := retryUnavailable(ctx, l, "store the user data of "+c.File, func(ctx context.Context) (err error) {
		s, err = standalone.Load(ctx, c.File, st)
		return err
	})
	if err != nil {
		return nil, err
	}
	if c.Cluster != "" && c.Cluster != s.Cluster.Name {
		return nil, fault.New(fault.Invalid, "read "+c.File, "--cluster is %s, but the file is for %s", c.Cluster, s.Cluster.Name)
	}
	err = retryUnavailable(ctx, l, "start the groups of "+c.File, func(ctx context.Context) error {
		if err := installation.RequireUpdatedWorkers(ctx, t, c.TaskQueue); err != nil {
			return err
		}
		return standalone.Start(ctx, t, s, standalone.StartOptions{TaskQueue: c.TaskQueue, Converter: cfg.Converter, Log: l})
	})
	if err != nil {
		return nil, err
	}
	return &s, nil
}

// open reads all groups for the first time.
func open(ctx context.Context, cfg snapshot.Config, groups *standalone.Setup, l *slog.Logger) (source *snapshot.Source, err error) {
	err = retryUnavailable(ctx, l, "read the node groups", func(ctx context.Context) (err error) {
		source, err = snapshot.Open(ctx, cfg)
		return err
	})
	if err != nil || groups == nil {
		return source, err
	}
	// Temporal may not have indexed yet what was just started.
	for _, g := range groups.Groups {
		source.Know(groups.Cluster.Name, g.Group)
	}
	return source, retryUnavailable(ctx, l, "read the groups of the file", source.Refresh)
}
