package store_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func TestLargeCopyTwiceAtOnceAndAfterAKill(t *testing.T) {
	ctx, s := t.Context(), mustOpen(t, store.Options{URL: dirURL(t.TempDir()), Key: key(1)})
	archive := make([]byte, 11<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(archive) // it never fails
	c := store.ClusterCopy{Record: cluster.Record{Ref: demo}, Objects: map[string][]byte{store.BundleKey(demo): []byte("keys"), "chart": archive}}
	at := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	check := func(err error, want store.ClusterCopy, objects int) []string {
		t.Helper()
		keys, listErr := s.List(ctx, store.BackupPrefix(demo))
		if err != nil || listErr != nil || len(keys) != objects {
			t.Fatalf("the backups have %v, want %d objects: %v, %v", keys, objects, err, listErr)
		}
		wantCopy(t, s, want)
		return keys
	}
	errs := make([]error, 2)
	var both sync.WaitGroup
	for i := range errs {
		both.Go(func() { errs[i] = s.Backups().CopyCluster(ctx, at, c) })
	}
	both.Wait()
	before := check(errors.Join(errs...), c, 2)

	// A writer that is killed between its two writes leaves the archive without its copy.
	next := c
	next.Record.Endpoint, at = "next", at.Add(time.Hour)
	for _, key := range check(s.Backups().CopyCluster(ctx, at, next), next, 4) {
		if !slices.Contains(before, key) && !strings.Contains(key, "documents") {
			check(s.DeleteObject(ctx, key), c, 3)
		}
	}
	check(s.Backups().CopyCluster(ctx, at, next), next, 4)
}
