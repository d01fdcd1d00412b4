package main

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/k3s-io/kine/pkg/drivers"
	"github.com/k3s-io/kine/pkg/drivers/generic"
	_ "github.com/k3s-io/kine/pkg/drivers/pgsql" // the only driver
	"github.com/k3s-io/kine/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

const (
	// pollInterval is how long a write through another control plane stays unseen at most. kine's default is a second.
	pollInterval = 50 * time.Millisecond
	// maxConnections keeps five control planes below PostgreSQL's default of 100. kine has no limit by default.
	maxConnections = 16

	// pollBatch is no limit. After a full batch, kine polls again without a pause or a look at its context, so for ever if that fails.
	pollBatch = math.MaxInt32

	// These are the defaults of kine.
	maxReceived    = 2 << 20 // bytes: a request of etcd's size, and what gRPC adds
	notifyInterval = 5 * time.Second
	etcdVersion    = "3.6.11" // tells kube-apiserver that watches report their progress
)

// startBackend starts kine's own, until ctx ends. The API server tells it when to compact.
func startBackend(ctx context.Context, url string, s *seen) (*witnessed, error) {
	_, backend, err := drivers.New(ctx, &sync.WaitGroup{}, &drivers.Config{
		Endpoint:             url,
		ConnectionPoolConfig: generic.ConnectionPoolConfig{MaxOpen: maxConnections, MaxIdle: maxConnections, MaxIdleTime: 2 * time.Minute},
		PollInterval:         pollInterval, PollBatchSize: pollBatch, CompactTimeout: 5 * time.Second, CompactMinRetain: 1000, CompactBatchSize: 1000,
	})
	if err != nil {
		return nil, err
	}
	if err := backend.Start(ctx); err != nil {
		return nil, err
	}
	return &witnessed{Backend: backend, note: s.noting()}, nil
}

// witnessed notes the rows that the API server may know of.
type witnessed struct {
	server.Backend
	note func(revision int64, key string)
}

// follow notes the changes of all control planes, until ctx ends.
func (w *witnessed) follow(ctx context.Context) {
	for ctx.Err() == nil { // kine ends a watch that falls behind
		for batch := range w.Watch(ctx, 0).Eventc {
			for _, e := range batch.Events {
				w.note(e.KV.ModRevision, e.KV.Key)
			}
		}
		sleep(ctx, pollInterval)
	}
}

func (w *witnessed) Create(ctx context.Context, key string, value []byte, lease int64) (int64, error) {
	revision, err := w.Backend.Create(ctx, key, value, lease)
	if err == nil {
		w.note(revision, key)
	}
	return revision, err
}

func (w *witnessed) Update(ctx context.Context, key string, value []byte, former, lease int64) (int64, *server.KeyValue, bool, error) {
	revision, kv, done, err := w.Backend.Update(ctx, key, value, former, lease)
	if err == nil && done {
		w.note(revision, key)
	}
	return revision, kv, done, err
}

func (w *witnessed) Delete(ctx context.Context, key string, former int64) (int64, *server.KeyValue, bool, error) {
	revision, kv, done, err := w.Backend.Delete(ctx, key, former)
	if err == nil && done && kv != nil { // an absent key gets no row
		w.note(revision, key)
	}
	return revision, kv, done, err
}

func newServer(more ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(more,
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.MaxConcurrentStreams(math.MaxUint32), grpc.MaxRecvMsgSize(maxReceived), grpc.MaxSendMsgSize(math.MaxInt32),
	)...)
}

func serverOf(b *witnessed) *grpc.Server {
	g := newServer()
	server.New(b, "https", notifyInterval, etcdVersion).Register(g)
	return g
}

// unavailable keeps the connections open while the database is away. After refused ones, the API server would wait up to two minutes.
// It answers late, since each of the API server's hundred watches would ask ten times a second.
func unavailable() *grpc.Server {
	return newServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		sleep(call.Context(), retryAfter)
		return status.Error(codes.Unavailable, "ichor-kine cannot use the database")
	}))
}
