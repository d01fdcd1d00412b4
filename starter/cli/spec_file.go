package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/show"
)

// Loaded is a valid spec with the documents that belong to it.
type Loaded = specfile.Loaded

// LoadSpec reads a spec and its documents and checks everything. All problems
// come at once, as input.Problems with lines.
func (a *App) LoadSpec(ctx context.Context, file string) (Loaded, error) {
	data, err := a.OpenSpec(file)
	if err != nil {
		return Loaded{}, err
	}
	return a.Store.SpecReader(FilesOf(file)).Read(ctx, data)
}

// OpenSpec returns the text of the file that a command is about.
func (ui *Terminal) OpenSpec(file string) ([]byte, error) {
	if ui.SpecFile = file; file == "" {
		return nil, UsageError{Err: errors.New("which spec? give it with -f FILE, or -f - for standard input")}
	}
	data, err := ui.ReadSpec(file)
	if err != nil {
		return nil, UsageError{Err: err}
	}
	return data, nil
}

// FilesOf returns the files that a spec can name. For standard input, paths are relative to the current folder, and there are no bases.
func FilesOf(file string) fs.FS {
	if file == "-" {
		return struct{ fs.FS }{HostFiles(".")}
	}
	return HostFiles(filepath.Dir(file))
}

// HostFiles are the files of this machine, by absolute paths or by paths relative to a folder, which may lead out
// of it.
type HostFiles string

// Open implements fs.FS.
func (folder HostFiles) Open(name string) (fs.File, error) { return os.Open(folder.PathOf(name)) }

// PathOf implements specfile.Folder.
func (folder HostFiles) PathOf(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(string(folder), name)
}

// SpecReader reads specs, and compares them with the clusters in the store, if there is one.
func (a StoreAccess) SpecReader(files fs.FS) specfile.Reader {
	return specfile.Reader{
		Files: files, Charts: specfile.Charts{Fetch: chart.Charts{Secrets: chartLogins{resolve.New(resolve.Options{})}}.Fetch, Render: helm.Render},
		Stored: func(ctx context.Context, s cluster.Source) ([]byte, error) {
			st, err := a.open(ctx)
			if err != nil {
				return nil, err
			}
			defer func() { _ = st.Close() }() // nothing is buffered
			v, err := st.GetBody(ctx, s.Ref, s.SHA256)
			return v.Reveal(), err
		},
		Record: func(ctx context.Context, name string) (cluster.Record, error) {
			st, err := a.open(ctx)
			if errors.Is(err, store.ErrNoStore) || a.cfg.Route.Server != nil {
				return cluster.Record{}, fault.New(fault.NotFound, "find cluster "+name, "there is no store")
			}
			if err != nil {
				return cluster.Record{}, err
			}
			defer func() { _ = st.Close() }() // nothing is buffered
			rec, _, err := st.Record(ctx, name)
			return rec, err
		},
	}
}

// WarningsOf returns all warnings about a spec.
func WarningsOf(l Loaded) []plan.Refusal {
	out := append(AsRefusals(l.Warnings), check.Warnings(l.Cluster.Spec)...)
	if pool, err := decode.StoredPool(l.Documents[cluster.PoolField]); err == nil {
		out = append(out, poolplan.UnusedExtensions(l.Cluster.Spec, pool)...)
	}
	return out
}

// AsRefusals leaves out the lines of warnings, except in bases, where people would not look.
func AsRefusals(warnings input.Problems) (out []plan.Refusal) {
	for _, w := range warnings {
		if w.File != "" {
			w.Reason += fmt.Sprintf(" (%s:%d)", w.File, w.Line)
		}
		out = append(out, plan.Refusal{Field: w.Field, Reason: w.Reason})
	}
	return out
}

// ReadSpec reads a file, or standard input for "-".
func (ui *Terminal) ReadSpec(file string) ([]byte, error) {
	switch {
	case file == "-":
		return io.ReadAll(io.LimitReader(ui.In, decode.MaxDocument+1))
	case IsFolder(file):
		return nil, fmt.Errorf("%s is a folder; give one of its files", file)
	}
	return specfile.ReadFile(HostFiles(""), file)
}

// IsFolder reports whether the value of -f is a folder.
func IsFolder(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.IsDir() && file != "-"
}

// Publish stores the documents and returns the spec with references to them, which may be sent to Temporal. It
// is safe to repeat.
func Publish(ctx context.Context, st *store.Store, l Loaded) (cluster.Cluster, error) {
	rec, _, err := st.Record(ctx, l.Cluster.Metadata.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return l.Cluster, err
	}
	return l.Publish(ctx, rec, st)
}

// CheckRelease refuses another version of Kubernetes for a cluster if it does not exist, and warns if it may not.
func CheckRelease(out io.Writer, rec cluster.Record, version string) error {
	why, never := outdated.UnknownKubernetes(version)
	switch {
	case why == "" || version == rec.Spec.Kubernetes.Version:
	case never:
		return &report.RunError{Kind: fault.Invalid, Message: "--kubernetes: " + why + "; nothing was changed"}
	default:
		show.PrintRefusals(out, "Warnings", []plan.Refusal{{Field: "--kubernetes", Reason: why}})
	}
	return nil
}

// StoreDocuments stores those of some fields of a spec that is not published, so that a worker can read them. It has no effect on a cluster.
func (a StoreAccess) StoreDocuments(ctx context.Context, l Loaded, fields ...string) error {
	for _, field := range fields {
		if body, has := l.Documents[field]; has {
			if err := a.storeDocument(ctx, l.Cluster.Metadata.Name, body); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a StoreAccess) storeDocument(ctx context.Context, name string, body []byte) error {
	st, err := a.OpenStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	_, _, err = st.PutBody(ctx, name, secrets.NewValue(body))
	return err
}

// loginVariable begins the names of the variables that are sent to chart repositories.
const loginVariable = "CHARTS_LOGIN"

// chartLogins resolves the logins of charts. A spec names both the secret and the server that gets it, and people read specs of
// others. So the person who types the command decides what may be sent, by the name of the variable.
type chartLogins struct{ secrets.Resolver }

func (l chartLogins) Resolve(ctx context.Context, ref secrets.Ref) (secrets.Value, error) {
	if ref.Scheme() != "env" || !strings.HasPrefix(ref.Path(), loginVariable) {
		return secrets.Value{}, fault.New(fault.Unsafe, "read a login", "a chart login must be an environment variable whose name starts with "+
			loginVariable)
	}
	return l.Resolver.Resolve(ctx, ref)
}
