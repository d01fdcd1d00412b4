package adapter

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/gitsource"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// specTimeout limits the time for one spec. It is below that of a read, so that no spec keeps a commit from ever being read.
const specTimeout = 4 * time.Minute

// specResult is what reading a spec has found.
type specResult struct {
	File source.SpecFile `json:"file"`
}

// lasts reports whether a result holds beyond one read. A problem, or a chart that is missing, may come from a server that is mended later.
func (r specResult) lasts() bool {
	return r.File.Problem == "" && !slices.ContainsFunc(r.File.Spec.Spec.Addons, func(a cluster.Addon) bool { return a.Rendered.Archive == cluster.Source{} })
}

// commitSpecs reads the specs of a commit. It keeps each result in the store, and uses that for as long as the spec's files, the record of its
// cluster, the source's policy and Ichor's version stay the same. So the next attempt, on any worker, goes on where one has ended, and
// a commit costs only the specs that it changes.
type commitSpecs struct {
	specChecker
	files gitsource.Files
	// progress counts the results that this attempt has kept.
	progress atomic.Int64
}

// readAll returns the results of some files. Errors: NotYet if the time is over and another call has less to do; those of the store.
func (c *commitSpecs) readAll(ctx context.Context, names []string) ([]specResult, error) {
	end, limited := ctx.Deadline()
	// A download gets a part of the remaining time. Near the end, one that works would seem to hang.
	lastBegin := end.Add(-time.Until(end) / 5)
	out := make([]specResult, len(names))
	var done atomic.Int64
	err := specfile.Each(ctx, len(names), func(ctx context.Context, i int) (err error) {
		if limited && time.Now().After(lastBegin) {
			return nil
		}
		if out[i], err = c.read(ctx, names[i]); err == nil {
			done.Add(1)
		}
		return err
	})
	switch n := int(done.Load()); {
	case err != nil && ctx.Err() == nil:
		return nil, err
	case n < len(names) && c.progress.Load() > 0:
		return nil, fault.New(fault.NotYet, "read the commit", "%d of %d specs are read so far; the next run continues", n, len(names))
	case n < len(names):
		return nil, fault.New(fault.Unavailable, "read the commit", "the time is over after %d of %d specs", n, len(names))
	}
	var lasting []string
	for i, r := range out {
		if r.lasts() {
			lasting = append(lasting, names[i])
		}
	}
	return out, c.store.Sources().PruneReads(ctx, c.src, lasting)
}

// read returns the kept result of a file, or else reads the file and keeps the result.
func (c *commitSpecs) read(ctx context.Context, name string) (specResult, error) {
	st := &specStore{Store: c.store}
	out, ok, err := c.kept(ctx, st, name)
	if ok || err != nil {
		return out, err
	}
	files := openedFiles{c.files, map[string]string{}}
	if out, err = c.check(ctx, st, files, name); err != nil || st.failed {
		return out, err
	}
	result, err := json.Marshal(out)
	if err != nil {
		return out, fault.Wrap(fault.Internal, "keep the result of "+name, err)
	}
	err = c.store.Sources().PutRead(ctx, c.src, name, store.SpecRead{Files: files.ids, Cluster: st.name, Inputs: c.inputs(st.record), Result: result})
	if err == nil {
		c.progress.Add(1)
	}
	return out, err
}

// check reads a spec within specTimeout.
func (c *commitSpecs) check(ctx context.Context, st *specStore, files openedFiles, name string) (out specResult, err error) {
	data, err := readFile(files, name)
	if err != nil {
		return out, err
	}
	limited, cancel := context.WithCancel(ctx) // a deadline would shorten the time of downloads
	defer cancel()
	defer time.AfterFunc(specTimeout, cancel).Stop()
	folder := specfile.Beside(files, path.Dir(name))
	if out.File, err = c.spec(limited, st, folder, name, data); err == nil && out.File.Problem == "" {
		out.File.Bases = basesDigest(folder, data)
	}
	if err != nil && limited.Err() != nil && ctx.Err() == nil && !st.failed {
		problem := fmt.Sprintf("its documents and charts were not downloaded and rendered within %s", specTimeout)
		return specResult{File: source.SpecFile{Path: name, Problem: problem, Unread: true}}, nil
	}
	return out, err
}

// kept returns the result that the store has of a file, if it still holds.
func (c *commitSpecs) kept(ctx context.Context, st *specStore, name string) (none specResult, ok bool, _ error) {
	was, err := c.store.Sources().Read(ctx, c.src, name)
	if err != nil {
		return none, false, unlessMissing(err)
	}
	for file, id := range was.Files {
		if c.files.ID(file) != id {
			return none, false, nil
		}
	}
	var rec cluster.Record
	if was.Cluster != "" {
		if rec, _, err = st.Record(ctx, was.Cluster); err != nil && !fault.Is(err, fault.NotFound) {
			return none, false, unlessMissing(err)
		}
	}
	var out specResult
	if usable := was.Inputs == c.inputs(rec) && json.Unmarshal(was.Result, &out) == nil; !usable { // the spec is read again
		return none, false, nil
	}
	for _, s := range out.File.Spec.Sources() { // they are deleted with a cluster
		if s.Source.Ref == "" {
			continue
		}
		if _, err := c.store.GetBody(ctx, s.Source.Ref, s.Source.SHA256); err != nil {
			return none, false, unlessMissing(err)
		}
	}
	return out, true, nil
}

// inputs is the digest of all on which a result depends beside files.
func (c *commitSpecs) inputs(rec cluster.Record) string {
	text, _ := json.Marshal([]any{build.Version(), c.src.References, c.src.URLs, rec}) // the record was read from JSON
	return cluster.Digest(text)
}

// unlessMissing drops the error of an object that is missing or damaged.
func unlessMissing(err error) error {
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return nil
	}
	return err
}

// openedFiles notes which files of a commit are opened, with the ids of their contents.
type openedFiles struct {
	commit gitsource.Files
	ids    map[string]string
}

// Open implements fs.FS.
func (f openedFiles) Open(name string) (fs.File, error) {
	f.ids[name] = f.commit.ID(name)
	return f.commit.Open(name)
}

// specStore is the store while one spec is read. It reads the cluster's record once, so that all checks see the same.
type specStore struct {
	*store.Store
	// name is that of the record, and missing its error if there is none.
	name     string
	record   cluster.Record
	revision store.Revision
	missing  error
	// failed says that a read has failed. Some checks go on without its answer, so their result must not be kept.
	failed bool
}

// Record is that of the store.
func (s *specStore) Record(ctx context.Context, name string) (cluster.Record, store.Revision, error) {
	if name == "" || name != s.name {
		if ctx.Err() != nil { // which is no failure of the store
			return cluster.Record{}, 0, ctx.Err()
		}
		rec, rev, err := s.Store.Record(ctx, name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			s.failed = true
			return rec, rev, err
		}
		s.name, s.record, s.revision, s.missing = name, rec, rev, err
	}
	return s.record, s.revision, s.missing
}

// GetBody is that of the store.
func (s *specStore) GetBody(ctx context.Context, ref, sha256 string) (secrets.Value, error) {
	if ctx.Err() != nil {
		return secrets.Value{}, ctx.Err()
	}
	v, err := s.Store.GetBody(ctx, ref, sha256)
	s.failed = s.failed || unlessMissing(err) != nil
	return v, err
}
