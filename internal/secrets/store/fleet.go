package store

import (
	"context"
	"sync"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// readsAtOnce limits the concurrent reads for a list of clusters or sources.
const readsAtOnce = 32

// readAll calls read with each index below n, several at a time.
func readAll(n int, read func(i int)) {
	free := make(chan struct{}, readsAtOnce)
	var wg sync.WaitGroup
	for i := range n {
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			read(i)
		})
	}
	wg.Wait()
}

// Following returns, by the names of clusters, the sources that own them, also if their file is gone. It reads each source once.
func (s Sources) Following(ctx context.Context, records ...cluster.Record) map[string]gitops.Following {
	owned := map[string]map[string]*cluster.Record{} // by source and cluster
	var sources []string
	for i, rec := range records {
		source := rec.Owner.Source
		if source == "" || !rec.Phase.Managed() {
			continue
		}
		if owned[source] == nil {
			owned[source], sources = map[string]*cluster.Record{}, append(sources, source)
		}
		owned[source][rec.Ref.Name] = &records[i]
	}
	out := map[string]gitops.Following{}
	var mu sync.Mutex
	readAll(len(sources), func(i int) {
		src, status, err := s.withStatus(ctx, sources[i])
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			for name := range owned[sources[i]] {
				out[name] = gitops.Following{Err: err}
			}
		}
		for _, c := range status.Clusters {
			if rec := owned[sources[i]][c.Name]; rec != nil && src.Owns(*rec, c) {
				out[c.Name] = gitops.Following{Source: src, Cluster: c, Status: status}
			}
		}
	})
	return out
}

// withStatus reads a Git source or that of a Cluster object. Both results are empty if it was removed.
func (s Sources) withStatus(ctx context.Context, name string) (src gitops.GitSource, status gitops.SourceStatus, err error) {
	if object, is := (cluster.Owner{Source: name}).Object(); is {
		src = gitops.ObjectSource(object)
		src.Adopt = []string{object} // only the workers know their list
	} else if src, err = s.Get(ctx, name); err != nil {
		return src, status, unlessAbsent(err)
	}
	status, err = s.Status(ctx, src)
	return src, status, err
}

func unlessAbsent(err error) error {
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// Objects about the versions of all clusters. Workers write them, and the last writer wins.
const (
	talosReleasesKey = "versions/talos"
	behindNoticesKey = "versions/notified"
)

// Versions is what workers have noted about releases.
type Versions struct{ store *Store }

// Versions returns the notes about releases.
func (s *Store) Versions() Versions { return Versions{s} }

// Talos reads the releases of Talos. They are empty until a worker has stored them.
func (v Versions) Talos(ctx context.Context) (live.TalosReleases, error) {
	out, err := readJSON[live.TalosReleases](ctx, v.store, talosReleasesKey)
	return out, unlessAbsent(err)
}

// PutTalos stores the releases of Talos.
func (v Versions) PutTalos(ctx context.Context, releases live.TalosReleases) error {
	return v.store.Sources().writeJSON(ctx, talosReleasesKey, releases)
}

// BehindNotices reads the last notices that clusters are behind, by their uids.
func (v Versions) BehindNotices(ctx context.Context) (map[string]cluster.BehindNotice, error) {
	out, err := readJSON[map[string]cluster.BehindNotice](ctx, v.store, behindNoticesKey)
	return out, unlessAbsent(err)
}

// PutBehindNotices stores them.
func (v Versions) PutBehindNotices(ctx context.Context, told map[string]cluster.BehindNotice) error {
	return v.store.Sources().writeJSON(ctx, behindNoticesKey, told)
}

// Readable returns the records of those clusters that could be read.
func Readable(all []Summary) []cluster.Record {
	out := make([]cluster.Record, 0, len(all))
	for _, s := range all {
		if s.Err == nil {
			out = append(out, s.Record)
		}
	}
	return out
}
