package worker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// keepBindings applies the RBAC bindings for personal credentials to all clusters, until stop is called.
func keepBindings(ctx context.Context, st *store.Store, kube activities.Kubernetes, log *slog.Logger) (stop func()) {
	clients := &activities.KubeClients{Store: adapter.Store{Store: st}, Kube: kube}
	binder := credentials.Binder{Store: st, Log: log, Apply: func(ctx context.Context, ref cluster.Ref, manifest []byte) error {
		api, _, err := clients.API(ctx, ref)
		if err != nil {
			return err
		}
		// Apply begins with discovery, which does not end with ctx. A silent cluster would delay the worker's exit, and the other clusters.
		probing, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if err := api.Ready(probing); err != nil {
			return err
		}
		return api.Apply(ctx, "personal credentials", manifest)
	}}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { binder.Run(ctx) })
	return func() { cancel(); running.Wait() }
}
