package adapter

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Store implements activities.Store and source.SourceStore.
type Store struct{ *store.Store }

// Record implements activities.Store.
func (s Store) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	rec, rev, err := s.Store.Record(ctx, name)
	return rec, int64(rev), err
}

// Names implements activities.Store.
func (s Store) Names(ctx context.Context) ([]string, error) {
	all, err := s.Records(ctx)
	var out []string
	for _, r := range all {
		if r.Phase != cluster.PhaseDeleted {
			out = append(out, r.Ref.Name)
		}
	}
	return out, err
}

// EnsureBundle implements activities.Store.
func (s Store) EnsureBundle(ctx context.Context, ref cluster.Ref, create func() (secrets.Value, error)) (string, error) {
	key, _, err := s.Store.EnsureBundle(ctx, ref, create)
	return key, err
}

// EnsureObject implements activities.Store: the first object that is stored under a name is kept.
func (s Store) EnsureObject(ctx context.Context, ref cluster.Ref, name string, body secrets.Value) (key, sum string, err error) {
	key = store.InstancePrefix(ref) + name
	err = s.CreateObject(ctx, key, body)
	if err != nil && !fault.Is(err, fault.Conflict) {
		if fault.Is(err, fault.Ambiguous) { // the next attempt reads the stored object
			err = fault.Wrap(fault.Unavailable, "keep "+name, err)
		}
		return key, "", err
	}
	kept, err := s.GetObject(ctx, key)
	if err != nil {
		return key, "", err
	}
	return key, cluster.Digest(kept.Reveal()), nil
}

// belongs returns an error (Unsafe) for a key without the prefix of its cluster.
func belongs(key, prefix string, ref cluster.Ref) error {
	if strings.HasPrefix(key, prefix) {
		return nil
	}
	return fault.New(fault.Unsafe, "read an object of the store", "%s does not belong to cluster %q (uid %s)", key, ref.Name, ref.UID)
}

// Object implements activities.Store.
func (s Store) Object(ctx context.Context, ref cluster.Ref, key string) (secrets.Value, error) {
	if err := belongs(key, store.InstancePrefix(ref), ref); err != nil {
		return secrets.Value{}, err
	}
	return s.GetObject(ctx, key)
}

// Body implements activities.Store. The key of a file contains its digest, so a file cannot be read
// without knowing the digest.
func (s Store) Body(ctx context.Context, ref cluster.Ref, key, sum string) (secrets.Value, error) {
	if err := belongs(key, cluster.BodyPrefix(ref.Name)+sum, ref); err != nil {
		return secrets.Value{}, err
	}
	body, err := s.GetBody(ctx, key, sum)
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "read "+key, "the worker's store, %s, does not have it", s.Location())
	}
	return body, err
}

// EnsureBody implements activities.Store.
func (s Store) EnsureBody(ctx context.Context, ref cluster.Ref, body secrets.Value) (out cluster.Source, err error) {
	out.Ref, out.SHA256, err = s.PutBody(ctx, ref.Name, body)
	return out, err
}

// Forget deletes the bundle and the configs of this uid, and the files of its specs. A later
// cluster with the same name publishes its own.
func (s Store) Forget(ctx context.Context, rec cluster.Record) error {
	for _, key := range append(bodyRefs(rec.Spec), rec.Documents...) {
		if belongs(key, cluster.BodyPrefix(rec.Ref.Name), rec.Ref) != nil {
			continue // it belongs to another cluster
		}
		for _, key := range []string{cluster.OriginKey(key), key} {
			if err := s.DeleteObject(ctx, key); err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
		}
	}
	return s.DeletePrefix(ctx, store.InstancePrefix(rec.Ref))
}

// Probe implements activities.Store.
func (s Store) Probe(ctx context.Context, ref cluster.Ref) error {
	return s.Store.Probe(ctx, store.InstancePrefix(ref))
}

// EnsureStream implements activities.Store.
func (s Store) EnsureStream(ctx context.Context, ref cluster.Ref, name string, write func(io.Writer) error) (wire.SnapshotResult, error) {
	kept, err := s.Store.Streams().Ensure(ctx, store.InstancePrefix(ref)+name, write)
	return wire.SnapshotResult(kept), err
}

// ReadStream implements activities.Store.
func (s Store) ReadStream(ctx context.Context, ref cluster.Ref, stream wire.SnapshotResult, w io.Writer) error {
	if err := belongs(stream.Key, store.InstancePrefix(ref), ref); err != nil {
		return err
	}
	return s.Store.Streams().Read(ctx, store.Stream(stream), w)
}

// StreamTime implements activities.Store.
func (s Store) StreamTime(ctx context.Context, ref cluster.Ref, key string) (time.Time, error) {
	if err := belongs(key, store.InstancePrefix(ref), ref); err != nil {
		return time.Time{}, err
	}
	_, at, err := s.Store.Streams().GetWithTime(ctx, key)
	return at, err
}

// Streams implements activities.Store.
func (s Store) Streams(ctx context.Context, ref cluster.Ref, prefix string) ([]string, error) {
	of := store.InstancePrefix(ref)
	out, err := s.Store.Streams().Keys(ctx, of+prefix)
	for i, key := range out {
		out[i] = strings.TrimPrefix(key, of)
	}
	return out, err
}

// ForgetStream implements activities.Store.
func (s Store) ForgetStream(ctx context.Context, ref cluster.Ref, name string) error {
	return s.Store.Streams().Delete(ctx, store.InstancePrefix(ref)+name)
}

func bodyRefs(spec cluster.Spec) []string {
	var out []string
	c := cluster.Cluster{Spec: spec}
	for _, s := range c.Sources() {
		if s.Source.Ref != "" {
			out = append(out, s.Source.Ref)
		}
	}
	return out
}
