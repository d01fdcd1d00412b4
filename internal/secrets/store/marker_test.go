package store_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
)

func wantNone(t *testing.T, what string, err error, location string) {
	t.Helper()
	if !errors.Is(err, store.ErrNoStore) || fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), location) {
		t.Errorf("%s: kind %q, want a store that is not there, and its location: %v", what, fault.KindOf(err), err)
	}
}

// Opening makes nothing, whatever is wrong with the location.
func TestOpenMakesNoStore(t *testing.T) {
	empty := t.TempDir()
	o := serve(t, s3.Honoured)
	mustOpen(t, store.Options{URL: o.at("&prefix=ichor"), Key: key(1)})
	for name, tc := range map[string]struct {
		o        store.Options
		location string
	}{
		"no folder":           {store.Options{URL: dirURL(filepath.Join(empty, "none"))}, filepath.Join(empty, "none")},
		"no folder, with key": {store.Options{URL: dirURL(filepath.Join(empty, "none")), Key: key(1)}, filepath.Join(empty, "none")},
		"empty folder":        {store.Options{URL: dirURL(empty)}, empty},
		"mistyped prefix":     {store.Options{URL: o.at("&prefix=ihcor"), Key: key(1)}, "prefix=ihcor"},
	} {
		t.Run(name, func(t *testing.T) {
			before := o.count("PUT", "")
			_, err := store.Open(t.Context(), tc.o)
			wantNone(t, "open", err, tc.location)
			if files, err := os.ReadDir(empty); err != nil || len(files) > 0 {
				t.Errorf("opening made %v, %v", files, err)
			}
			if _, err := os.Stat(empty + ".key"); err == nil {
				t.Error("opening made a key")
			}
			if after := o.count("PUT", ""); after != before {
				t.Errorf("opening wrote %d objects", after-before)
			}
		})
	}
}

// A store whose folder vanishes while it is open, or whose mount point is all that
// remains, is gone: nothing in it is absent, and nothing begins another one.
func TestVanishedStore(t *testing.T) {
	for _, left := range []string{"nothing", "the mount point"} {
		t.Run(left, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "volume", "store")
			s := mustOpen(t, store.Options{URL: dirURL(dir)})
			rec := cluster.Record{Ref: cluster.Ref{Name: "prod", UID: "u1"}, Phase: cluster.PhaseReady}
			rev, err := s.PutRecord(t.Context(), rec, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(dir, dir+".unmounted"); err != nil {
				t.Fatal(err)
			}
			if left != "nothing" {
				if err := os.Mkdir(dir, 0o700); err != nil {
					t.Fatal(err)
				}
			}
			ctx := t.Context()
			other := cluster.Ref{Name: "prod", UID: "u2"}
			make := func() (secrets.Value, error) { return value("another PKI"), nil }
			for what, do := range map[string]func() error{
				"ready":   func() error { return s.Ready(ctx) },
				"record":  func() error { _, _, err := s.Record(ctx, "prod"); return err },
				"records": func() error { _, err := s.Records(ctx); return err },
				"put record": func() error {
					_, err := s.PutRecord(ctx, cluster.Record{Ref: other, Phase: cluster.PhaseCreating}, 0)
					return err
				},
				"object":        func() error { _, err := s.GetObject(ctx, "clusters/prod/x"); return err },
				"put object":    func() error { _, err := s.PutObject(ctx, "clusters/prod/x", value("x")); return err },
				"create object": func() error { return s.CreateObject(ctx, "clusters/prod/x", value("x")) },
				"bundle":        func() error { _, _, err := s.EnsureBundle(ctx, other, make); return err },
				"body":          func() error { _, _, err := s.PutBody(ctx, "prod", value("x")); return err },
				"list":          func() error { _, err := s.List(ctx, "clusters/prod"); return err },
				"delete":        func() error { return s.DeleteObject(ctx, "clusters/prod/x") },
				"delete all":    func() error { return s.DeletePrefix(ctx, "clusters/prod") },
				"newest":        func() error { _, _, err := s.Streams().Newest(ctx, "clusters/prod", nil); return err },
				"keep a stream": func() error {
					_, err := s.Streams().Ensure(ctx, "clusters/prod/s", func(w io.Writer) error { _, err := w.Write([]byte("x")); return err })
					return err
				},
			} {
				wantNone(t, what, do(), dir)
			}
			if files, err := os.ReadDir(dir); err == nil && len(files) > 0 {
				t.Errorf("another store was begun: %v", files)
			}
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(dir+".unmounted", dir); err != nil {
				t.Fatal(err)
			}
			if _, again, err := s.Record(ctx, "prod"); err != nil || again != rev {
				t.Errorf("mounted again: revision %d, %v", again, err)
			}
		})
	}
}

// A store that has lost its marker alone is made whole, but by its own key only.
func TestLostMarker(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	s := mustOpen(t, store.Options{URL: dirURL(dir), Key: key(1)})
	if _, _, err := s.PutBody(t.Context(), "prod", value("x")); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "store")); err != nil {
		t.Fatal(err)
	}
	_, err := store.Open(t.Context(), store.Options{URL: dirURL(dir), Key: key(1)})
	wantNone(t, "open", err, dir)
	_, err = store.Create(t.Context(), store.Options{URL: dirURL(dir), Key: key(2)})
	wantKind(t, err, fault.Unauthorized)
	mustOpen(t, store.Options{URL: dirURL(dir), Key: key(1)})
}
