package server

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// directoryAge is how old a directory may be by which names are only taken out of texts. Commands ask for progress twice a second.
const directoryAge = 5 * time.Second

// directory has what grants select by, for all clusters and sources. It is never changed.
type directory struct {
	// clusters are those with a record, also deleted ones, and those that a source has yet to create.
	clusters map[string]listed
	records  map[string]cluster.Record
	sources  map[string]listedSource
	// awaitingApproval are the clusters whose deletions wait for one.
	awaitingApproval []string
}

type listed struct {
	uid    string
	labels map[string]string
}

type listedSource struct {
	view sourceview.SourceView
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
	var views []sourceview.SourceView
	for _, name := range names {
		var v sourceview.SourceView
		if v.Source, err = st.Sources().Get(ctx, name); err == nil {
			v.Status, err = st.Sources().Status(ctx, v.Source)
		}
		// A damaged source has no clusters, so it needs a role on all.
		if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
			return directory{}, err
		}
		views = append(views, v)
	}
	return directoryOf(summaries, views)
}

// directoryOf takes the labels of a cluster from its record, and those of a free name from its files. It fails if the store has not
// answered for a record: without its labels, the cluster would vanish for its people.
func directoryOf(summaries []store.Summary, views []sourceview.SourceView) (directory, error) {
	d := directory{clusters: map[string]listed{}, records: map[string]cluster.Record{}, sources: map[string]listedSource{}}
	files := planned{}
	for _, s := range summaries {
		if fault.Is(s.Err, fault.Unavailable, fault.RateLimited) {
			return directory{}, s.Err
		}
		d.clusters[s.Ref.Name], d.records[s.Ref.Name] = listed{s.Ref.UID, s.Record.Labels}, s.Record
	}
	for _, v := range views {
		src := listedSource{view: v}
		for _, c := range v.Status.Clusters {
			if c.Name == "" {
				continue
			}
			rec, recorded := d.records[c.Name]
			if !recorded || rec.Phase == cluster.PhaseDeleted {
				files.add(c, rec)
			}
			if !runs.IsLive(rec) || v.Source.MayChange(rec, c) {
				src.affects = append(src.affects, c.Name)
			}
			if c.State == gitops.FollowApproval {
				d.awaitingApproval = append(d.awaitingApproval, c.Name)
			}
		}
		d.sources[v.Source.Name] = src
	}
	maps.Copy(d.clusters, files)
	return d, nil
}

// planned has the names that are free, and for which sources have files.
type planned map[string]listed

// add takes a file, and the record of the deleted cluster of its name, if there is one. That counts only for its own file. Files that
// disagree leave a name without labels, so that nobody gets a say in another's source by writing one.
func (p planned) add(c gitops.FollowedCluster, deleted cluster.Record) {
	next := listed{labels: c.Labels}
	if c.UID != "" && c.UID == deleted.Ref.UID {
		next = listed{c.UID, deleted.Labels}
	}
	if other, twice := p[c.Name]; twice {
		if next.uid = ""; !maps.Equal(other.labels, next.labels) {
			next.labels = nil
		}
	}
	p[c.Name] = next
}
