package adapter

import (
	"context"
	"io"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Databases implements activities.Databases with internal/clients/postgres.
type Databases struct{ Files etcd.Files }

// Inspect implements activities.Databases.
func (Databases) Inspect(ctx context.Context, db secrets.Database) (live.DatabaseState, error) {
	return postgres.Inspect(ctx, db)
}

// Probe implements activities.Databases.
func (Databases) Probe(ctx context.Context, db secrets.Database) error {
	return postgres.Probe(ctx, db)
}

// RequireSessions implements activities.Databases.
func (Databases) RequireSessions(ctx context.Context, db secrets.Database) error {
	return postgres.RequireSessions(ctx, db)
}

// Claim implements activities.Databases.
func (Databases) Claim(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return postgres.Claim(ctx, db, ref)
}

// Keep implements activities.Databases.
func (Databases) Keep(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return postgres.Keep(ctx, db, ref)
}

// Raise implements activities.Databases.
func (Databases) Raise(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return postgres.Raise(ctx, db, ref)
}

// Drop implements activities.Databases.
func (Databases) Drop(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return postgres.Drop(ctx, db, ref)
}

// Same implements activities.Databases.
func (Databases) Same(ctx context.Context, a, b secrets.Database) (bool, error) {
	return postgres.Same(ctx, a, b)
}

// Snapshot implements activities.Databases.
func (d Databases) Snapshot(ctx context.Context, db secrets.Database, ref cluster.Ref, to io.Writer) error {
	return d.Files.Compose(ctx, func(visit func(cluster.StoredKey) error) error { return postgres.Read(ctx, db, ref, visit) }, to)
}

// Restore implements activities.Databases.
func (d Databases) Restore(ctx context.Context, db secrets.Database, ref cluster.Ref, id string, write func(io.Writer) error) error {
	return d.Files.Keys(ctx, write, func(keys cluster.StoredKeys) error { return postgres.Replace(ctx, db, ref, id, keys) })
}

// Kine implements activities.KineConfigs with internal/clients/talos.
type Kine struct{}

// Of implements activities.KineConfigs.
func (Kine) Of(config secrets.Value) (activities.KineSettings, error) {
	k, err := machineconfig.KineOf(config)
	return activities.KineSettings(k), err
}

// With implements activities.KineConfigs.
func (Kine) With(config secrets.Value, k activities.KineSettings) (secrets.Value, error) {
	return machineconfig.WithKine(config, machineconfig.Kine(k))
}

// Pod implements activities.KineConfigs.
func (Kine) Pod(config secrets.Value) (live.SystemPod, error) {
	return machineconfig.KinePod(config)
}
