package worker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/kube"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
)

// objectSettings are the settings for Cluster objects.
type objectSettings struct {
	// Namespace has the objects. If it is empty, the worker follows none.
	Namespace string `json:"namespace"`
	// Allow, AllowURLs and Adopt are as in cluster.GitSource.
	Allow     []string `json:"allow"`
	AllowURLs []string `json:"allowURLs"`
	Adopt     []string `json:"adopt"`
}

// newSources returns the sources that this worker can read. objects is nil if it follows no Cluster objects.
func newSources(c config, st *store.Store, resolver secrets.Resolver) (s sources, objects *kube.ClusterObjects, err error) {
	s = sources{Store: adapter.Store{Store: st}, git: adapter.Repositories{Store: st, Secrets: resolver}, settings: c.Objects}
	if c.Objects.Namespace == "" {
		return s, nil, nil
	}
	objects, err = kube.OpenClusterObjects(c.Objects.Namespace)
	s.api = objects
	return s, objects, err
}

// followObjects lets clusters follow Cluster objects until ctx ends. The returned function waits for the end.
func followObjects(ctx context.Context, objects *kube.ClusterObjects, s sources, temporal client.Client, queue string, log *slog.Logger) (wait func()) {
	if objects == nil {
		return func() {}
	}
	runs := lifecycleRuns{temporal}
	f := &objectFollower{sources: s, runs: runs, starter: temporal, progress: runs.progress, queue: queue, log: log, now: time.Now}
	var running sync.WaitGroup
	running.Go(func() {
		if err := objects.Follow(ctx, log, f.reconcile); err != nil {
			log.ErrorContext(ctx, "Cluster objects are not watched", "error", err)
		}
	})
	return running.Wait
}

// progress returns how far the operation on a cluster is; nothing if it does not answer.
func (r lifecycleRuns) progress(ctx context.Context, clusterName string) api.Progress {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var p api.Progress
	if v, err := r.temporal.QueryWorkflow(ctx, cluster.LifecycleID(clusterName), "", api.QueryProgress); err != nil || v.Get(&p) != nil {
		return api.Progress{}
	}
	return p
}
