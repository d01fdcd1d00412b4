package store

import (
	"context"
	"fmt"
	"path"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

// distantBackend counts reads, each of which takes a second of simulated time.
type distantBackend struct {
	backend
	mu    sync.Mutex
	reads map[string]int
}

func (b *distantBackend) roundTrip(what string) {
	time.Sleep(time.Second)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads[what]++
}

func (b *distantBackend) get(ctx context.Context, key string) ([]byte, error) {
	b.roundTrip(path.Base(key))
	return b.backend.get(ctx, key)
}

func (b *distantBackend) list(ctx context.Context, prefix string) ([]entry, error) {
	b.roundTrip("list")
	return b.backend.list(ctx, prefix)
}

func TestReadingAFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s, err := Create(ctx, Options{URL: "mem://", Key: "base64key://AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE="})
		must(err)
		var status gitops.SourceStatus
		for i := range 200 {
			ref := cluster.Ref{Name: fmt.Sprint("c", i), UID: fmt.Sprint("u", i)}
			owner := map[int]string{0: "removed", 1: "damaged"}[i]
			if owner == "" {
				owner = "fleet"
			}
			_, err := s.PutRecord(ctx, cluster.Record{Ref: ref, Phase: cluster.PhaseReady, Owner: cluster.Owner{Source: owner}}, 0)
			must(err)
			status.Clusters = append(status.Clusters, gitops.FollowedCluster{Name: ref.Name, UID: ref.UID})
		}
		status.Clusters[2].State, status.Clusters[3].UID = gitops.FollowMissing, "of an earlier cluster"
		src := gitops.GitSource{Name: "fleet", UID: "1"}
		must(s.Sources().Put(ctx, src))
		must(s.Sources().PutStatus(ctx, src, status))
		_, err = s.PutObject(ctx, sourceKey("damaged", sourceObject), secrets.NewValue([]byte("no source")))
		must(err)

		distant := &distantBackend{backend: s.back, reads: map[string]int{}}
		s.back = distant
		start := time.Now()
		all, err := s.Records(ctx)
		must(err)
		following := s.Sources().Following(ctx, Readable(all)...)
		if diff := cmp.Diff(map[string]int{"list": 1, "000000000001": 200, sourceObject: 3, statusObject: 1}, distant.reads); diff != "" {
			t.Error(diff)
		}
		if rounds := int(time.Since(start).Seconds()); rounds != 10 {
			t.Errorf("%d reads follow each other, want 10", rounds)
		}
		if len(following) != 198 || following["c2"].Cluster.State != gitops.FollowMissing ||
			following["c1"].Err == nil || following["c4"].Cluster.UID != "u4" {
			t.Errorf("%d clusters are followed; c1 by %+v, c4 by %+v", len(following), following["c1"], following["c4"])
		}
	})
}
