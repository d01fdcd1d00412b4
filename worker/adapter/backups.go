package adapter

import (
	"context"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Backups implements backup.BackupStore.
type Backups struct{ Store store.Backups }

// EnsureBackup implements backup.BackupStore.
func (b Backups) EnsureBackup(
	ctx context.Context, ref cluster.Ref, name string, requested time.Time, write func(io.Writer) error,
) (cluster.StoredBackup, error) {
	return b.Store.For(requested).Ensure(ctx, ref, name, write)
}

// Backup implements backup.BackupStore.
func (b Backups) Backup(ctx context.Context, key string) (cluster.StoredBackup, error) {
	return b.Store.Get(ctx, key)
}

// Backups implements backup.BackupStore.
func (b Backups) Backups(ctx context.Context, ref cluster.Ref) ([]cluster.StoredBackup, error) {
	return b.Store.List(ctx, ref)
}

// LastBackup implements backup.BackupStore.
func (b Backups) LastBackup(ctx context.Context, ref cluster.Ref, wanted func(cluster.StoredBackup) bool) (*cluster.StoredBackup, error) {
	return b.Store.Last(ctx, ref, wanted)
}

// ReadBackup implements backup.BackupStore.
func (b Backups) ReadBackup(ctx context.Context, backup cluster.StoredBackup, w io.Writer) error {
	return b.Store.Read(ctx, backup, w)
}

// PutProof implements backup.BackupStore.
func (b Backups) PutProof(ctx context.Context, key string, proof cluster.BackupProof) error {
	return b.Store.PutProof(ctx, key, proof)
}

// DeleteBackup implements backup.BackupStore.
func (b Backups) DeleteBackup(ctx context.Context, key string) error {
	return b.Store.Delete(ctx, key)
}

// DeleteBackups implements backup.BackupStore.
func (b Backups) DeleteBackups(ctx context.Context, ref cluster.Ref) error {
	return b.Store.DeleteAll(ctx, ref)
}

// CopyRecord implements backup.BackupStore.
func (b Backups) CopyRecord(ctx context.Context, at time.Time, rec cluster.Record, objects map[string]secrets.Value) error {
	c := store.ClusterCopy{Record: rec, Objects: map[string][]byte{}}
	for key, body := range objects {
		c.Objects[key] = body.Reveal()
	}
	return b.Store.CopyCluster(ctx, at, c)
}

// CopiedRecord implements backup.BackupStore.
func (b Backups) CopiedRecord(ctx context.Context, name, uid string) (cluster.Record, map[string]secrets.Value, error) {
	c, err := b.Store.CopiedCluster(ctx, name, uid)
	objects := map[string]secrets.Value{}
	for key, body := range c.Objects {
		objects[key] = secrets.NewValue(body)
	}
	return c.Record, objects, err
}
