package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/access"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// directoryAge is how old a directory may be by which names are only taken out of texts. Commands ask for progress twice a second.
const directoryAge = 5 * time.Second

// directory has what grants select by, for all clusters and sources. It is never changed.
type directory struct {
	// clusters are those with a record, also deleted ones, and those that a source has yet to create.
	clusters map[string]listed
	sources  map[string]listedSource
	// awaitingApproval are the clusters whose deletions wait for one.
	awaitingApproval []string
}

type listed struct {
	uid    string
	labels map[string]string
}

type listedSource struct {
	view ops.SourceView
	// affects are the clusters that it may change or create. A file for another's cluster gives that cluster's people no say in the source.
	affects []string
}

func (d directory) cluster(name string) access.Cluster {
	return access.Cluster{Name: name, Labels: d.clusters[name].labels}
}

func (d directory) all(names []string) (out []access.Cluster) {
	for _, name := range names {
		out = append(out, d.cluster(name))
	}
	return out
}

// directories reads the directory for all requests, one read at a time.
type directories struct {
	store   *store.Store
	reading chan struct{}
	// begun counts the reads that have begun.
	begun atomic.Int64
	last  atomic.Pointer[readDirectory]
}

type readDirectory struct {
	directory
	number int64
	at     time.Time
}

// read returns a directory of at most an age. With 0, its read has begun after this call.
func (ds *directories) read(ctx context.Context, age time.Duration) (directory, error) {
	begun := ds.begun.Load()
	if last := ds.last.Load(); last != nil && time.Since(last.at) < age {
		return last.directory, nil
	}
	select {
	case ds.reading <- struct{}{}:
		defer func() { <-ds.reading }()
	case <-ctx.Done():
		return directory{}, ctx.Err()
	}
	if last := ds.last.Load(); last != nil && last.number > begun {
		return last.directory, nil
	}
	next := readDirectory{number: ds.begun.Add(1), at: time.Now()}
	var err error
	if next.directory, err = readStore(ctx, ds.store); err == nil {
		ds.last.Store(&next)
	}
	return next.directory, err
}

func readStore(ctx context.Context, st *store.Store) (directory, error) {
	summaries, err := st.Records(ctx)
	if err != nil {
		return directory{}, err
	}
	names, err := st.Sources().Names(ctx)
	if err != nil {
		return directory{}, err
	}
	var views []ops.SourceView
	for _, name := range names {
		var v ops.SourceView
		if v.Source, err = st.Sources().Get(ctx, name); err == nil {
			v.Status, err = st.Sources().Status(ctx, v.Source)
		}
		// A damaged source has no clusters, so it needs a role on all.
		if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
			return directory{}, err
		}
		views = append(views, v)
	}
	return directoryOf(summaries, views), nil
}

// directoryOf takes the labels of a cluster from its record, and only without one from its file.
func directoryOf(summaries []store.Summary, views []ops.SourceView) directory {
	d, records := directory{clusters: map[string]listed{}, sources: map[string]listedSource{}}, map[string]cluster.Record{}
	for _, s := range summaries {
		d.clusters[s.Ref.Name], records[s.Ref.Name] = listed{s.Ref.UID, s.Record.Labels}, s.Record
	}
	for _, v := range views {
		src := listedSource{view: v}
		for _, c := range v.Status.Clusters {
			if c.Name == "" {
				continue
			}
			if _, known := d.clusters[c.Name]; !known {
				d.clusters[c.Name] = listed{labels: c.Labels}
			}
			if rec := records[c.Name]; !ops.IsLive(rec) || v.Source.MayChange(rec, c) {
				src.affects = append(src.affects, c.Name)
			}
			if c.State == cluster.FollowApproval {
				d.awaitingApproval = append(d.awaitingApproval, c.Name)
			}
		}
		d.sources[v.Source.Name] = src
	}
	return d
}
