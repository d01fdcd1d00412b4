package store_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// The newest stream is the one completed last, whatever its name, and never a part
// of one.
func TestNewestStream(t *testing.T) {
	each(t, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		if _, _, err := s.Streams().Newest(ctx, "clusters/demo/u1/etcd", nil); !fault.Is(err, fault.NotFound) {
			t.Fatalf("of none: %v", err)
		}
		for _, name := range []string{"z-first", "a-second"} {
			_, err := s.Streams().Ensure(ctx, "clusters/demo/u1/etcd/"+name, func(w io.Writer) error {
				_, err := w.Write([]byte(name))
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		got, at, err := s.Streams().Newest(ctx, "clusters/demo/u1/etcd/", nil)
		if err != nil || got.Key != "clusters/demo/u1/etcd/a-second" || at.IsZero() {
			t.Errorf("%+v at %s, %v", got, at, err)
		}
		for second, want := range map[string]string{"a-second": "z-first", "-": "a-second"} {
			got, _, err := s.Streams().Newest(ctx, "clusters/demo/u1/etcd/", func(key string) bool { return strings.Contains(key, second) })
			if err != nil || got.Key != "clusters/demo/u1/etcd/"+want {
				t.Errorf("without %s: %+v, %v", second, got, err)
			}
		}
	})
}

// A copy of a store has new file times, in any order; they decide nothing.
func TestNewestStreamOfACopy(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	s := mustOpen(t, store.Options{URL: dirURL(dir)})
	const folder = "clusters/demo/instances/u1/etcd/"
	for _, name := range []string{"b-old", "a-new"} {
		if _, err := s.Streams().Ensure(t.Context(), folder+name, func(w io.Writer) error { _, err := w.Write([]byte(name)); return err }); err != nil {
			t.Fatal(err)
		}
	}
	_, taken, err := s.Streams().Newest(t.Context(), folder, nil)
	if err != nil {
		t.Fatal(err)
	}
	copied := taken.Add(time.Hour)
	if err := os.Chtimes(filepath.Join(dir, folder, "b-old"), copied, copied); err != nil {
		t.Fatal(err)
	}
	got, at, err := s.Streams().Newest(t.Context(), folder, nil)
	if err != nil || got.Key != folder+"a-new" || !at.Equal(taken) {
		t.Errorf("%s of %s, want a-new of %s; %v", got.Key, at, taken, err)
	}
}
