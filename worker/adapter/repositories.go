package adapter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/gitsource"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/specs/specfile"
)

// Repositories implements source.Repositories: it reads specs with Git and stores their documents.
type Repositories struct {
	Store   *store.Store
	Secrets secrets.Resolver
}

func (r Repositories) branch(ctx context.Context, src gitops.GitSource) (gitsource.Branch, error) {
	b := gitsource.Branch{URL: src.Repository, Name: src.Branch, KnownHosts: src.KnownHosts, Signers: src.Signers}
	if src.Login == "" {
		return b, nil
	}
	var err error
	b.Login, err = r.Secrets.Resolve(ctx, secrets.Ref(src.Login))
	return b, err
}

// Head implements source.Repositories.
func (r Repositories) Head(ctx context.Context, src gitops.GitSource) (string, error) {
	b, err := r.branch(ctx, src)
	if err != nil {
		return "", err
	}
	return b.Head(ctx)
}

// Read implements source.Repositories.
func (r Repositories) Read(ctx context.Context, src gitops.GitSource, earlier []string) (source.SourceFiles, error) {
	var out source.SourceFiles
	b, err := r.branch(ctx, src)
	if err != nil {
		return out, err
	}
	c, err := b.Read(ctx, earlier...)
	out.Commit = gitops.GitCommit{ID: c.ID, Author: c.Author, Subject: c.Subject, Time: c.Time}
	out.Signer = c.Signer
	if fault.Is(err, fault.Conflict, fault.Unsafe, fault.Quota) {
		out.Refused, out.Rewritten = err.Error(), fault.Is(err, fault.Conflict)
		return out, nil
	}
	if err != nil {
		return out, err
	}
	out.Waves, out.WavesProblem = readWaves(src, c.Files)
	names, others, err := c.Files.List(src.Folder)
	if err != nil {
		return out, err
	}
	for _, name := range others {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%q is not read: it is a symbolic link or a submodule, or its name is not UTF-8", name))
	}
	slices.Sort(names)
	var specs []string
	for _, name := range names {
		if !slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(name)) {
			continue
		}
		data, err := readFile(c.Files, name)
		if err != nil {
			return out, err
		}
		if bytes.HasPrefix(data, []byte("version https://git-lfs.github.com/spec/")) {
			out.Warnings = append(out.Warnings, fmt.Sprintf("%q is not read: it is in Git LFS", name))
		}
		if specfile.IsSpec(data) {
			specs = append(specs, name)
		}
	}
	results, err := (&commitSpecs{specChecker: r.checker(src), files: c.Files}).readAll(ctx, specs)
	if err != nil {
		return out, err
	}
	for _, found := range results {
		out.Files = append(out.Files, found.File)
		for _, w := range found.File.Warnings {
			out.Warnings = append(out.Warnings, found.File.Path+": "+w.String())
		}
	}
	return out, nil
}

func readFile(files fs.FS, name string) ([]byte, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading
	return io.ReadAll(io.LimitReader(f, decode.MaxDocument+1))
}

// Spec checks a spec and stores its documents; files are those that it can name. What is wrong with the file is no error.
func (r Repositories) Spec(ctx context.Context, src gitops.GitSource, files fs.FS, name string, data []byte) (source.SpecFile, error) {
	return r.checker(src).spec(ctx, &specStore{Store: r.Store}, files, name, data)
}

// specChecker checks the specs of one read of a source.
type specChecker struct {
	store  *store.Store
	src    gitops.GitSource
	charts specfile.Charts
	shared *specfile.Shared
}

func (r Repositories) checker(src gitops.GitSource) specChecker {
	charts := specfile.Charts{Fetch: chart.Charts{Secrets: r.Secrets}.Fetch, Render: helm.Render}
	return specChecker{store: r.Store, src: src, charts: charts, shared: specfile.NewShared()}
}

// spec is described at Repositories.Spec.
func (c specChecker) spec(ctx context.Context, st *specStore, files fs.FS, name string, data []byte) (f source.SpecFile, err error) {
	f.Path = name
	src, reader := c.src, SpecReader(st)
	reader.Files, reader.Charts, reader.Shared = files, c.charts, c.shared
	reader.Policy = &specfile.Policy{References: src.References, URLs: src.URLs, Flag: "--allow"}
	if strings.HasPrefix(src.Name, cluster.ObjectSourcePrefix) {
		reader.Policy.Flag = "the worker's --custom-resources-allow"
	}
	l, err := reader.Read(ctx, data)
	if ctx.Err() != nil {
		return f, ctx.Err()
	}
	var problems input.Problems
	if errors.As(err, &problems) {
		if strings.HasPrefix(src.Name, cluster.ObjectSourcePrefix) {
			problems = withoutLines(problems)
		}
		f.Problem, f.Unread = problems.Error(), l.Unread
		if !problems.Has("metadata.name") {
			f.Spec.Metadata.Name = l.Cluster.Metadata.Name
		}
		return f, nil
	}
	var rec cluster.Record
	if err == nil {
		if rec, _, err = st.Record(ctx, l.Cluster.Metadata.Name); fault.Is(err, fault.NotFound) {
			err = nil
		}
	}
	if fault.Is(err, fault.Invalid) { // what the store has of this cluster is damaged, which stops no other
		f.Spec.Metadata.Name, f.Problem, f.Unread = l.Cluster.Metadata.Name, err.Error(), true
		return f, nil
	}
	if err != nil {
		return f, err
	}
	f.Warnings = l.Warnings
	f.New = rec.Ref.Name == "" || rec.Phase == cluster.PhaseDeleted
	l.ReuseRecorded(ctx, rec, st)
	f.Spec, err = l.Publish(ctx, rec, st)
	if fault.Is(err, fault.Invalid) {
		f.Spec, f.Problem, err = cluster.Cluster{Metadata: l.Cluster.Metadata}, err.Error(), nil
	}
	return f, err
}

// withoutLines removes the lines of problems: those of an object are not the ones that people have written.
func withoutLines(problems input.Problems) input.Problems {
	out := slices.Clone(problems)
	for i := range out {
		out[i].Line = 0
	}
	return out
}

// SpecRecords is the part of the store with which specs are compared.
type SpecRecords interface {
	Record(ctx context.Context, name string) (cluster.Record, store.Revision, error)
	GetBody(ctx context.Context, ref, sha256 string) (secrets.Value, error)
}

// SpecReader returns a reader of specs that finds records and published documents in a store.
func SpecReader(st SpecRecords) specfile.Reader {
	return specfile.Reader{
		Record: func(ctx context.Context, name string) (cluster.Record, error) {
			rec, _, err := st.Record(ctx, name)
			return rec, err
		},
		Stored: func(ctx context.Context, s cluster.Source) ([]byte, error) {
			v, err := st.GetBody(ctx, s.Ref, s.SHA256)
			return v.Reveal(), err
		},
	}
}
