// Package controller is the controller of the Cluster custom resource. It presents each Cluster object as a source with one
// spec, so that the workflow FollowSource decides about objects as it does about Git repositories. It starts that workflow when
// there is something to decide, writes the status and the events of the object, and deletes the cluster if the object says so.
package controller

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
)

// Settings are the settings for Cluster objects.
type Settings struct {
	// Namespace has the objects. If it is empty, the worker follows none.
	Namespace string `json:"namespace"`
	// Allow, AllowURLs and Adopt are as in gitops.GitSource.
	Allow     []string `json:"allow"`
	AllowURLs []string `json:"allowURLs"`
	Adopt     []string `json:"adopt"`
}

// NewSources returns the sources that a worker can read.
func NewSources(c Settings, st *store.Store, resolver secrets.Resolver) (Sources, error) {
	s := Sources{Store: adapter.Store{Store: st}, git: adapter.Repositories{Store: st, Secrets: resolver}, settings: c}
	if c.Namespace == "" {
		return s, nil
	}
	objects, err := kube.OpenClusterObjects(c.Namespace)
	if err != nil {
		return s, err
	}
	s.api, s.watch = objects, objects.Follow
	return s, nil
}

// Start lets clusters follow the Cluster objects of s, if it has any, until ctx ends. The returned function waits for the end.
func Start(ctx context.Context, s Sources, temporal client.Client, runs source.LifecycleRuns, queue string, log *slog.Logger) (wait func()) {
	if s.watch == nil {
		return func() {}
	}
	r := &reconciler{
		sources: s, runs: runs, starter: temporal, progress: progressIn(temporal), conditions: conditionsIn(temporal), queue: queue, log: log, now: time.Now,
	}
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.watch(ctx, log, r.reconcile); err != nil {
			log.ErrorContext(ctx, "Cluster objects are not watched", "error", err)
		}
	})
	return running.Wait
}

// progressTimeout limits the query for the progress of an operation.
const progressTimeout = 5 * time.Second

// progressIn returns a function that says how far the operation on a cluster is; nothing if it does not answer.
func progressIn(temporal client.Client) func(context.Context, string) api.Progress {
	return func(ctx context.Context, clusterName string) api.Progress {
		ctx, cancel := context.WithTimeout(ctx, progressTimeout)
		defer cancel()
		var p api.Progress
		if v, err := temporal.QueryWorkflow(ctx, cluster.LifecycleID(clusterName), "", api.QueryProgress); err != nil || v.Get(&p) != nil {
			return api.Progress{}
		}
		return p
	}
}

// conditionsIn returns a function that asks the node groups of a cluster for their conditions. One whose reads have stopped has not answered.
func conditionsIn(temporal client.Client) func(context.Context, cluster.Record) health.Conditions {
	return func(ctx context.Context, rec cluster.Record) health.Conditions {
		ctx, cancel := context.WithTimeout(ctx, progressTimeout)
		defer cancel()
		var groups []health.Conditions
		for _, id := range rec.GroupWorkflows {
			var s api.GroupStatus
			if v, err := temporal.QueryWorkflow(ctx, id, "", api.QueryGroup); err == nil && v.Get(&s) == nil && s.Cluster == rec.Ref &&
				!s.ReadTooOld(time.Now()) {
				groups = append(groups, s.Conditions)
			}
		}
		return health.OfCluster(groups, len(groups) == len(rec.GroupWorkflows))
	}
}
