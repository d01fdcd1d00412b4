// Package specfile reads the spec of a cluster with the documents that belong to it, checks everything, and
// stores the documents. A Reader has the files that documents may name, and a Policy limits what else a spec may
// refer to.
package specfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// Loaded is a valid spec with the documents that belong to it.
type Loaded struct {
	Cluster cluster.Cluster
	// Documents by field path; documents given by reference are not among them.
	Documents map[string][]byte
	// Downloaded are the fields whose documents have just come from their URLs.
	Downloaded []string
	// Unread says that a document behind a URL could not be read, which may pass.
	Unread bool
	// Warnings are about what is valid and probably not meant, or only accepted since the cluster has it already.
	Warnings input.Problems
}

// Reader reads specs.
type Reader struct {
	// Files has the files of documents, by the path that the spec gives. A spec can have bases only if it is a Folder.
	Files fs.FS
	// Record returns the record of the cluster with a name, NotFound if there is none. nil knows no cluster.
	Record func(ctx context.Context, name string) (cluster.Record, error)
	// Stored reads a stored document of a cluster. It is required with Record.
	Stored func(ctx context.Context, s cluster.Source) ([]byte, error)
	// Shared, unless nil, has the downloads of all readers of a commit or folder.
	Shared *Shared
	// SkipUnreachable makes a warning of a document or chart whose host does not answer. The result cannot be published then.
	SkipUnreachable bool
	// Running says that specs describe clusters that run as they say, so that their ProblemsIfNew are warnings.
	Running bool
	// Kubernetes, unless empty, is a version that will take the place of that in the spec. What only the latter refuses is no problem.
	Kubernetes string
	// Policy limits what specs may refer to; nil allows everything.
	Policy *Policy
	// Charts is required for specs with addons.
	Charts Charts
}

// Read reads a spec and its documents and checks everything. All problems come at once, as input.Problems with
// lines, and with the files of those in bases. Other errors are those of the store, if the verdict depends on it.
func (r Reader) Read(ctx context.Context, data []byte) (Loaded, error) {
	m, problems := decodeSpec(r.Files, data)
	c, pos := m.Cluster, m.Positions
	if len(pos) == 0 {
		return Loaded{Cluster: c}, Locate(r.Files, m, problems)
	}
	if err := r.defaults(ctx, &c, pos); err != nil {
		return Loaded{Cluster: c}, err
	}
	if err := r.isolation(ctx, &c, slices.ContainsFunc(c.Spec.Addons, isPublished)); err != nil {
		return Loaded{Cluster: c}, err
	}
	l := Loaded{Cluster: c, Documents: map[string][]byte{}}
	written := c.Sources()
	later := loadAll(ctx, r, &l, pos, problems.With(validate.Cluster(c)), hasPatches) // presets look at these
	later = slices.Concat(missingNumbers(c, pos), later, expandPresets(ctx, r, &l, pos), r.Policy.check(l.Cluster, pos))
	structure := problems.With(validate.Cluster(l.Cluster))
	later = append(later, loadAll(ctx, r, &l, pos, slices.Concat(structure, later), func(s cluster.NamedSource) bool {
		return !s.Pool && !slices.ContainsFunc(written, func(o cluster.NamedSource) bool { return o.IsPatch() && o.Field == s.Field })
	})...)
	later = append(later, listReferences(ctx, r, &l)...)
	later = append(later, r.addons(ctx, &l, func(field string) bool { return structure.Has(field) || later.Has(field) })...)
	first := problems.With(later)
	var refused input.Problems
	switch err := r.controller(ctx, &l); {
	case errors.As(err, &refused):
		first = first.With(refused)
	case errors.As(err, new(undecidedError)): // Complete decides, in the worker
	case err != nil && len(first) == 0:
		return l, fmt.Errorf("find out which cloud controller manager the cluster has: %w", err)
	}
	found, err := r.review(ctx, l)
	all := Locate(r.Files, m, first.With(slices.Concat(found.Problems, found.ProblemsIfNew)))
	if len(first)+len(found.ProblemsIfNew) > 0 {
		all = all.ByLine()
	}
	if err != nil && len(first)+len(found.Problems) == 0 {
		return l, fmt.Errorf("%s; that is accepted if the cluster has it already, which is not known: %w", all.Error(), err)
	}
	l.Warnings = Locate(r.Files, m, slices.Concat(m.Warnings, l.Warnings, found.Warnings))
	return l, all.Err()
}

// loadAll reads the chosen documents of a spec, except those with problems, and those that the policy does not allow.
func loadAll(ctx context.Context, r Reader, l *Loaded, pos input.Positions, known input.Problems, chosen func(cluster.NamedSource) bool) (out input.Problems) {
	for _, s := range l.Cluster.Sources() {
		if !chosen(s) || known.Has(s.Field) || !r.Policy.allowsDocument(*s.Source) {
			continue
		}
		if why := r.load(ctx, l, s); why != "" {
			out.Add(s.Field, "%s", why)
		} else if s.Pool {
			out = append(out, r.pool(ctx, l, pos)...)
		}
	}
	return out
}

// missingNumbers finds required numbers that are absent. Their zero value would be valid.
func missingNumbers(c cluster.Cluster, pos input.Positions) input.Problems {
	out := pos.Missing("3", "spec.controlPlane.replicas")
	for i := range c.Spec.NodeGroups {
		group := fmt.Sprintf("spec.nodeGroups[%d]", i)
		out = append(out, pos.Missing("1", group+".min", group+".max")...)
	}
	return out
}
