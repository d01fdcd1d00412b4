package store_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func wantCopy(t *testing.T, s *store.Store, want store.ClusterCopy) {
	t.Helper()
	got, err := s.Backups().CopiedCluster(t.Context(), "demo", "")
	if err != nil || got.Record.Endpoint != want.Record.Endpoint || !maps.EqualFunc(got.Objects, want.Objects, bytes.Equal) {
		t.Fatalf("the copy is %q with %d objects, %v; want %q with %d", got.Record.Endpoint, len(got.Objects), err, want.Record.Endpoint, len(want.Objects))
	}
}

// A chart archive may have 15 MiB and does not shrink, and an object of the store ends at 16 MiB.
func TestCopyWithALargeArchive(t *testing.T) {
	ctx, s := t.Context(), mustOpen(t, store.Options{URL: dirURL(t.TempDir()), Key: key(1)})
	archive := make([]byte, 15<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(archive) // it never fails
	small := map[string][]byte{store.BundleKey(demo): []byte("keys")}
	c := store.ClusterCopy{Record: cluster.Record{Ref: demo}, Objects: map[string][]byte{store.BundleKey(demo): []byte("keys"), "chart": archive}}
	at := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	copies := func(c store.ClusterCopy) (documents []string) {
		t.Helper()
		at = at.Add(time.Hour)
		if err := s.Backups().CopyCluster(ctx, at, c); err != nil {
			t.Fatal(err)
		}
		wantCopy(t, s, c)
		documents, err := s.List(ctx, store.BackupPrefix(demo)+"documents")
		if err != nil {
			t.Fatal(err)
		}
		return documents
	}
	documents := copies(c)
	if len(documents) != 1 {
		t.Fatalf("the documents are %v", documents)
	}

	// Without the archive the keys can still be read, and the next backup stores it again.
	if err := s.DeleteObject(ctx, documents[0]); err != nil {
		t.Fatal(err)
	}
	wantCopy(t, s, store.ClusterCopy{Objects: small})
	copies(c)

	// It goes with its copy.
	c.Objects = small
	for _, want := range []int{1, 1, 0} {
		c.Record.Endpoint += "i"
		if got := copies(c); len(got) != want {
			t.Errorf("%q: the documents are %v, want %d", c.Record.Endpoint, got, want)
		}
	}
}

// Released versions store a copy as one object, which is also what they can read.
func TestCopyOfAReleasedVersion(t *testing.T) {
	ctx, s := t.Context(), mustOpen(t, store.Options{URL: dirURL(t.TempDir()), Key: key(1)})
	var zipped bytes.Buffer
	zip := gzip.NewWriter(&zipped)
	if _, err := zip.Write([]byte("keys")); err != nil || zip.Close() != nil {
		t.Fatal(err)
	}
	rec := cluster.Record{Ref: demo}
	body, err := json.Marshal(map[string]any{"record": rec, "objects": map[string][]byte{"bundle": zipped.Bytes()}})
	if err != nil {
		t.Fatal(err)
	}
	folder := store.BackupPrefix(demo) + "cluster/"
	if _, err := s.PutObject(ctx, folder+"20260102T030000.000Z", secrets.NewValue(body)); err != nil {
		t.Fatal(err)
	}
	c := store.ClusterCopy{Record: rec, Objects: map[string][]byte{"bundle": []byte("keys")}}
	wantCopy(t, s, c)

	c.Record.Endpoint = "newer"
	if err := s.Backups().CopyCluster(ctx, time.Date(2026, 1, 3, 0, 0, 0, 0, time.UTC), c); err != nil {
		t.Fatal(err)
	}
	v, err := s.GetObject(ctx, folder+"20260103T000000.000Z")
	if text := v.RevealString(); err != nil || !strings.Contains(text, `"objects":{"bundle":"H4s`) || strings.Contains(text, `"apart"`) {
		t.Errorf("a small copy is stored as %s, %v", text, err)
	}
}
