package worker

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/grpcprovider/server"
	"github.com/ichor-project/ichor/grpcprovider/snapshot"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/tunnel"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// newAutoscalers gives each cluster a provider that knows only its groups.
func newAutoscalers(st *store.Store, temporal client.Client, opts client.Options, seen *telemetry.Telemetry) *autoscalers {
	owners := &ownership{temporal: temporal}
	return &autoscalers{
		store: st, log: seen.Logger(),
		namespace: func(ctx context.Context) (string, error) { return owners.namespaceID(ctx, opts.Namespace) },
		tunnel: func(rec cluster.Record) *tunnel.Tunnel {
			log := seen.Logger().With("cluster", rec.Ref.Name)
			groups := snapshot.Config{
				Temporal: temporal, Namespace: opts.Namespace, Converter: opts.DataConverter, Identity: opts.Identity, Cluster: rec.Ref.Name, Log: log,
			}
			metrics := prometheus.WrapRegistererWith(prometheus.Labels{"cluster": rec.Ref.Name}, seen.Registerer())
			return &tunnel.Tunnel{Log: log, Open: (&renewedClient{store: st, record: rec}).get, Start: func(ctx context.Context) (tunnel.Server, error) {
				if groups.AllGroupsUntil.IsZero() {
					groups.AllGroupsUntil = time.Now().Add(snapshot.AllGroupsTimeout)
				}
				started, err := startProvider(ctx, groups, metrics)
				if err == nil {
					groups.AllGroupsUntil = time.Time{}
				}
				return started, err
			}}
		},
	}
}

// provider answers the autoscaler of one cluster.
type provider struct {
	*grpc.Server
	end func()
}

// Stop implements tunnel.Server.
func (p provider) Stop() {
	p.Server.Stop()
	p.end()
}

// startProvider reads the groups first, since the autoscaler would believe an empty list.
func startProvider(ctx context.Context, groups snapshot.Config, metrics prometheus.Registerer) (tunnel.Server, error) {
	source, err := snapshot.Open(ctx, groups)
	if err != nil {
		return nil, err
	}
	own := prometheus.NewRegistry()
	calls, err := server.NewMetrics(own, source)
	if err == nil {
		err = metrics.Register(own)
	}
	if err != nil {
		source.Close()
		return nil, err
	}
	g := server.NewGRPC(nil, groups.Log, calls) // the tunnel does TLS
	server.New(server.Options{Source: source, GPULabel: cluster.GPULabel, Logger: groups.Log}).Register(g)
	return provider{g, func() { metrics.Unregister(own); source.Close() }}, nil
}

// renewedClient has a client of a cluster whose credentials are valid.
type renewedClient struct {
	store  *store.Store
	record cluster.Record

	mu     sync.Mutex
	api    *kube.Client
	opened time.Time
}

func (r *renewedClient) get(ctx context.Context) (*kube.Client, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.opened) < activities.KubeClientLife {
		return r.api, nil
	}
	bundle, err := adapter.Store{Store: r.store}.Object(ctx, r.record.Ref, r.record.Pinned.Bundle)
	if err != nil {
		return nil, err
	}
	releases, err := open(r.record, bundle, "")
	if err == nil {
		r.api, r.opened = releases.API, time.Now().Round(0) // the monotonic clock stops while the machine sleeps
	}
	return releases.API, err
}
