package adapter_test

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// Keys and digests come from the inputs of workflows. With those of another cluster, nothing is read or
// deleted.
func TestKeysOfOtherClusters(t *testing.T) {
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
	s, ctx := adapter.Store{Store: st}, t.Context()
	prod, mine := cluster.Ref{Name: "prod", UID: "u1"}, cluster.Ref{Name: "mine", UID: "u2"}
	bundle, err := s.EnsureBundle(ctx, prod, func() (secrets.Value, error) { return secrets.NewValue([]byte("PKI")), nil })
	if err != nil {
		t.Fatal(err)
	}
	base, baseSum, err := s.EnsureObject(ctx, prod, "base-worker", secrets.NewValue([]byte("base")))
	if err != nil {
		t.Fatal(err)
	}
	body, sum, err := st.PutBody(ctx, "prod", secrets.NewValue([]byte("patch")))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := s.EnsureStream(ctx, prod, "etcd/one", func(w io.Writer) error { _, err := w.Write([]byte("etcd")); return err })
	if err != nil {
		t.Fatal(err)
	}
	for name, read := range map[string]func(cluster.Ref) error{
		"bundle":   func(as cluster.Ref) error { _, err := s.Object(ctx, as, bundle); return err },
		"base":     func(as cluster.Ref) error { _, err := s.Object(ctx, as, base); return err },
		"document": func(as cluster.Ref) error { _, err := s.Body(ctx, as, body, sum); return err },
		"snapshot": func(as cluster.Ref) error { return s.ReadStream(ctx, as, snapshot, io.Discard) },
	} {
		if err := read(prod); err != nil {
			t.Errorf("%s: its own cluster: %v", name, err)
		}
		if err := read(mine); !fault.Is(err, fault.Unsafe) {
			t.Errorf("%s: another cluster: %v", name, err)
		}
	}
	for what, read := range map[string]func() error{
		"a bundle as a document":       func() error { _, err := s.Body(ctx, prod, bundle, strings.Repeat("0", 64)); return err },
		"a base config as a document":  func() error { _, err := s.Body(ctx, prod, base, baseSum); return err },
		"a document of a wrong digest": func() error { _, err := s.Body(ctx, prod, body, strings.Repeat("0", 64)); return err },
		"a snapshot of a wrong digest": func() error {
			return s.ReadStream(ctx, prod, wire.SnapshotResult{Key: snapshot.Key, SHA256: strings.Repeat("0", 64)}, io.Discard)
		},
	} {
		err := read()
		if err == nil || strings.Contains(err.Error(), baseSum) || strings.Contains(err.Error(), snapshot.SHA256) {
			t.Errorf("%s: %v", what, err)
		}
	}
	// A record with keys of another cluster does not delete its objects.
	if _, err := s.PutObject(ctx, cluster.OriginKey(body), secrets.NewValue([]byte("a URL"))); err != nil {
		t.Fatal(err)
	}
	if err := s.Forget(ctx, cluster.Record{Ref: mine, Documents: []string{body, bundle}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Body(ctx, prod, body, sum); err != nil {
		t.Error(err)
	}
	if _, err := s.Object(ctx, prod, bundle); err != nil {
		t.Error(err)
	}
	if err := s.Forget(ctx, cluster.Record{Ref: prod, Documents: []string{body}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.GetObject(ctx, cluster.OriginKey(body)); !fault.Is(err, fault.NotFound) {
		t.Errorf("the origin of a document stays: %v", err)
	}
}
