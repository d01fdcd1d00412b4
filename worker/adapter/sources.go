package adapter

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// Source implements source.SourceStore.
func (s Store) Source(ctx context.Context, name string) (gitops.GitSource, error) {
	return s.Sources().Get(ctx, name)
}

// SourceStatus implements source.SourceStore.
func (s Store) SourceStatus(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error) {
	return s.Sources().Status(ctx, src)
}

// PutSourceStatus implements source.SourceStore.
func (s Store) PutSourceStatus(ctx context.Context, src gitops.GitSource, status gitops.SourceStatus) error {
	return s.Sources().PutStatus(ctx, src, status)
}

// SourceRequests implements source.SourceStore.
func (s Store) SourceRequests(ctx context.Context, src gitops.GitSource) (map[string]gitops.SourceRequest, error) {
	return s.Sources().Requests(ctx, src)
}

// SourceSpec implements source.SourceStore.
func (s Store) SourceSpec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error) {
	return s.Sources().Spec(ctx, src, clusterName)
}

// PutSourceSpec implements source.SourceStore.
func (s Store) PutSourceSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error {
	return s.Sources().PutSpec(ctx, src, spec)
}

// StartingSpec implements source.SourceStore.
func (s Store) StartingSpec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error) {
	return s.Sources().StartingSpec(ctx, src, clusterName)
}

// PutStartingSpec implements source.SourceStore.
func (s Store) PutStartingSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error {
	return s.Sources().PutStartingSpec(ctx, src, spec)
}
