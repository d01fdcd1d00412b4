//go:build !slim

package adapter

import (
	"context"
	"io"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/sqlite"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Replicas implements activities.Replicas with internal/clients/sqlite.
type Replicas struct{ Files etcd.Files }

// Open implements activities.Replicas.
func (r Replicas) Open(bucket secrets.Database, clusterUID string) (activities.Replica, error) {
	opened, err := sqlite.Open(bucket, clusterUID, r.Files.Folder)
	return replica{Replica: opened, files: r.Files}, err
}

type replica struct {
	sqlite.Replica
	files etcd.Files
}

func (r replica) Snapshot(ctx context.Context, generation int, to io.Writer) error {
	return r.files.Compose(ctx, func(visit func(cluster.StoredKey) error) error { return r.Read(ctx, generation, visit) }, to)
}

func (r replica) Load(ctx context.Context, generation int, write func(io.Writer) error) error {
	if write == nil {
		return r.Fill(ctx, generation, nil)
	}
	return r.files.Keys(ctx, write, func(keys cluster.StoredKeys) error { return r.Fill(ctx, generation, keys) })
}
