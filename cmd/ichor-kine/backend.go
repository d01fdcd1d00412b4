package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"sync"

	"github.com/k3s-io/kine/pkg/drivers"
	"github.com/k3s-io/kine/pkg/logstructured"
	"github.com/k3s-io/kine/pkg/logstructured/sqllog"
	"github.com/k3s-io/kine/pkg/server"
	"github.com/k3s-io/kine/pkg/ttl"
)

// dialect is the SQL of one kind of database.
type dialect interface {
	server.Dialect
	// awaitWrites returns when each revision that has been drawn has its row, or never gets one.
	awaitWrites(ctx context.Context, conn *sql.Conn) error
	// compact moves the compacted revision, and deletes the rows that no later revision needs.
	compact(ctx context.Context, from, to int64) error
}

// backend is kine's, wrapped where that breaks a guarantee of etcd.
type backend struct {
	server.Backend
	feed *feed
}

// startBackend returns one that works until ctx ends, or until it calls end. The API server tells it when to compact.
func startBackend(ctx context.Context, d dialect, note func(revision int64, key string), end context.CancelCauseFunc) (server.Backend, error) {
	log := sqllog.New(d, &sync.WaitGroup{}, &drivers.Config{CompactBatchSize: retained}) // it does not start without a size
	if err := log.Start(ctx); err != nil {
		return nil, err
	}
	f, err := startFeed(ctx, d, note, end)
	if err != nil {
		return nil, err
	}
	b := backend{Backend: logstructured.New(ordered{Log: log, dialect: d, feed: f}), feed: f}
	if _, err := b.Create(ctx, server.HealthKey, []byte(server.HealthVal), 0); err != nil && !errors.Is(err, server.ErrKeyExists) {
		return nil, err
	}
	go func() {
		for ; ctx.Err() == nil; sleep(ctx, retryAfter) { // in kine, no key expires any more once this has lost its watch
			ttl.Run(ctx, b)
		}
	}()
	return b, nil
}

func (b backend) Watch(ctx context.Context, start int64) server.WatchResult {
	return b.feed.watch(ctx, start)
}

// Create says that a key exists only if it has read it. kine also does if the key's last deletion is compacted during the call.
func (b backend) Create(ctx context.Context, key string, value []byte, lease int64) (int64, error) {
	for {
		if revision, err := b.Backend.Create(ctx, key, value, lease); !errors.Is(err, server.ErrKeyExists) {
			return revision, err
		}
		if revision, kv, err := b.Get(ctx, key, 0, true); err != nil || kv != nil {
			return revision, cmp.Or(err, server.ErrKeyExists)
		}
	}
}

// Delete fails for a revision of an absent key. kine confirms that deletion a second time once the first one is compacted.
func (b backend) Delete(ctx context.Context, key string, former int64) (int64, *server.KeyValue, bool, error) {
	revision, kv, done, err := b.Backend.Delete(ctx, key, former)
	return revision, kv, done && (kv != nil || former == 0), err
}
